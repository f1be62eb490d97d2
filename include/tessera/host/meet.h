/* What a host does when it finds hosts of another generation (meet.c). Thread: the control loop. */
#ifndef TESSERA_HOST_MEET_H
#define TESSERA_HOST_MEET_H

#include "tessera/host.h"

/* The port for calls of @host, a record with `id` and `api_url`, refuses this host. Asks that host
 * for its generation, unless that was done a moment ago. */
void meet_ask(void *arg, const json_t *host);
/* cluster_options.meet: takes another host's statement, and returns this host's. NULL: refused. */
json_t *meet_answer(void *arg, const json_t *statement);
/* Adds GENERATION_SPLIT for each host of another generation that runs, or has superseded this one.
 */
void meet_warn(const struct local_host *h, json_t *warnings);
/* Whether a host of another generation has appeared within the last second, with the same key. */
bool meet_is_new(const struct local_host *h);
void meet_free(struct local_host *h); /* after the control loop has ended */

/* The name in a cache's statement, instead of a host name. */
#define MEET_CACHE_NAME "(cache)"

/* One statement on its way to `POST /v1/generation` of another host. */
enum { MEET_CONNECT_MS = 1000, MEET_TIMEOUT_MS = 2000 };
struct meet_request {
    struct local_host *h;
    char url[400]; /* of that host's API */
    char *text;
    void (*done)(struct meet_request *req); /* runs once, and never inside the call that began it */
    json_t *answer;                         /* NULL: there was none, or a refusal */
    struct work work;                       /* for whoever carries it out */
};

#endif
