/* Asks the image hosts for a grant. */
#include "cache/data/private.h"

#include <stdlib.h>

#include "tessera/base/digest.h"

enum { ASK_TIMEOUT_MS = 10 * 1000 }; /* an image host may have to ask Keystone */

struct ask {
    struct peer_call call;
    struct cache *cache;
    json_t *request;
    char *text;
    uint64_t hosts[SWARM_HOSTS_MAX];
    size_t host_count, first, tried;
    ask_cb cb; /* NULL: it was canceled */
    void *arg;
};

static void ask_free(struct ask *a)
{
    json_decref(a->request);
    free(a->text);
    free(a);
}

static void read_holders(const struct ask *a, const json_t *head, struct grant *g)
{
    const json_t *holders = json_arr(head, "holders");
    for (size_t i = 0; i < json_array_size(holders) && i < array_len(g->holders); i++) {
        g->holders[g->holder_count++] = (uint64_t)json_integer_value(json_array_get(holders, i));
    }
    if (g->holder_count == 0) {
        g->holders[g->holder_count++] = a->call.host_id;
    }
}

static int take_grant(const struct ask *a, const json_t *head, struct peer_bytes manifest,
                      struct copy **out)
{
    struct grant g = {0};
    struct cache_terms terms;
    int64_t now_us = json_int(head, "now_us", -1);
    if (cache_grant_get(head, &g.signed_terms) != 0 ||
        cache_grant_read(&g.signed_terms, &terms) != 0 || now_us < 0 || terms.ends_us <= now_us) {
        return TSR_EPROTO;
    }
    /* Both times are the image host's, so our own wall clock does not matter. */
    g.renew_ms = cache_now(a->cache) + 1 + (uint64_t)(terms.ends_us - now_us) / 1000 / 3;
    read_holders(a, head, &g);
    int rv = copy_open(a->cache, &terms.manifest, manifest, out);
    if (rv == 0) {
        (*out)->grant = g;
        (*out)->refusals = 0;
        supply_use_grant(*out);
    }
    return rv;
}

static uint32_t order_of(const struct ask *a)
{
    return crc32c(0, a->hosts, a->host_count * sizeof a->hosts[0]);
}

static bool ask_next(struct ask *a);

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct ask *a = call->arg;
    a->cache->busy--;
    if (a->cb == NULL) {
        ask_free(a);
        return;
    }
    if (status == TSR_EGONE && a->cache->o.report_soon != NULL) {
        a->cache->o.report_soon(a->cache->o.arg);
    }
    json_t *json = status == 0 ? json_parse(head.data, head.size) : NULL;
    struct answer answer = {.head = json};
    answer.status = status == 0 ? take_grant(a, json, body, &answer.copy) : status;
    if (answer.status == 0 ||
        (err_http_status(answer.status) < 500 && !err_may_retry(answer.status))) {
        a->cache->granting_host = call->host_id;
        a->cache->granting_order = order_of(a);
    } else if (ask_next(a)) {
        json_decref(json);
        return;
    } else {
        answer.status = TSR_EUNAVAILABLE;
    }
    a->cb(a->arg, &answer);
    if (answer.copy != NULL) {
        copy_release(answer.copy);
    }
    json_decref(json);
    ask_free(a);
}

static bool ask_next(struct ask *a)
{
    size_t size = 0;
    free(a->text);
    a->text = json_text(a->request, &size);
    if (a->text == NULL || a->tried >= a->host_count) {
        return false;
    }
    (void)json_object_del(a->request, "have"); /* that copy may be evicted before the next try */
    a->call = (struct peer_call){.host_id = a->hosts[(a->first + a->tried++) % a->host_count],
                                 .type = PEER_GRANT,
                                 .head = {a->text, size},
                                 .timeout_ms = ASK_TIMEOUT_MS,
                                 .cb = answered,
                                 .arg = a};
    a->cache->busy++;
    peer_call_start(a->cache->o.peers, &a->call);
    return true;
}

struct ask *cache_ask_start(struct cache *c, json_t *request, const struct copy *known, ask_cb cb,
                            void *arg)
{
    struct ask *a = malloc(sizeof *a);
    if (a == NULL) {
        return NULL;
    }
    *a = (struct ask){.cache = c, .request = json_copy(request), .cb = cb, .arg = arg};
    (void)json_set_bool(a->request, "maps", true);
    a->host_count = c->o.hosts(c->o.arg, a->hosts, array_len(a->hosts));
    /* A host that is cut off still answers, from outdated records. So a new ranking goes first. */
    bool same_order = order_of(a) == c->granting_order;
    for (size_t i = 0; same_order && i < a->host_count; i++) {
        a->first = a->hosts[i] == c->granting_host ? i : a->first;
    }
    if (known != NULL) {
        char hex[65];
        hex_encode(known->id.bytes, sizeof known->id.bytes, hex);
        (void)json_set_str(a->request, "have", hex);
    }
    if (!ask_next(a)) {
        ask_free(a);
        return NULL;
    }
    return a;
}

void cache_ask_cancel(struct ask *a)
{
    if (a != NULL) {
        a->cb = NULL;
        peer_call_cancel(a->cache->o.peers, &a->call);
    }
}
