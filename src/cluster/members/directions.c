/* How hosts find each other again after several of them have moved at once.
 *
 * A host that has moved tells the others by connecting to them (peer/raft_out.c). If two hosts have
 * exchanged their addresses, because their disks were exchanged, each of them finds only itself at
 * the other's old address. So a host without a leader asks any host that it still reaches, and that
 * one answers with the addresses that it knows. */
#include "cluster/members/directions.h"

#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "cluster/send.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/reach.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"

void directions_ask(struct cluster *c, json_t *report)
{
    if (cluster_leader_host(c) == 0) {
        json_set_bool(report, "asks_addresses", true);
    } else {
        reach_note_blocked(c, false);
    }
}

/* One of two hosts may be unable to ask by itself whether the other one reaches its API. */
static void note_own_api(struct cluster *c, const struct hosts *hosts, uint64_t from,
                         const json_t *report)
{
    const struct host *other = hosts_by_id(hosts, from);
    if (other != NULL && other->role == HOST_IMAGE && hosts_count(hosts) == 2) {
        api_reached_note_missed(c, reach_report_blames(report, c->o.self));
    }
}

json_t *directions_answer(struct cluster *c, uint64_t from, const json_t *report)
{
    if (!json_bool(report, "asks_addresses", false)) {
        return NULL; /* that host has a leader */
    }
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return NULL;
    }
    note_own_api(c, hosts, from, report);
    json_t *list = json_array();
    hosts_each(host, hosts) {
        if (host->raft_address[0] != '\0') {
            json_array_append_new(list, json_pack("{s:I,s:s}", "raft_id", (json_int_t)host->raft_id,
                                                  "raft_address", host->raft_address));
        }
    }
    return tsr_need(json_pack("{s:o,s:b,s:b}", "addresses", list, "blocked",
                              reach_port_missed(c, from, REACH_CONSENSUS), "api_missed",
                              c->o.chunks != NULL && reach_blames(c, from)));
}

void directions_take(struct cluster *c, const json_t *answer)
{
    const json_t *list = json_arr(answer, "addresses");
    reach_note_blocked(c, json_bool(answer, "blocked", false));
    api_reached_note_missed(c, json_bool(answer, "api_missed", false));
    for (size_t i = 0; c->o.on_address != NULL && i < json_array_size(list); i++) {
        const json_t *host = json_array_get(list, i);
        uint64_t raft_id = (uint64_t)json_int(host, "raft_id", 0);
        const char *address = json_str(host, "raft_address");
        if (address != NULL && raft_id != 0 && raft_id_host(raft_id) != c->o.self) {
            c->o.on_address(c->o.arg, raft_id, address);
        }
    }
}
