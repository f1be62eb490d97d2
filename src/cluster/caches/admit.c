/* Admits caches, and signs their certificates.
 *
 * A host that joins gets the cluster's key, which a cache must never have. So the directory stores
 * tokens for caches under a kind of their own, where no release looks for a host's token. A cache
 * chooses nothing in its certificate but the public key.
 *
 * One token can admit many caches, and hundreds may come at once. Each admission lowers the token's
 * number of uses, with a command that fails if the token has changed since it was read. To keep
 * such conflicts rare, each host runs one admission at a time, and repeats it if another host was
 * faster.
 *
 * Invariant: only the first admission in the list runs. The others wait for it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/caches/caches.h"
#include "cluster/caches/private.h"
#include "cluster/clock/clock.h"
#include "cluster/fitness/judge.h"
#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/members/join.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/cache/protocol.h"
#include "tessera/cluster/authority.h"
#include "tessera/cluster/generation.h"
#include "tessera/meta.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/expiry.h"

enum { CSR_MAX = 4096, QUEUED_MAX_MS = 10000 };

struct admission {
    struct list node; /* in caches.admissions, whose first one runs */
    struct cluster_op *op;
    uint64_t arrived_ms;
    json_t *reply;
};

/* --- what a cache is told ------------------------------------------------------------------- */

/* What a cache should not ask of that host. That includes work that would only wait there. */
static struct host_work advice_on(struct cluster *c, const struct host *record)
{
    struct placement_host h = {.id = record->id, .up = true, .image_role = true};
    judge_host(c, record, &h);
    return (struct host_work){.commit = !fitness_allows(DUTY_CACHE_UPLOADS, fitness_flaws(&h)),
                              .store = h.cannot.store,
                              .serve = !fitness_allows(DUTY_CACHE_DOWNLOADS, fitness_flaws(&h))};
}

/* A host that a takeover or a restore has left behind may run as a cluster of its own. Other
 * connections to it fail by their generation, but a cache could pass requests on to its API. */
static const char *api_url_of(const struct host *record)
{
    return record->left_behind ? "" : record->api_url;
}

/* The image hosts, as a cache needs to know them. NULL: their records cannot be read. */
static json_t *image_hosts(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return NULL;
    }
    json_t *out = json_array();
    hosts_each(h, hosts) {
        if (h->role == HOST_IMAGE) {
            json_t *host = tsr_need(json_pack(
                "{s:I,s:s,s:s,s:s,s:s,s:b,s:s*}", "id", (json_int_t)h->id, "name", h->name, "zone",
                h->zone, "api_url", api_url_of(h), "peer_address", h->peer_address, "up",
                h->state == HOST_UP, "api_cert", json_str(h->certificates, "api")));
            host_report_put_work(host, advice_on(c, h));
            (void)json_array_append_new(out, host);
        }
    }
    return out;
}

json_t *caches_describe_cluster(struct cluster *c)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *cluster = NULL;
    struct cache_signer signer;
    struct authority a;
    char key[2 * CACHE_KEY_SIZE + 1];
    if (meta_view_open(c->o.meta, &view) != 0 || meta_cluster_get(view, &cluster) != 0 ||
        cache_signer_init(&signer, c->o.cluster_key) != 0 ||
        authority_read(c->o.meta, c->o.cluster_key, &a) != 0) {
        return NULL;
    }
    hex_encode(signer.key, sizeof(signer.key), key);
    json_t *out =
        json_pack("{s:s,s:I,s:I,s:s,s:s,s:{s:I,s:s,s:s,s:s},s:o}", "cluster_id", c->o.cluster_id,
                  "chunk_bytes", (json_int_t)json_int(cluster, "chunk_bytes", CHUNK_BYTES_DEFAULT),
                  "now_us", (json_int_t)loop_wall_us(c->o.loop), "grant_key", key, "generation",
                  lineage_id(cluster_lineage(c)), "authority", "version", (json_int_t)a.version,
                  "trusted", a.trusted, "link", a.link, "known", a.known, "hosts", image_hosts(c));
    authority_free(&a);
    return out;
}

/* The clients of a cache check its certificate by their own clocks. So while the time is in doubt,
 * the certificate also covers the last time that has certainly come. */
static int64_t latest_start_s(struct cluster *c)
{
    return expiry_in_doubt(c->o.loop) ? expiry_trust(c->o.loop).proven_us / 1000000 : INT64_MAX;
}

/* Makes the reply for a cache that joins or renews its certificate: the description of the cluster,
 * and a certificate for the request in @args. */
