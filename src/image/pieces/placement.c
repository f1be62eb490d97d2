/* Chooses the hosts for a piece: this one if it can store pieces, and the best others for the
 * image. Each host is probed first, because it may have died a moment ago. Hosts that fail the
 * probe are replaced until all pass. If too few remain, those that are recorded as down are probed
 * too, because that record may be wrong.
 *
 * Hosts that have room for the rest of the upload come first, because they can keep the image.
 *
 * A piece needs all its hosts, so its writer only replaces one that fails, hangs or runs full. A
 * peer that has delayed a piece much longer than another peer is the last choice for a minute. */
#include <stdlib.h>

#include "image/pieces/pieces.h"
#include "tessera/base/hosts.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { SLOW_MS = 1000, SLOW_FACTOR = 4, REMEMBER_MS = 60000 };

struct choice {
    struct image_ctx *ctx;
    const struct pieces_upload *upload;
    struct space_data data;
    struct upload_hosts hosts;
    uint64_t refused[CLUSTER_HOSTS_MAX];
    size_t refused_count;
    piece_hosts_cb cb;
    void *arg;
};

static size_t copies_wanted(const struct image_ctx *ctx)
{
    int replicas = ctx->limits->write_replicas;
    size_t want = replicas > PIECE_COPIES ? (size_t)replicas : PIECE_COPIES;
    return want < REPLICA_HOSTS_MAX ? want : REPLICA_HOSTS_MAX;
}

size_t piece_hosts_needed(const struct image_ctx *ctx)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    return placement_needed(hosts, count, copies_wanted(ctx), ctx->limits->strict_write_replicas);
}

void piece_hosts_note_delay(struct image_ctx *ctx, const struct upload_hosts *hosts, uint64_t ms)
{
    for (size_t i = 0; i < hosts->count; i++) {
        struct piece_delay *delay = &ctx->pieces->delays[hosts->ids[i] % CLUSTER_HOSTS_MAX];
        atomic_store(&delay->ms, ms);
        atomic_store(&delay->until_ms, loop_now_ms(ctx->loop) + REMEMBER_MS);
    }
}

/* A peer that has had no piece lately counts as fast, so it is tried. */
static void demote_slow(struct image_ctx *ctx, struct placement_host *hosts, size_t count)
{
    uint64_t ms[CLUSTER_HOSTS_MAX] = {0}, best = UINT64_MAX, now = loop_now_ms(ctx->loop);
    for (size_t i = 0; i < count; i++) {
        const struct placement_host *h = &hosts[i];
        struct piece_delay *delay = &ctx->pieces->delays[h->id % CLUSTER_HOSTS_MAX];
        if (h->id != ctx->self && placement_receives(h) && !placement_is_last_choice(h)) {
            ms[i] = now < atomic_load(&delay->until_ms) ? atomic_load(&delay->ms) : 0;
            best = ms[i] < best ? ms[i] : best;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (ms[i] >= SLOW_MS && ms[i] / SLOW_FACTOR > best) {
            hosts[i].flaws |= FLAW_SLOW_PEER;
        }
    }
}

uint64_t pieces_checker(struct image_ctx *ctx, const struct pieces_upload *u,
                        const struct piece_set *set)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    uint64_t best = ctx->self;
    for (size_t i = 0; i < count; i++) {
        bool answered = set == NULL || hosts_contain(set->hosts, set->host_count, hosts[i].id);
        hosts[i].up = hosts[i].up && answered;
    }
    for (size_t i = 0; i < count; i++) {
        hosts[i].up = fitness_suits(DUTY_RUN_WORK, &hosts[i], hosts, count);
    }
    /* Another host must begin again, which does not pay if most of the data was read ahead. */
    if (set != NULL && set->checked < (uint64_t)u->size / 2) {
        demote_slow(ctx, hosts, count);
    }
    const struct space_data nothing = {0}; /* the choice must not change while pieces arrive */
    (void)placement_choose_stable(hosts, count, u->image, &nothing, 0, 1, &best);
    return best;
}

/* Says which hosts are full, so that somebody can make room there. */
static int explain_full(const struct choice *c, struct err *err)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    struct meta_view *view = NULL;
    struct buf names = {0};
    char needed[COUNT_TEXT];
    bool any_room = false;
    size_t count = cluster_load_get(c->ctx->load, hosts);
    (void)meta_view_open(c->ctx->meta, &view);
    for (size_t i = 0; view != NULL && i < count; i++) {
        json_t *host = NULL;
        bool stores = hosts[i].up && hosts[i].image_role;
        if (stores && placement_may_fit(&hosts[i], &c->data)) {
            any_room = true;
        } else if (stores && meta_host_get(view, hosts[i].id, &host) == 0) {
            buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", json_str_or(host, "name", "?"));
        }
        json_decref(host);
    }
    meta_view_close(view);
    if (!any_room || names.failed || names.size == 0) {
        (void)err_set(err, TSR_ENOSPC, "No host has room for more data.");
    } else {
        (void)err_set(err, TSR_ENOSPC,
                      "There is no room for more data on %.300s, and %s must store each piece.",
                      names.data, str_count(needed, (int64_t)c->hosts.seals_min, "host"));
    }
    buf_free(&names);
    return TSR_ENOSPC;
}

