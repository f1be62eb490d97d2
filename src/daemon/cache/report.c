/* A cache reports its state to an image host, and follows the reply: it drops and warms images,
 * learns of hosts and authorities, and renews its certificate.
 *
 * A round asks one host after the other until one answers. A single host may lag behind, so the
 * cache counts as removed only if no other host of the round knows it either. */
#include <stdlib.h>
#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/version.h"
#include "tessera/sys/cert.h"

enum { CALL_MS = 5000, RETRY_MS = 2000, GAP_MS = 250 };

/* Takes the reference to @head. */
static void call_host(struct cache_role *r, uint64_t host, enum peer_call_type type, json_t *head,
                      peer_call_cb cb)
{
    struct reporter *p = &r->reporter;
    size_t size = 0;
    p->head = tsr_need(json_text(head, &size));
    json_decref(head);
    p->call = (struct peer_call){.host_id = host,
                                 .type = type,
                                 .head = {p->head, size},
                                 .timeout_ms = CALL_MS,
                                 .cb = cb,
                                 .arg = r};
    peer_call_start(peer_client_net(r->peers), &p->call);
}

static void report(struct timer *timer);

/* While the cache stops, it reports only to hand over its last downloads. */
static void finish_reports(struct cache_role *r)
{
    struct reporter *p = &r->reporter;
    size_t waiting = cache_sent_waiting(r->cache);
    if (p->finished == NULL) {
        return; /* requests still run */
    }
    if (waiting > 0 && p->tried < json_array_size(json_arr(r->identity, "hosts")) &&
        loop_now_ms(r->loop) < p->finish_by_ms) {
        report(&p->timer);
        return;
    }
    if (waiting > 0) {
        log_warn("webhook",
                 "%zu reports of downloads may be lost, because this cache stops while no image "
                 "host stores them",
                 waiting);
    }
    p->finished(r);
}

void role_report_finish(struct cache_role *r, void (*cb)(struct cache_role *r))
{
    struct reporter *p = &r->reporter;
    p->finished = cb;
    p->finish_by_ms = loop_now_ms(r->loop) + CALL_MS;
    p->tried = 0;
    if (p->head == NULL) {
        finish_reports(r);
    } else if (cache_sent_waiting(r->cache) == 0) {
        peer_call_cancel(peer_client_net(r->peers), &p->call);
    }
}

/* The random part keeps caches that started together from reporting together. */
static void end_round(struct cache_role *r)
{
    struct reporter *p = &r->reporter;
    role_troubles_log(r);
    uint64_t ms = (uint64_t)r->cfg->cache_report_ms;
    uint64_t most = p->again ? GAP_MS : p->failure != 0 || !p->heard ? RETRY_MS : ms;
    ms = ms < most ? ms : most;
    p->tried = 0;
    p->again = p->disowned = false;
    timer_start(&p->timer, ms - loop_random_u64(r->loop) % (ms / 8));
}

/* --- the certificate ------------------------------------------------------------------------ */

static void on_renewed(struct peer_call *call, int status, struct peer_bytes head,
                       struct peer_bytes body)
{
    struct cache_role *r = call->arg;
    struct reporter *p = &r->reporter;
    (void)body;
    free(p->head);
    p->head = NULL;
    if (r->stopping) {
        finish_reports(r);
        return;
    }
    json_auto_t *reply = head.size > 0 ? json_parse(head.data, head.size) : NULL;
    int rv = status == 0 ? role_identity_update(r, reply, p->new_key) : status;
    if (rv == 0) {
        log_info("cache", "the certificate was renewed");
    } else {
        log_warn("cache", "the certificate was not renewed: %s",
                 json_str_or(reply, "error", err_text(rv)));
        p->host++;
    }
    end_round(r);
}

/* False: no call was started. */
static bool renew(struct cache_role *r, uint64_t host)
{
    struct reporter *p = &r->reporter;
    char *csr = NULL;
    free(p->new_key);
    p->new_key = NULL;
    if (loop_now_ms(r->loop) < p->renew_after_ms || cert_key_new(&p->new_key) != 0 ||
        cert_request_new(p->new_key, "cache", &csr) != 0) {
        return false;
    }
    p->renew_after_ms = loop_now_ms(r->loop) + RETRY_MS;
    call_host(r, host, PEER_RENEW, json_pack("{s:s}", "csr", csr), on_renewed);
    free(csr);
    return true;
}

/* --- the reply ------------------------------------------------------------------------------ */

static void each_id(struct cache *cache, const json_t *ids,
                    void (*apply)(struct cache *cache, const char *image))
{
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        if (id != NULL) {
            apply(cache, id);
        }
    }
}

static void follow_orders(struct cache *cache, const json_t *reply)
{
    const json_t *warm = json_arr(reply, "warm");
    each_id(cache, json_arr(reply, "gone"), cache_drop);
    each_id(cache, json_arr(reply, "closed"), cache_restrict);
    each_id(cache, json_arr(reply, "revoked"), cache_revoke);
    if (warm != NULL) {
        size_t count = json_array_size(warm);
        const char **ids = tsr_need(calloc(count + 1, sizeof(*ids)));
        for (size_t i = 0; i < count; i++) {
            ids[i] = json_str_or(json_array_get(warm, i), "id", "");
        }
        cache_warm(cache, ids, count);
        free(ids);
    }
}

