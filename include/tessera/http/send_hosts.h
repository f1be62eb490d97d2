/* Chooses the host for each piece of a round, so that a slow host does not set the pace.
 *
 * A piece goes to the host that has the fewest under way, so a slow host gets fewer. If it takes
 * several times as long as another host would, its sender takes it back, and the host is avoided
 * for a minute. Hosts are numbered from 0. Thread: any. */
#ifndef TESSERA_HTTP_SEND_HOSTS_H
#define TESSERA_HTTP_SEND_HOSTS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

enum { SEND_HOSTS_MAX = 16 };

struct send_hosts {
    pthread_mutex_t lock;
    unsigned count, turn;
    struct send_host {
        bool failed;
        unsigned busy; /* pieces under way */
        uint64_t slow_until_ms;
        int64_t bytes; /* of a recent piece that it has stored; 0: there was none */
        uint64_t took_ms;
    } hosts[SEND_HOSTS_MAX];
};

/* One attempt to send a piece. */
struct send_attempt {
    unsigned host;
    int64_t bytes; /* of the body; the caller sets it */
    uint64_t began_ms;
};

void send_hosts_init(struct send_hosts *h, unsigned count);
void send_hosts_close(struct send_hosts *h);
/* Begins an attempt. False: all hosts have failed. */
bool send_hosts_begin(struct send_hosts *h, uint64_t now_ms, struct send_attempt *out);
/* Whether to give the attempt up, because another host is much faster. */
bool send_hosts_overdue(struct send_hosts *h, const struct send_attempt *a, uint64_t now_ms);
void send_hosts_end(struct send_hosts *h, const struct send_attempt *a, bool stored,
                    uint64_t now_ms);
/* The host gets pieces only if the others fail or are slow. */
void send_hosts_avoid(struct send_hosts *h, unsigned host);
/* The host gets no more pieces. */
void send_hosts_fail(struct send_hosts *h, unsigned host);

#endif
