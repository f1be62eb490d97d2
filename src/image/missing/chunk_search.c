/* A host hashes the chunks that it has not verified lately, and takes them back from its trash. So
 * the hosts are asked one after the other, each only for what is still missing, and in small
 * batches. One that does not answer counts as having nothing, which at worst sends a chunk twice.
 */
#include "image/missing/chunk_search.h"

#include <stdlib.h>
#include <string.h>

#include "replica/wire.h"
#include "tessera/base/assert.h"
#include "tessera/base/hosts.h"
#include "tessera/base/need.h"

enum { BATCH = 32, BATCH_MS = 30000, KEEP_ALIVE_MS = 5000 };
enum { HEAD_IDS_AT = SESSION_ID_SIZE + sizeof(uint32_t) };

struct chunk_search {
    struct replica_ctx *ctx;
    const uint8_t *session;
    const struct manifest *m;
    struct chunk_search_result result;
    uint64_t hosts[CLUSTER_HOSTS_MAX + REPLICA_HOSTS_MAX];
    size_t host_count, host; /* `host` is being asked */
    uint32_t next;           /* the first chunk for which it has not been asked */
    bool canceled;
    /* the batch */
    uint32_t count, numbers[BATCH];
    struct chunk_id ids[BATCH];
    uint8_t present[BATCH], head[HEAD_IDS_AT + BATCH * sizeof(struct chunk_id)];
    struct chunk_have have;
    struct peer_call call;

    struct task start;
    struct timer keep_alive;
    chunk_search_cb cb;
    void *arg;
};

/* --- asking --------------------------------------------------------------------------------- */

static void ask_next(struct chunk_search *s);

static void answered(struct chunk_search *s, int status)
{
    struct chunk_search_result *result = &s->result;
    if (status != 0) {
        s->next = s->m->count;
    }
    for (uint32_t i = 0; status == 0 && i < s->count; i++) {
        if (s->present[i] &&
            upload_hosts_add(result->holders, &result->holder_count, s->hosts[s->host])) {
            result->missing[s->numbers[i]] = false;
            result->missing_count--;
        }
    }
    ask_next(s);
}

static void answered_here(struct chunk_have *req, int status)
{
    answered(req->arg, status);
}

static void peer_answered(struct peer_call *call, int status, struct peer_bytes head,
                          struct peer_bytes body)
{
    struct chunk_search *s = call->arg;
    const uint8_t *answers = head.data;
    (void)body;
    if (status == 0 && head.size != s->count) {
        status = TSR_EPROTO;
    }
    for (uint32_t i = 0; status == 0 && i < s->count; i++) {
        s->present[i] = answers[i] == WIRE_HAVE_VERIFIED;
    }
    answered(s, status);
}

static void ask_here(struct chunk_search *s)
{
    s->have = (struct chunk_have){.loop = s->ctx->loop,
                                  .cb = answered_here,
                                  .arg = s,
                                  .ids = s->ids,
                                  .id_count = s->count,
                                  .present = s->present};
    memcpy(s->have.session, s->session, SESSION_ID_SIZE);
    chunk_have(s->ctx->chunks, &s->have);
}

static void ask_peer(struct chunk_search *s)
{
    size_t id_bytes = s->count * sizeof(*s->ids);
    uint32_t count = htole32(s->count);
    memcpy(s->head, s->session, SESSION_ID_SIZE);
    memcpy(s->head + SESSION_ID_SIZE, &count, sizeof(count));
    memcpy(s->head + HEAD_IDS_AT, s->ids, id_bytes);
    s->call = (struct peer_call){.host_id = s->hosts[s->host],
                                 .type = PEER_CHUNK_HAVE,
                                 .head = {s->head, HEAD_IDS_AT + id_bytes},
                                 .timeout_ms = BATCH_MS,
                                 .cb = peer_answered,
                                 .arg = s};
    peer_call_start(s->ctx->peers, &s->call);
}

