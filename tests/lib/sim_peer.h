/* Calls between hosts without sockets: struct peer_net for several hosts in one process, with
 * delay, loss, interruptions, and hosts that are down or crash. It only needs loop_post and timers,
 * so it works with libuv loops (one thread or several) and with a virtual clock. Random choices
 * come from the sender's loop, so a seeded loop repeats them.
 *
 * If a message is lost, the call times out. If the host is down, the result is TSR_ECONNECT, also
 * for calls under way in either direction. Thread: any for the setters; a host's net belongs to
 * that host's loop. */
#ifndef TESSERA_TESTS_SIM_PEER_H
#define TESSERA_TESTS_SIM_PEER_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/peer.h"

struct sim_peers;

struct sim_peers *sim_peers_new(void);
/* All calls must have ended, or their loops must be gone for good. */
void sim_peers_free(struct sim_peers *peers);

/* Adds a host that serves @service (may be NULL) on @loop. The net lives as long as @peers. With
 * the same id after sim_peers_crash, the host has restarted. */
struct peer_net *sim_peers_add(struct sim_peers *peers, uint64_t host_id, struct loop *loop,
                               const struct peer_service *service);
struct peer_net *sim_peers_net(struct sim_peers *peers, uint64_t host_id);

/* How long each message takes, evenly distributed. Default 0. */
void sim_peers_delay(struct sim_peers *peers, uint64_t min_ms, uint64_t max_ms);
/* Messages between this host and others take @ms longer. */
void sim_peers_delay_host(struct sim_peers *peers, uint64_t host_id, uint64_t ms);
/* How many of 1000 messages (requests and replies) are lost. */
void sim_peers_loss(struct sim_peers *peers, unsigned per_mille);
/* Image data passes each direction between two hosts at this rate, one message after the other.
 * 0: no limit. All hosts must run in one thread. */
void sim_peers_bandwidth(struct sim_peers *peers, uint64_t bytes_per_second);
/* Messages from @from to @to are lost if they have more than @size_max bytes. 0 ends that. */
void sim_peers_lose_large(struct sim_peers *peers, uint64_t from, uint64_t to, size_t size_max);
/* Whether the hosts know zstd frames of chunks. By default they do not, so that sizes are known. */
void sim_peers_zstd(struct sim_peers *peers, bool known);
/* How many of 1000 frames that answer a CHUNK_GET arrive with a wrong byte. */
void sim_peers_damage_frames(struct sim_peers *peers, unsigned per_mille);
/* The host answers nobody, but keeps running. */
void sim_peers_down(struct sim_peers *peers, uint64_t host_id, bool down);
/* Calls to this host end with TSR_ECONNECT unless it @listens and the caller has the same
 * @protocol. A host that was just added listens, with protocol 0. */
void sim_peers_port(struct sim_peers *peers, uint64_t host_id, bool listens, uint32_t protocol);
/* Messages from @from to @to are lost, in this direction only. */
void sim_peers_cut(struct sim_peers *peers, uint64_t from, uint64_t to, bool cut);
/* As with a firewall before the port of @to, the calls of @from to it are lost, and so are their
 * replies. Calls in the other direction still work. */
void sim_peers_block(struct sim_peers *peers, uint64_t from, uint64_t to, bool blocked);
/* Ends all interruptions and losses, and no host is down. Crashed hosts stay away. */
void sim_peers_heal(struct sim_peers *peers);
/* The host's process is gone, with the memory of its calls and handlers. None of its callbacks runs
 * any more, and others' calls to it get TSR_ECONNECT. On the host's loop. */
void sim_peers_crash(struct sim_peers *peers, uint64_t host_id);

struct sim_peers_stats {
    uint64_t calls, delivered, replied, lost, refused, damaged;
    uint64_t limited_bytes; /* that have passed a link with a bandwidth */
};
void sim_peers_stats(struct sim_peers *peers, struct sim_peers_stats *out);
/* The bytes of chunks and manifests that a host has sent over links with a bandwidth. */
uint64_t sim_peers_sent(struct sim_peers *peers, uint64_t host_id);

#endif