static bool is_recorded_down(struct meta_view *view, uint64_t id)
{
    json_auto_t *host = NULL;
    return meta_host_get(view, id, &host) == 0 && hosts_down_or_left(host);
}

/* The other hosts look for pieces only on those that are up. So if they count this host as down, as
 * when a firewall drops its reports, they would never find a piece that it stores alone. */
static bool would_be_hidden(const struct choice *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(c->ctx->load, hosts);
    meta_view_auto_t *view = NULL;
    if (c->hosts.count != 1 || c->hosts.ids[0] != c->ctx->self ||
        meta_view_open(c->ctx->meta, &view) != 0 || !is_recorded_down(view, c->ctx->self)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].image_role && !is_recorded_down(view, hosts[i].id)) {
            return true;
        }
    }
    return false;
}

/* Too few hosts have room. A piece can do without its second copy if the image can. */
static bool do_with_fewer(struct choice *c)
{
    if (c->hosts.count == 0 || (int)c->hosts.count < c->ctx->limits->write_replicas) {
        return false;
    }
    c->hosts.seals_min = c->hosts.count;
    return true;
}

static void choose(struct choice *c);

static void on_probed(void *arg, int status, struct piece_set *set)
{
    struct choice *c = arg;
    struct err err = {0};
    if (status == 0 && set->host_count < c->hosts.count) {
        for (size_t i = 0; i < c->hosts.count; i++) {
            if (!hosts_contain(set->hosts, set->host_count, c->hosts.ids[i])) {
                c->refused[c->refused_count++] = c->hosts.ids[i];
            }
        }
        choose(c);
        return;
    }
    if (c->hosts.seals_min == 0) {
        status = err_set(&err, TSR_EUNAVAILABLE, "No host can take pieces at present.");
    } else if (status == 0 && would_be_hidden(c)) {
        status = err_set(&err, TSR_EUNAVAILABLE,
                         "This host is cut off from the others. Send the piece to another one.");
    } else if (status == 0 && c->hosts.count < c->hosts.seals_min) {
        status = do_with_fewer(c) ? 0 : explain_full(c, &err);
    }
    c->cb(c->arg, status, &c->hosts, &err);
    free(c);
}

/* Chooses as many as must have a replica of an image, but at least two if two answer. */
static void choose(struct choice *c)
{
    struct image_ctx *ctx = c->ctx;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    const char *image = c->upload->image;
    size_t count = cluster_load_get(ctx->load, hosts);
    size_t want = copies_wanted(ctx);
    for (size_t i = 0; i < count; i++) {
        hosts[i].flaws |=
            hosts_contain(c->refused, c->refused_count, hosts[i].id) ? FLAW_NO_IMAGE_DISK : 0;
    }
    demote_slow(ctx, hosts, count);
    size_t usable = placement_needed(hosts, count, want, ctx->limits->strict_write_replicas);
    size_t up =
        placement_choose_stable(hosts, count, image, &c->data, ctx->self, want, c->hosts.ids);
    c->hosts.count = up;
    c->hosts.spare_count = 0;
    upload_hosts_add_spares(&c->hosts, hosts, count, image, &c->data);
    for (size_t i = 0; i < count; i++) {
        hosts[i].up = !hosts[i].up;
    }
    size_t down = placement_choose_stable(hosts, count, image, &c->data, ctx->self, want - up,
                                          c->hosts.ids + up);
    c->hosts.count = up + down;
    upload_hosts_add_spares(&c->hosts, hosts, count, image, &c->data);
    c->hosts.seals_min = usable + down < want ? usable + down : want;
    pieces_probe(ctx, c->upload, &c->hosts, up, on_probed, c);
}

void piece_hosts_choose(struct image_ctx *ctx, const struct pieces_upload *u,
                        struct plain_bytes rest, piece_hosts_cb cb, void *arg)
{
    struct choice *c = tsr_need(malloc(sizeof(*c)));
    *c = (struct choice){
        .ctx = ctx, .upload = u, .data = space_of_length(rest), .cb = cb, .arg = arg};
    choose(c);
}
