/* Whatever fits is stored and repaired. The disks say how much room a host has, and the data says
 * what it would cost there. A host need only use room that is enough with a tenth to spare. */
#include <stdio.h>
#include <string.h>

#include "copies.h"
#include "fault.h"
#include "lasting.h"
#include "tessera/chunk/packing.h"

enum {
    LOOK_MS = 500,
    REPAIR_MS = 90000,
    REPORTED_MS = 3500, /* a host has looked at its disks, and all others have heard of it */
    UPLOADS = 3,
    MANIFEST_BYTES = 2048, /* of an image and its pieces together */
    AMPLE_BYTES = 16 << 20,
    WHY = 300,
};

/* --- room and cost -------------------------------------------------------------------------- */

/* Its disk with the most room decides, so that no chunk falls between two disks. */
static int64_t room_of(struct sim_host *h, bool before_line)
{
    int64_t most = 0, total = 0;
    each_disk(d, h)
    {
        struct fs_space space = sim_fs_space(d->fs);
        most = !d->away && space.available > most ? space.available : most;
        total += space.total;
    }
    return most - HOST_RESERVE_BYTES - (before_line ? total / 10 : 0);
}

static int64_t cost_on(struct sim_host *h, uint32_t content, bool may_pack)
{
    int64_t bytes = 0;
    for (struct blob *const *b = content_blobs(content) + 1; *b != NULL; b++) {
        bool packs = may_pack && chunks_packing(h->chunks) && (*b)->file_count > 1;
        bytes += (int64_t)chunk_room((*b)->files[0].size, packs ? (*b)->files[1].size : 0);
    }
    return bytes + bytes / 10 + MANIFEST_BYTES;
}

/* --- replicas ------------------------------------------------------------------------------- */

static bool is_lost(struct sim_host *h)
{
    struct world *w = h->w;
    bool cut_off = true;
    for (unsigned n = 1; n <= w->host_count; n++) {
        cut_off = cut_off && (n == h->n || w->hosts[n].gone || w->cut[h->n][n]);
    }
    return w->repair_after_ms <= SIM_DOWN_MS && (!host_runs(h) || cut_off || sim_disks_away(h));
}

/* Until the victim counts as lost, the cluster may wait for it. */
static bool lacks_replica(struct world *w, const json_t *image, unsigned wanted,
                          const struct sim_host *victim, char *why)
{
    uint32_t content = record_content(image);
    struct sim_host *taker = NULL;
    unsigned copies = 0, awaited = 0;
    bool whole[SIM_HOSTS_MAX + 1] = {0};
    for (struct sim_host *h = w->hosts + 1; h <= w->hosts + w->host_count; h++) {
        whole[h->n] = !h->gone && copies_lacking(h, content, true) == NULL;
        copies += h != victim && whole[h->n];
        awaited += h == victim && !is_lost(h) && record_placed(image, h->n);
    }
    for (struct sim_host *h = w->hosts + 1; h <= w->hosts + w->host_count; h++) {
        bool before_line = copies + awaited >= 2;
        if (h != victim && host_runs(h) && !h->witness && !whole[h->n] &&
            room_of(h, before_line) >= cost_on(h, content, json_int(image, "stored", 0) > 0)) {
            taker = h;
        }
    }
    if (copies == 0 || copies + awaited >= wanted || taker == NULL) {
        return false;
    }
    (void)snprintf(why, WHY, "image %s of %zu bytes has %u of %u, and host %u has room for %lld",
                   record_id(image), content_size(content), copies, wanted, taker->n,
                   (long long)room_of(taker, copies + awaited >= 2));
    return true;
}

static bool any_lacks_replica(struct world *w, const struct sim_host *victim, char *why)
{
    struct sim_host *ahead = host_ahead(w);
    json_auto_t *images = records_images(ahead);
    unsigned replicas = ahead != NULL ? cluster_replicas(ahead->meta, (unsigned)w->replicas) : 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        unsigned wanted = (unsigned)json_int(image, "replicas_wanted", replicas);
        if (record_has_data(image) && !copies_written_off(w, record_content(image)) &&
            lacks_replica(w, image, wanted, victim, why)) {
            return true;
        }
    }
    return false;
}

void check_replicas_return(struct world *w, const struct sim_host *victim)
{
    char why[WHY];
    for (uint64_t end_ms = world_ms(w) + REPAIR_MS; any_lacks_replica(w, victim, why);) {
        if (world_ms(w) >= end_ms) {
            world_fail(w, "an image stays short of replicas: %s", why);
        }
        world_for(w, LOOK_MS);
    }
}

