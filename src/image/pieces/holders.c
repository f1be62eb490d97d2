/* Chooses the hosts for a piece: this one if it can store pieces, and the best others for the
 * image. Each host is first asked whether it keeps pieces, because hosts of the first release do
 * not, and a host may have died a moment ago. Hosts that do not say yes are replaced until all
 * do. If too few remain, those that are recorded as down are asked too, because that record may be
 * wrong. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/need.h"
#include "tessera/base/buf.h"
#include "tessera/base/str.h"

enum { COPIES = 2, ASK_MS = 3000 };
enum { ASK_DOWN_MS = 1000 }; /* each piece waits so long for a host that is switched off */

struct choosing;
struct candidate {
    struct choosing *c;
    bool takes;
    struct peer_call call;
};

struct choosing {
    struct image_ctx *ctx;
    char image[UUID_TEXT + 1];
    int64_t size;
    struct upload_hosts hosts;
    struct candidate candidates[REPLICA_HOSTS_MAX]; /* the same */
    size_t up_count; /* the hosts behind these are recorded as down */
    uint64_t refused[CLUSTER_HOSTS_MAX];
    size_t refused_count;
    unsigned pending;
    uint8_t head[PIECE_LIST_HEAD];
    piece_hosts_cb cb;
    void *arg;
    struct task task;
};

static bool has_answered(const struct piece_set *set, uint64_t id)
{
    for (size_t i = 0; set != NULL && i < set->host_count; i++) {
        if (set->hosts[i] == id) {
            return true;
        }
    }
    return set == NULL;
}

uint64_t pieces_checker(struct image_ctx *ctx, const struct pieces_upload *u,
                        const struct piece_set *set)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    uint64_t best = ctx->self;
    for (size_t i = 0; i < count; i++) {
        hosts[i].up = hosts[i].up && has_answered(set, hosts[i].id);
    }
    (void)placement_choose(hosts, count, u->image, 0, 0, 1, &best);
    return best;
}

static void choose(struct choosing *c);

static void choosing_end(struct choosing *c, int status, const char *why)
{
    struct err err = {0};
    if (status != 0) {
        (void)err_set(&err, status, "%s", why);
    }
    c->cb(c->arg, status, &c->hosts, &err);
    free(c);
}

/* Appends the name of a host, after a comma if it is not the first one. */
static void add_name(struct meta_view *view, uint64_t id, struct buf *out)
{
    json_t *host = NULL;
    if (view != NULL && meta_host_get(view, id, &host) == 0) {
        buf_append_str(out, out->size > 0 ? ", " : "");
        buf_append_str(out, json_str_or(host, "name", "?"));
    }
    json_decref(host);
}

/* Says which hosts are full, so that somebody can make room there. */
static void end_full(struct choosing *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    struct meta_view *view = NULL;
    struct buf names = {0};
    char why[400], needed[COUNT_TEXT];
    size_t count = cluster_load_get(c->ctx->load, hosts), full = 0, up = 0;
    (void)meta_view_open(c->ctx->meta, &view);
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].up && hosts[i].image_role) {
            up++;
            if (!placement_has_room(&hosts[i], c->size)) {
                full++;
                add_name(view, hosts[i].id, &names);
            }
        }
    }
    meta_view_close(view);
    buf_append(&names, "", 1);
    if (full == up || names.failed || names.size == 1) {
        (void)str_copy(why, sizeof(why), "No host has room for more data.");
    } else {
        (void)snprintf(why, sizeof(why),
                       "There is no room for more data on %.300s, and %s must store each piece.",
                       names.data, str_count(needed, (int64_t)c->hosts.seals_min, "host"));
    }
    buf_free(&names);
    choosing_end(c, TSR_ENOSPC, why);
}

static void asked(struct choosing *c)
{
    size_t before = c->refused_count;
    if (--c->pending > 0) {
        return;
    }
    for (size_t i = 0; i < c->hosts.count; i++) {
        if (!c->candidates[i].takes) {
            c->refused[c->refused_count++] = c->hosts.ids[i];
        }
    }
    if (c->refused_count > before) {
        choose(c);
    } else if (c->hosts.seals_min == 0) {
        choosing_end(c, TSR_EUNAVAILABLE, "No host can take pieces at present.");
    } else if (c->hosts.count < c->hosts.seals_min) {
        end_full(c);
    } else {
        choosing_end(c, 0, NULL);
    }
}

static void asked_cb(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct candidate *candidate = call->arg;
    (void)head;
    (void)body;
    candidate->takes = status == 0;
    asked(candidate->c);
}

static void ask(struct choosing *c, size_t i)
{
    struct candidate *candidate = &c->candidates[i];
    *candidate = (struct candidate){.c = c, .takes = c->hosts.ids[i] == c->ctx->self};
    if (candidate->takes) {
        return;
    }
    candidate->call = (struct peer_call){.host_id = c->hosts.ids[i],
                                         .type = PEER_PIECE_LIST,
                                         .head = {c->head, sizeof(c->head)},
                                         .timeout_ms = i < c->up_count ? ASK_MS : ASK_DOWN_MS,
                                         .cb = asked_cb,
                                         .arg = candidate};
    c->pending++;
    peer_call_start(c->ctx->replica->peers, &candidate->call);
}

static bool was_refused(const struct choosing *c, uint64_t id)
{
    for (size_t i = 0; i < c->refused_count; i++) {
        if (c->refused[i] == id) {
            return true;
        }
    }
    return false;
}

/* Chooses as many as must have a replica of an image, but at least two if two answer. */
static void pick(struct choosing *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    bool down[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(c->ctx->load, hosts), up = 0;
    int replicas = c->ctx->limits->write_replicas;
    size_t want = replicas > COPIES ? (size_t)replicas : COPIES;
    want = want < REPLICA_HOSTS_MAX ? want : REPLICA_HOSTS_MAX;
    for (size_t i = 0; i < count; i++) {
        down[i] = !hosts[i].up && !was_refused(c, hosts[i].id);
        hosts[i].up = hosts[i].up && !was_refused(c, hosts[i].id);
        up += hosts[i].up && hosts[i].image_role && hosts[i].weight > 0;
    }
    c->hosts.count = c->up_count =
        placement_choose(hosts, count, c->image, c->size, c->ctx->self, want, c->hosts.ids);
    if (c->up_count < want) {
        for (size_t i = 0; i < count; i++) {
            hosts[i].up = down[i];
        }
        c->hosts.count += placement_choose(hosts, count, c->image, c->size, c->ctx->self,
                                           want - c->up_count, c->hosts.ids + c->up_count);
    }
    up += c->hosts.count - c->up_count;
    c->hosts.seals_min = up < want ? up : want;
}

static void picked(struct task *task)
{
    asked(container_of(task, struct choosing, task));
}

static void choose(struct choosing *c)
{
    pick(c);
    c->pending = 1;
    for (size_t i = 0; i < c->hosts.count; i++) {
        ask(c, i);
    }
    c->task.run = picked; /* never inside the caller's call */
    loop_post(c->ctx->loop, &c->task);
}

void piece_hosts_choose(struct image_ctx *ctx, const struct pieces_upload *u, int64_t size,
                        piece_hosts_cb cb, void *arg)
{
    struct choosing *c = tsr_need(calloc(1, sizeof(*c)));
    c->ctx = ctx;
    c->size = size;
    c->cb = cb;
    c->arg = arg;
    (void)str_copy(c->image, sizeof(c->image), u->image);
    memcpy(c->head, u->key, SESSION_ID_SIZE); /* followed by 0: do not list the pieces */
    choose(c);
}