static int reply_with_certificate(struct cluster *c, uint64_t id, const json_t *args, json_t **out,
                                  struct err *err)
{
    static const char *const names[] = {"IP:127.0.0.1", "IP:::1", "DNS:localhost"};
    const char *csr = json_str_or(args, "csr", "");
    char_auto_t *cert = NULL;
    char common_name[128];
    struct authority a;
    tsr_assert(peer_is_cache(id));
    if (strlen(csr) > CSR_MAX) {
        return err_set(err, TSR_EINVAL, "the certificate request is too long");
    }
    json_auto_t *reply = caches_describe_cluster(c);
    if (reply == NULL || authority_read(c->o.meta, c->o.cluster_key, &a) != 0) {
        return err_set(err, TSR_EUNAVAILABLE, "the cluster's keys cannot be used on this host");
    }
    peer_cert_name(id, c->o.cluster_id, common_name);
    int rv = cert_sign_since(csr, common_name, names, array_len(names), latest_start_s(c),
                             CACHE_CERT_DAYS, a.cert, a.key, &cert, err);
    if (rv == 0) {
        json_set_str(reply, "cert", cert);
        *out = json_incref(reply);
    }
    authority_free(&a);
    return rv;
}

/* Args: csr, and the id of a cache that the caller has found in the records. */
void caches_op_renew(struct cluster_op *op)
{
    struct err err = {0};
    json_t *reply = NULL;
    int rv = reply_with_certificate(op->c, (uint64_t)json_int(op->args, "id", 0), op->args, &reply,
                                    &err);
    op_done(op, rv, reply, &err);
}

/* --- admission ------------------------------------------------------------------------------ */

/* Checks the cache's token, and appends the command that takes one of its uses. That command fails
 * with TSR_EVERSION if another admission has changed the token meanwhile. */
static int use_token(const struct cluster_op *op, json_t *commands, struct err *err)
{
    static const char remedy[] = "make a new one with the role cache";
    char id[65];
    json_auto_t *token = NULL;
    token_secret_id(json_str_or(op->args, "cache_secret", ""), id);
    int rv = caches_entry(op->c, DIR_CACHE_TOKEN, id, &token);
    if (rv == TSR_ENOENT) {
        return err_set(err, TSR_EFORBIDDEN,
                       "the join token has expired, or is not for caches of this cluster: %s",
                       remedy);
    }
    if (rv != 0) {
        return rv;
    }
    int64_t uses = json_int(token, "uses", 0), version = json_int(token, "version", 0);
    if (clock_token_is_misdated(op->c, json_int(token, "expires_at", 0))) {
        return err_set(err, TSR_EFORBIDDEN, "the join token was made while a clock was wrong: %s",
                       remedy);
    }
    if (json_int(token, "expires_at", 0) < loop_wall_us(op->c->o.loop)) {
        return err_set(err, TSR_EFORBIDDEN, "the join token has expired: %s", remedy);
    }
    if (uses <= 0) {
        return err_set(err, TSR_EFORBIDDEN, "the join token is used up: %s", remedy);
    }
    json_set_int(token, "uses", uses - 1);
    json_set_int(token, "version", version + 1);
    (void)json_array_append_new(commands,
                                json_pack("{s:s,s:s,s:s,s:O,s:s,s:I}", "op", "dir.put", "kind",
                                          dir_kind_name(DIR_CACHE_TOKEN), "id", id, "value", token,
                                          "if", "present", "version", (json_int_t)version));
    return 0;
}

/* A hypervisor that was installed again joins under the name of its old record. Appends the
 * commands that remove that record, unless its cache is up, in which case the name is refused. */
static int release_name(struct cluster *c, const char *name, json_t *commands, struct err *err)
{
    json_auto_t *old = NULL;
    int rv = caches_named(c, name, &old);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    if (caches_presence(c, old) == CACHE_UP) {
        return err_set(
            err, TSR_EEXIST,
            "a cache named %.100s is up in this cluster. If that is this one, it has joined "
            "already; otherwise remove it first, or give this one another host_name",
            name);
    }
    caches_removal(c, old, commands);
    return 0;
}

/* Gives the cache a random id, prepares the reply, and appends the commands that record the cache.
 * They also mark for good that a cache has had a certificate (caches_certified). */
