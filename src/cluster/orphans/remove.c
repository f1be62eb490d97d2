/* An operator removes orphans in one of two ways.
 *
 * A host that has listed its orphans removes exactly these, and refuses if they have changed.
 *
 * A host that is away gets an order in the directory, "orphans"/"host-ID". It follows the order
 * once, for the disks that it can read then, and only for files that are older than the order. So
 * an order that returns with a backup or a rolled-back log covers no newer data. The order is void
 * if the host has joined anew since, because its data may have been in use in another history.
 *
 * Invariant: a host follows one order at a time, and does not check for the next one before it has
 * ended. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/members/hosts.h"
#include "cluster/orphans/orphans.h"
#include "cluster/scrub.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/chunk/orphans.h"
#include "tessera/meta/directory.h"

enum { ORDER_ID = 32, ORDER_AGAIN_MS = 5000, ORDER_VOID = -1 };

struct orphan_orders {
    uint64_t next_ms; /* when to check for an order; UINT64_MAX while one is being followed */
};

struct orphan_orders *orphan_orders_new(void)
{
    struct orphan_orders *orders = tsr_need(calloc(1, sizeof(*orders)));
    return orders;
}

static void order_id(uint64_t host, char out[ORDER_ID])
{
    (void)snprintf(out, ORDER_ID, "host-%llu", (unsigned long long)host);
}

/* --- on the host that has them -------------------------------------------------------------- */

struct removal {
    struct chunk_orphans_remove req;
    struct cluster *c;
    void (*cb)(struct cluster *c, void *arg, int status);
};

static void removed(struct chunk_orphans_remove *req, int status)
{
    struct removal *removal = container_of(req, struct removal, req);
    struct cluster *c = removal->c;
    if (status == 0 && req->manifest_count + req->chunk_count > 0) {
        log_info("cluster", "an operator has removed orphans manifests=%zu chunks=%zu",
                 req->manifest_count, req->chunk_count);
    }
    removal->cb(c, req->arg, status);
    free(req->manifests);
    free(removal);
    cluster_unpend(c);
}

static struct chunk_id *append(struct chunk_id *to, const struct chunk_id *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        *to++ = ids[i];
    }
    return to;
}

static void remove_found(struct cluster *c, const struct orphans *found, int64_t written_before_us,
                         void (*cb)(struct cluster *c, void *arg, int status), void *arg)
{
    struct removal *removal = tsr_need(calloc(1, sizeof(*removal)));
    size_t manifest_count = found->image_count + found->piece_count;
    struct chunk_id *ids = tsr_need(calloc(manifest_count + found->chunk_count + 1, sizeof(*ids)));
    struct chunk_id *end = append(ids, found->images, found->image_count);
    end = append(end, found->pieces, found->piece_count);
    (void)append(end, found->chunks, found->chunk_count);
    removal->c = c;
    removal->cb = cb;
    removal->req = (struct chunk_orphans_remove){.loop = c->o.loop,
                                                 .cb = removed,
                                                 .arg = arg,
                                                 .manifests = ids,
                                                 .manifest_count = manifest_count,
                                                 .chunks = end,
                                                 .chunk_count = found->chunk_count,
                                                 .written_before_us = written_before_us};
    cluster_pend(c);
    chunk_orphans_remove(c->o.chunks, &removal->req);
}

/* --- those that were listed ----------------------------------------------------------------- */

static void listed_are_removed(struct cluster *c, void *arg, int status)
{
    (void)c;
    if (status != 0) {
        op_fail(arg, status, "the orphans cannot be removed: %s", orphans_error_text(status));
        return;
    }
    op_done(arg, 0, json_object(), NULL);
}

static void compare_listing(struct cluster *c, void *arg, int status, const struct orphans *found)
{
    struct cluster_op *op = arg;
    if (status != 0) {
        listed_are_removed(c, op, status);
    } else if (found->stale) {
        op_fail(op, TSR_EUNAVAILABLE, "that host is behind, or has no quorum");
    } else if (strcmp(found->listing, json_str_or(op->args, "listing", "")) != 0) {
        op_fail(op, TSR_ECONFLICT, "that host's orphans have changed since they were listed");
    } else {
        remove_found(c, found, 0, listed_are_removed, op);
    }
}

/* Args: host (id), listing (from orphans.list). */
void orphans_op_remove_listed(struct cluster_op *op)
{
    if (!scrub_ask_host(op, "orphans.remove_listed")) {
        orphans_find(op->c, compare_listing, op);
    }
}

/* --- following an order --------------------------------------------------------------------- */

