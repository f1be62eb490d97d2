#include "tessera/client/other_hosts.h"

#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/sys/clock.h"

enum { ASK_MS = 3000 };

/* Whether the host at @url answers, and not from an old state. @answer_out may be NULL. */
static bool ask(const struct connection *conn, const char *url, const char *path,
                json_t **answer_out)
{
    struct connection asker = *conn;
    (void)str_copy(asker.base, sizeof(asker.base), url);
    asker.timeout_ms = ASK_MS;
    asker.told_age = true;
    return connection_try(&asker, "GET", path, NULL, answer_out) == 200 && !asker.stale;
}

void other_hosts_find(const struct connection *conn, struct sources *out)
{
    json_auto_t *answer = NULL;
    sources_init(out, conn->base, clock_now_ms());
    if (conn->socket != NULL || !ask(conn, conn->base, "/v1/endpoints", &answer)) {
        return;
    }
    const json_t *endpoints = json_arr(answer, "endpoints");
    for (size_t i = 0; i < json_array_size(endpoints); i++) {
        sources_add(out, json_str_or(json_array_get(endpoints, i), "url", ""));
    }
}

/* The user's own address is tried first, because it may have moved to another host. */
bool other_hosts_switch(struct connection *conn, const struct sources *hosts)
{
    struct retry retry = retry_begin(RETRY_PROGRESS);
    do {
        for (size_t i = 0; i < hosts->count && !interrupt_came(); i++) {
            if (ask(conn, hosts->all[i].url, "/v2/images?limit=1", NULL)) {
                (void)str_copy(conn->base, sizeof(conn->base), hosts->all[i].url);
                return true;
            }
        }
    } while (!interrupt_came() && retry_again(&retry, TSR_ECONNECT));
    return false;
}