static void try_next_host(struct cache_role *r, int status)
{
    struct reporter *p = &r->reporter;
    p->disowned = p->disowned || status == TSR_EGONE;
    p->host++;
    if (++p->tried < json_array_size(json_arr(r->identity, "hosts"))) {
        timer_start(&p->timer, 0);
        return;
    }
    p->removed = p->removed || p->disowned;
    p->failure = p->disowned ? 0 : status;
    if (p->failure != 0) {
        role_generation_ask(r);
    }
    end_round(r);
}

/* A reply may change the order of the hosts. The old position could then be that of a host which is
 * cut off, whose reply would bring the outdated order back. */
static size_t position_of(struct cache_role *r, uint64_t host)
{
    uint64_t hosts[SWARM_HOSTS_MAX];
    size_t count = role_hosts(r, hosts, SWARM_HOSTS_MAX);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i] == host) {
            return i;
        }
    }
    return 0;
}

static void on_reported(struct peer_call *call, int status, struct peer_bytes head,
                        struct peer_bytes body)
{
    struct cache_role *r = call->arg;
    struct reporter *p = &r->reporter;
    (void)body;
    free(p->head);
    p->head = NULL;
    json_auto_t *reply = status == 0 ? json_parse(head.data, head.size) : NULL;
    bool stored = reply != NULL && cache_sent_answered(r->cache, reply);
    if (r->stopping) {
        p->host += !stored;
        p->tried += !stored;
        finish_reports(r);
        return;
    }
    int rv = status != 0     ? status
             : reply == NULL ? TSR_EPROTO
                             : role_identity_update(r, reply, NULL);
    if (rv != 0) {
        try_next_host(r, rv);
        return;
    }
    p->heard = true;
    p->removed = p->hinted = false;
    p->failure = 0;
    p->heard_ms = loop_now_ms(r->loop);
    p->hosts_us = json_int(reply, "now_us", 0);
    p->host = position_of(r, call->host_id);
    p->host += json_arr(reply, "warm") == NULL || !stored; /* it has no quorum */
    follow_orders(r->cache, reply);
    if (!json_bool(reply, "renew", false) || !renew(r, call->host_id)) {
        end_round(r);
    }
}

/* --- the report ----------------------------------------------------------------------------- */

static void add_image(void *images, const struct cache_holding *image)
{
    const char *state = image->complete ? "done" : image->failure != NULL ? "failed" : "running";
    char manifest[2 * sizeof(*image->manifest) + 1] = "";
    if (image->manifest != NULL) {
        hex_encode(image->manifest, sizeof(*image->manifest), manifest);
    }
    if (json_array_size(images) < CACHE_REPORT_IMAGES_MAX) {
        (void)json_array_append_new(
            images, json_pack("{s:s,s:s,s:s,s:I,s:s*,s:s*}", "id", image->image, "manifest",
                              manifest, "state", state, "bytes", (json_int_t)image->bytes_here,
                              "error", image->failure, "rights", image->rights));
    }
}

static void report(struct timer *timer)
{
    struct cache_role *r = container_of(timer, struct cache_role, reporter.timer);
    uint64_t hosts[SWARM_HOSTS_MAX];
    size_t count = role_hosts(r, hosts, SWARM_HOSTS_MAX);
    struct cache_usage usage;
    json_t *head = json_object(), *images = json_array();
    cache_usage(r->cache, &usage);
    cache_each_image(r->cache, add_image, images);
    (void)json_set_str(head, "version", tsr_version);
    (void)json_set_str(head, "zone", r->cfg->zone);
    (void)json_set_str(head, "peer_address", r->d->host.addresses.peer_address);
    (void)json_set_int(head, "bytes", usage.bytes);
    (void)json_set_int(head, "limit_bytes", usage.limit_bytes);
    (void)json_set_int(head, "every_ms", r->cfg->cache_report_ms);
    (void)json_set_str(head, "cert", json_str(r->identity, "cert"));
    (void)json_set_int(head, "authority", json_int(json_obj(r->stored, "authority"), "version", 0));
    (void)json_object_set_new(head, "troubles", role_troubles(r, true));
    (void)json_object_set_new(head, "images", images);
    (void)json_object_set(head, "sent", cache_sent_batch(r->cache, role_now_us(r)));
    r->reporter.began_ms = loop_now_ms(r->loop);
    call_host(r, hosts[r->reporter.host % count], PEER_CACHE_REPORT, head, on_reported);
}

void role_report_soon(void *role)
{
    struct cache_role *r = role;
    struct reporter *p = &r->reporter;
    uint64_t since_ms = loop_now_ms(r->loop) - p->began_ms;
    if (!timer_running(&p->timer)) {
        p->again = true;
    } else if (p->tried == 0) {
        timer_start(&p->timer, since_ms < GAP_MS ? GAP_MS - since_ms : 0);
    }
}

bool role_is_ready(const struct cache_role *r)
{
    return r->reporter.heard && !r->reporter.removed && r->reporter.failure == 0;
}

void role_report_start(struct cache_role *r)
{
    timer_init(&r->reporter.timer, r->loop, report);
    timer_start(&r->reporter.timer, 0);
}