static int add_record(struct admission *a, json_t *commands, struct err *err)
{
    struct cluster *c = a->op->c;
    const json_t *args = a->op->args;
    char text[CACHE_ID_TEXT];
    uint64_t id = 0;
    loop_random(c->o.loop, &id, sizeof(id));
    id = PEER_CACHE_BIT | (id & (PEER_CACHE_BIT - 1));
    (void)snprintf(text, sizeof(text), "%" PRIu64, id);
    int rv = reply_with_certificate(c, id, args, &a->reply, err);
    if (rv != 0) {
        return rv;
    }
    json_set_int(a->reply, "cache_id", (int64_t)id);
    json_set_str(a->reply, "name", json_str(args, "name"));
    (void)json_array_append_new(
        commands, json_pack("{s:s,s:s,s:s,s:s,s:{s:s,s:s,s:s,s:I}}", "op", "dir.put", "kind",
                            dir_kind_name(DIR_CACHE), "id", text, "if", "absent", "value", "name",
                            json_str(args, "name"), "zone", json_str_or(args, "zone", ""),
                            "address", json_str_or(args, "peer_address", ""), "joined_at",
                            (json_int_t)loop_wall_us(c->o.loop)));
    (void)json_array_append_new(commands, json_pack("{s:s,s:s,s:s,s:{}}", "op", "dir.put", "kind",
                                                    dir_kind_name(DIR_CACHE_MARK), "id",
                                                    "certified", "value"));
    return 0;
}

static void finish(struct admission *a, int status, const struct err *err)
{
    tsr_assert(a->op->c->caches->admissions.next == &a->node); /* only the first one runs */
    list_remove(&a->node);
    op_done(a->op, status, a->reply, err);
    free(a);
}

static void admit_next(struct cluster *c);

static void admitted(struct cluster *c, void *arg, int status, json_t *result,
                     const struct err *err)
{
    struct admission *a = arg;
    (void)result;
    if (status == 0) {
        log_info("cluster", "cache %s admitted", json_str_or(a->reply, "name", "?"));
    } else {
        json_decref(a->reply);
        a->reply = NULL;
    }
    /* After TSR_EVERSION another host has used the token first. The admission then stays at the
     * head of the list, and so runs again. */
    if (status != TSR_EVERSION) {
        finish(a, status, err);
    }
    admit_next(c);
}

static int submit(struct admission *a, struct err *err)
{
    struct cluster *c = a->op->c;
    /* After so long in the queue, the cache might stop waiting before the answer comes, and a use
     * of the token would be wasted. */
    if (cluster_now(c) - a->arrived_ms > QUEUED_MAX_MS) {
        return err_set(err, TSR_EBUSY, "other caches are still being admitted: try again");
    }
    json_auto_t *commands = json_array();
    int rv = use_token(a->op, commands, err);
    if (rv != 0) {
        return rv;
    }
    rv = release_name(c, json_str(a->op->args, "name"), commands, err);
    if (rv != 0) {
        return rv;
    }
    rv = add_record(a, commands, err);
    if (rv != 0) {
        return rv;
    }
    cluster_submit(c, json_pack("{s:s,s:O}", "op", "batch", "commands", commands), admitted, a);
    return 0;
}

/* Submits the first admission in the list that passes its checks, and refuses those before it. */
static void admit_next(struct cluster *c)
{
    /* While the service closes, answering its last request may free it. This keeps it until the
     * loop has ended. */
    cluster_pend(c);
    list_each(node, &c->caches->admissions)
    {
        struct admission *a = container_of(node, struct admission, node);
        struct err err = {0};
        int rv = submit(a, &err);
        if (rv == 0) {
            break;
        }
        finish(a, rv, &err);
    }
    cluster_unpend(c);
}

static bool zone_ok(const char *zone)
{
    size_t size = 0;
    while ((unsigned char)zone[size] >= ' ') {
        size++;
    }
    return zone[size] == '\0' && size <= CACHE_TEXT_MAX;
}

void caches_op_admit(struct cluster_op *op)
{
    struct cluster *c = op->c;
    const char *address = json_str_or(op->args, "peer_address", "");
    const char *bad = !caches_word_ok(json_str(op->args, "name"))      ? "name"
                      : !zone_ok(json_str_or(op->args, "zone", ""))    ? "zone"
                      : address[0] != '\0' && !caches_word_ok(address) ? "address"
                                                                       : NULL;
    if (bad != NULL) {
        op_fail(op, TSR_EINVAL, "the cache's %s is missing, too long, or has unusual characters",
                bad);
        return;
    }
    bool idle = list_empty(&c->caches->admissions);
    struct admission *a = tsr_need(calloc(1, sizeof(*a)));
    a->op = op;
    a->arrived_ms = cluster_now(c);
    list_push(&c->caches->admissions, &a->node);
    if (idle) {
        admit_next(c);
    }
}
