/* A takeover, a recovery or a restore begins a new generation, whose hosts refuse connections under
 * the old one's name. So a cache that reaches no host asks their APIs, as hosts do
 * (host/meet.c).
 *
 * The statements are signed with the key of grants, which all caches know. So an answer is only a
 * hint: it is tried, and is stored only when a host with a valid certificate answers a report. */
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/role.h"
#include "daemon/forming/meet_call.h"
#include "tessera/host/meet.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { ASK_EVERY_MS = 2000 };

struct question {
    struct work work;
    struct cache_role *role;
    char api_url[HTTP_PROXY_ADDRESS];
    uint8_t key[CACHE_KEY_SIZE];
    struct lineage lineage; /* the answer */
};

static void ask_run(struct work *work)
{
    struct question *q = container_of(work, struct question, work);
    struct generation_statement own = {.name = MEET_CACHE_NAME}, said;
    (void)str_copy(own.cluster_id, sizeof(own.cluster_id), q->role->cluster_id);
    json_auto_t *statement = generation_statement_sign(&own, q->key);
    char_auto_t *text = tsr_need(json_text(statement, NULL));
    json_auto_t *answer = meet_call(q->api_url, text);
    if (generation_statement_parse(answer, q->key, &said) == 0 && said.authentic) {
        q->lineage = said.lineage;
    }
}

static bool descends(const struct lineage *lineage, const char *from)
{
    for (size_t i = 0; i < lineage->count; i++) {
        if (strcmp(lineage->list[i].parent, from) == 0) {
            return true;
        }
    }
    return false;
}

static void ask_done(struct work *work)
{
    struct question *q = container_of(work, struct question, work);
    struct cache_role *r = q->role;
    struct reporter *p = &r->reporter;
    p->ask_after_ms = loop_now_ms(r->loop) + ASK_EVERY_MS;
    /* A hint that has not helped is taken back, so that a false one locks nobody out. */
    bool follows = !p->hinted && !q->lineage.drill &&
                   descends(&q->lineage, json_str_or(r->identity, "generation", ""));
    if (!r->stopping && p->failure != 0 && (follows || p->hinted)) {
        json_auto_t *tried = json_copy(r->identity);
        if (follows) {
            (void)json_set_str(tried, "generation", lineage_id(&q->lineage));
        }
        p->hinted = role_tls_open(r, tried, NULL, NULL) == 0 ? follows : p->hinted;
        role_report_soon(r);
    }
    free(q);
}

void role_generation_ask(struct cache_role *r)
{
    const json_t *hosts = json_arr(r->identity, "hosts");
    struct question question = {.work = {.loop = r->loop, .run = ask_run, .done = ask_done},
                                .role = r};
    if (loop_now_ms(r->loop) < r->reporter.ask_after_ms || role_grant_key(r, question.key) != 0) {
        return;
    }
    const json_t *host = json_array_get(hosts, r->reporter.asked++ % json_array_size(hosts));
    (void)str_copy(question.api_url, sizeof(question.api_url), json_str_or(host, "api_url", ""));
    struct question *q = tsr_need(malloc(sizeof(*q)));
    *q = question;
    r->reporter.ask_after_ms = UINT64_MAX;
    pool_submit(r->identity_pool, &q->work);
}