/* --- a shortage ----------------------------------------------------------------------------- */

/* Other programs leave the host @room for images, all of it on one disk. */
static void leave_room(struct sim_host *h, int64_t room, bool before_line)
{
    struct sim_disk *one = sim_disk_any(h);
    int64_t total = 0;
    each_disk(d, h)
    {
        sim_fs_limit(d->fs,
                     (int64_t)sim_fs_used(d->fs) + HOST_RESERVE_BYTES + (d == one ? room : 0));
        total += sim_fs_space(d->fs).total;
    }
    room += before_line ? total / 9 : 0; /* the line moves with the size */
    sim_fs_limit(one->fs, (int64_t)sim_fs_used(one->fs) + HOST_RESERVE_BYTES + room);
    world_note(h->w, "host %u has room for %lld bytes", h->n, (long long)room_of(h, before_line));
}

/* The small hosts are nearly empty in per cent, and have hardly any room. The large ones are
 * fuller, and have enough. */
static void make_room_scarce(struct world *w, uint64_t most, bool before_line)
{
    for (struct sim_host *h = w->hosts + 1; h <= w->hosts + w->host_count; h++) {
        if (!h->gone) {
            leave_room(h, sim_disks_are_small(h) ? (int64_t)world_below(w, most) : AMPLE_BYTES,
                       before_line);
        }
    }
    world_for(w, REPORTED_MS);
}

static void check_upload_fits(struct world *w)
{
    uint32_t content = content_fresh(w, (unsigned)fault_between(w, 4, SIM_CHUNKS_MAX));
    enum sim_op op = world_below(w, 3) == 0 ? OP_upload : OP_pieces;
    int fitting = 0;
    make_room_scarce(w, content_size(content) / (world_below(w, 3) == 0 ? 1 : 2) + 1, false);
    for (struct sim_host *h = w->hosts + 1; h <= w->hosts + w->host_count; h++) {
        fitting += host_runs(h) && !h->witness && room_of(h, false) >= cost_on(h, content, true);
    }
    int status = clients_errand(w, op, content);
    if (status != 0 && fitting >= w->write_replicas) {
        world_fail(
            w, "an upload that fits is refused: %s of %zu bytes gets %s, and %d hosts have room",
            sim_op_names[op], content_size(content), err_name(status), fitting);
    }
}

static void put_setting(struct world *w, const char *name, json_int_t value)
{
    json_auto_t *done = operator_ask(host_any(w), "setting.put",
                                     json_pack("{s:s,s:I}", "name", name, "value", value));
    if (done == NULL) {
        world_fail(w, "%s cannot be set, although only room for images is short", name);
    }
}

static void want_replicas(struct world *w, const struct sim_image *image, int count)
{
    json_decref(operator_ask(host_any(w), "image.replicas",
                             json_pack("{s:s,s:i}", "id", image->id, "replicas", count)));
    world_for(w, LOOK_MS);
}

/* The image is left with one replica, because the second one may use all the room of a host. All
 * hosts but one have enough for it only if they compress it. */
static void check_second_replica(struct world *w, const struct sim_image *image)
{
    if (image->content == 0) {
        return;
    }
    want_replicas(w, image, 1);
    const struct sim_host *roomy = host_any(w);
    size_t size = content_size(image->content);
    for (struct sim_host *h = w->hosts + 1; h <= w->hosts + w->host_count; h++) {
        if (!h->gone) {
            leave_room(h, h == roomy ? AMPLE_BYTES : (int64_t)fault_between(w, size / 2, size - 1),
                       false);
        }
    }
    world_for(w, REPORTED_MS);
    want_replicas(w, image, 2);
    check_replicas_return(w, NULL);
}

/* Then each of the new images must get a replica again, and at last all images want one more. In
 * half of the runs, these replicas are stored plain. */
void check_shortage(struct world *w)
{
    for (unsigned i = 0; i < UPLOADS; i++) {
        check_upload_fits(w);
    }
    if (world_below(w, 2) == 0) {
        put_setting(w, PACKING_SETTING, 0);
    }
    for (unsigned i = w->image_count - UPLOADS; i < w->image_count; i++) {
        check_second_replica(w, &w->images[i]);
    }
    make_room_scarce(w, (uint64_t)4 * SIM_CHUNKS_MAX * w->chunk_bytes, true);
    put_setting(w, "replicas", w->replicas + 1);
    world_for(w, LOOK_MS);
    check_replicas_return(w, NULL);
}
