/* Makes moves of the role quick, because clients wait meanwhile. The new holder learns of the grant
 * from the record, and renews its lease at once. If the leader does not know its own grant yet, or
 * if leadership moves at the same time, the holder asks again. */
#include "cluster/endpoint/endpoint.h"
#include "cluster/internal.h"
#include "cluster/lease.h"
#include "cluster/report.h"
#include "tessera/base/assert.h"

enum { LATELY_MS = 1000, AGAIN_MS = 5 };

static void read_record(struct cluster *c)
{
    struct meta_view *view = NULL;
    json_t *record = NULL;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return;
    }
    if (meta_endpoint_get(view, &record) == 0) {
        lease_note_record(c, record);
        json_decref(record);
    }
    meta_view_close(view);
}

static void on_again(struct timer *timer)
{
    struct endpoint_record *r = container_of(timer, struct endpoint_record, again);
    struct cluster *c = r->c;
    if (!c->closing && !c->stopping && !lease_held(c) && lease_holder(c) == c->o.self &&
        cluster_now(c) - r->changed_ms < LATELY_MS) {
        lease_renew(c);
        timer_start(&r->again, AGAIN_MS);
    }
}

static void on_record(struct meta_watch *watch, unsigned kinds)
{
    struct cluster *c = watch->arg;
    if ((kinds & META_ENDPOINT) == 0 || c->closing) {
        return;
    }
    read_record(c);
    struct endpoint_record *r = endpoint_record(c->o.endpoint);
    r->changed_ms = cluster_now(c);
    if (!lease_held(c)) {
        endpoint_lost(c->o.endpoint);
    }
    on_again(&r->again);
}

/* The leader moves the role away from a host that cannot take the address. So it should not have to
 * wait for the next report. */
static void on_change(void *arg)
{
    struct cluster *c = arg;
    if (!c->closing) {
        report_send(c);
    }
}

void endpoint_follow(struct cluster *c)
{
    struct endpoint_record *r = c->o.endpoint != NULL ? endpoint_record(c->o.endpoint) : NULL;
    if (r == NULL || r->meta != NULL || c->closing) {
        return;
    }
    r->meta = c->o.meta;
    r->c = c;
    timer_init(&r->again, c->o.loop, on_again);
    r->watch = (struct meta_watch){.loop = c->o.loop, .cb = on_record, .arg = c};
    meta_watch_add(r->meta, &r->watch);
    endpoint_start(c->o.endpoint, on_change, c);
}