/* False: the present host has been asked for all missing chunks. */
static bool fill_batch(struct chunk_search *s)
{
    for (s->count = 0; s->count < BATCH && s->next < s->m->count; s->next++) {
        if (s->result.missing[s->next]) {
            s->numbers[s->count] = s->next;
            s->ids[s->count++] = s->m->chunks[s->next];
        }
    }
    return s->count > 0;
}

static void ask_next(struct chunk_search *s)
{
    while (s->host < s->host_count && !fill_batch(s)) {
        s->host++;
        s->next = 0;
    }
    if (s->canceled || s->host == s->host_count) {
        s->cb(s->arg, &s->result);
    } else if (s->hosts[s->host] == s->ctx->self) {
        ask_here(s);
    } else {
        ask_peer(s);
    }
}

/* --- the session ---------------------------------------------------------------------------- */

/* Nothing waits for the answer, so it may outlive the search. */
struct reminder {
    struct peer_call call;
    uint8_t head[WIRE_HAVE_ONE];
};

static void reminded(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    (void)status; /* a seal checks its chunks in any case */
    (void)head;
    (void)body;
    free(call->arg);
}

/* Peers end a session that has been idle for 15 s (repair/sessions.c), and the search and the seals
 * after it may take minutes. Any question under the session prevents that. */
static void keep_alive(struct timer *timer)
{
    static const struct chunk_id none;
    struct chunk_search *s = container_of(timer, struct chunk_search, keep_alive);
    for (size_t i = 0; i < s->host_count; i++) {
        if (s->hosts[i] == s->ctx->self) {
            continue;
        }
        struct reminder *r = tsr_need(malloc(sizeof(*r)));
        wire_have_one(r->head, s->session, &none);
        r->call = (struct peer_call){.host_id = s->hosts[i],
                                     .type = PEER_CHUNK_HAVE,
                                     .head = {r->head, sizeof(r->head)},
                                     .cb = reminded,
                                     .arg = r};
        peer_call_start(s->ctx->peers, &r->call);
    }
    timer_start(timer, KEEP_ALIVE_MS);
}

static void add_host(struct chunk_search *s, uint64_t id)
{
    bool is_witness = id == s->ctx->self && s->ctx->chunks == NULL;
    if (!is_witness && !hosts_contain(s->hosts, s->host_count, id)) {
        s->hosts[s->host_count++] = id;
    }
}

static void begin(struct task *task)
{
    ask_next(container_of(task, struct chunk_search, start));
}

struct chunk_search *chunk_search_start(struct image_ctx *ctx, const uint8_t *session,
                                        const struct manifest *m, const struct upload_hosts *first,
                                        chunk_search_cb cb, void *arg)
{
    struct placement_host all[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, all);
    struct chunk_search *s = tsr_need(malloc(sizeof(*s)));
    *s = (struct chunk_search){
        .ctx = ctx->replica, .session = session, .m = m, .start.run = begin, .cb = cb, .arg = arg};
    s->result.missing = tsr_need(calloc(m->count + 1, sizeof(bool)));
    for (uint32_t n = 0; n < m->count; n++) {
        s->result.missing[n] = !chunk_id_is_zero(&m->chunks[n]);
        s->result.missing_count += s->result.missing[n];
    }
    for (size_t i = 0; i < first->count; i++) {
        add_host(s, first->ids[i]);
    }
    for (size_t i = 0; i < count; i++) {
        if (all[i].up && (all[i].flaws & FLAW_SKIPPED) == 0) {
            add_host(s, all[i].id);
        }
    }
    timer_init(&s->keep_alive, ctx->loop, keep_alive);
    timer_start(&s->keep_alive, KEEP_ALIVE_MS);
    loop_post(ctx->loop, &s->start);
    return s;
}

void chunk_search_cancel(struct chunk_search *s)
{
    s->canceled = true;
    if (s->count > 0 && s->hosts[s->host] != s->ctx->self) {
        peer_call_cancel(s->ctx->peers, &s->call);
    }
}

void chunk_search_end(struct chunk_search *s)
{
    if (s != NULL) {
        timer_stop(&s->keep_alive);
        replica_session_end(s->ctx, s->session, s->hosts, s->host_count);
        free(s->result.missing);
        free(s);
    }
}