static void order_ends(struct cluster *c, void *arg, int status, json_t *result,
                       const struct err *err)
{
    (void)arg;
    (void)status; /* an order that is still there is followed again */
    (void)result;
    (void)err;
    tsr_assert(c->orphan_orders->next_ms == UINT64_MAX);
    c->orphan_orders->next_ms = cluster_now(c) + ORDER_AGAIN_MS;
}

/* The order also ends if it could not be followed, so that it never covers a disk that is mounted
 * later. The orphans are then listed again. */
static void order_followed(struct cluster *c, void *arg, int status)
{
    char id[ORDER_ID];
    (void)arg;
    if (status != 0) {
        log_warn("cluster", "orphans could not be removed: %s", err_text(status));
    }
    if (c->closing) {
        return;
    }
    order_id(c->o.self, id);
    cluster_submit(c,
                   meta_mark_routine(json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind",
                                               dir_kind_name(DIR_ORPHANS), "id", id)),
                   order_ends, NULL);
}

/* When the order for this host was given; 0: there is none; ORDER_VOID. */
static int64_t order_time(struct cluster *c)
{
    char id[ORDER_ID];
    struct meta_view *view = NULL;
    json_auto_t *order = NULL, *host = NULL;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return 0;
    }
    order_id(c->o.self, id);
    (void)meta_dir_get(view, DIR_ORPHANS, id, &order);
    if (order != NULL) {
        (void)meta_host_get(view, c->o.self, &host);
    }
    meta_view_close(view);
    if (host == NULL) {
        return 0;
    }
    bool same = json_int(order, "incarnation", -1) == json_int(host, "incarnation", 0);
    return same ? json_int(order, "at", 0) : ORDER_VOID;
}

static void follow_order(struct cluster *c, void *arg, int status, const struct orphans *found)
{
    int64_t at = c->closing ? 0 : order_time(c);
    if (at == 0 || status == TSR_EAGAIN || (status == 0 && found->stale)) {
        order_ends(c, arg, 0, NULL, NULL);
    } else if (status != 0 || at == ORDER_VOID) {
        order_followed(c, arg, status);
    } else {
        remove_found(c, found, at, order_followed, arg);
    }
}

void orphans_tick(struct cluster *c)
{
    if (c->o.chunks != NULL && cluster_now(c) >= c->orphan_orders->next_ms && order_time(c) != 0) {
        c->orphan_orders->next_ms = UINT64_MAX;
        orphans_find(c, follow_order, NULL);
    }
}

/* --- giving orders -------------------------------------------------------------------------- */

static void ordered(struct cluster *c, void *arg, int status, json_t *result, const struct err *err)
{
    (void)c;
    (void)result;
    op_done(arg, status, status == 0 ? json_object() : NULL, err);
}

static json_t *put_command(const char *id, int64_t at, const json_t *host)
{
    return json_pack("{s:s,s:s,s:s,s:{s:I,s:O*}}", "op", "dir.put", "kind",
                     dir_kind_name(DIR_ORPHANS), "id", id, "value", "at", (json_int_t)at,
                     "incarnation", json_object_get(host, "incarnation"));
}

static bool is_named(const json_t *ids, json_int_t id)
{
    for (size_t i = 0; i < json_array_size(ids); i++) {
        if (json_integer_value(json_array_get(ids, i)) == id) {
            return true;
        }
    }
    return ids == NULL;
}

/* Releases up to 1.1.0 have stored the entry "keep" after a restore, and it goes now. Either
 * command makes the event. */
static json_t *last_command(struct cluster *c, int64_t at)
{
    struct meta_view *view = NULL;
    json_auto_t *keep = NULL;
    if (meta_view_open(c->o.meta, &view) == 0) {
        (void)meta_dir_get(view, DIR_ORPHANS, "keep", &keep);
        meta_view_close(view);
    }
    return keep == NULL ? put_command("removed", at, NULL)
                        : json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind",
                                    dir_kind_name(DIR_ORPHANS), "id", "keep");
}

/* Args: hosts (ids of those that get an order; absent: all). */
void orphans_op_remove(struct cluster_op *op)
{
    int64_t now = loop_wall_us(op->c->o.loop);
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    json_t *commands = tsr_need(json_array());
    hosts_each(host, hosts) {
        char id[ORDER_ID];
        order_id(host->id, id);
        if (host->role == HOST_IMAGE &&
            is_named(json_arr(op->args, "hosts"), (json_int_t)host->id)) {
            (void)json_array_append_new(commands, put_command(id, now, host->json));
        }
    }
    (void)json_array_append_new(commands, last_command(op->c, now));
    cluster_submit_for(op, json_pack("{s:s,s:o}", "op", "batch", "commands", commands), ordered,
                       op);
}
