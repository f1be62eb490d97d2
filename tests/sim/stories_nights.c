/* A story about snapshots that share blocks. Something strikes in the middle of each comparison.
 *
 * The files of such an image are not known before its upload, so the other checks leave these
 * images out (records.c). The story has its own: every acknowledged night that was not deleted
 * gives exactly its bytes, through any host. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../unit/image/nights.h"
#include "disks.h"
#include "story.h"
#include "tessera/base/digest.h"
#include "tessera/base/str.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_map.h"

enum { NIGHTS = 14, CLUSTERS = 48, WAIT_MS = 120 * 1000, CALM_MS = 8000, LOOK_MS = 50 };
enum strike { NOTHING, DELETE_BASE, DAMAGE_BASE, MOVE_BASE, POWER_OF_ONE, POWER_OF_ALL, STRIKES };

/* It is never freed, because a host that loses its power never calls back. */
struct night {
    struct sim_host *via;
    unsigned life;
    char id[UUID_TEXT + 1];
    struct buf file;
    size_t at;
    struct image_upload *upload;
    struct image_download *download;
    bool answered, paused, kept, deleted;
    int status;
};

static struct night nights[NIGHTS];

static bool lives(const struct night *n)
{
    return n->via->up && n->via->life == n->life;
}

/* Returns the status of the call that was begun, or TSR_EEOF if its host has gone. */
static int outcome(struct night *n)
{
    struct world *w = n->via->w;
    uint64_t end_ms = world_ms(w) + WAIT_MS;
    while (!n->answered && lives(n) && world_ms(w) < end_ms) {
        world_step(w);
    }
    story_expect(w, n->answered || !lives(n));
    int status = n->answered ? n->status : TSR_EEOF;
    n->answered = false;
    return status;
}

static void use_host(struct night *n, struct sim_host *h)
{
    n->via = h;
    n->life = h->life;
    n->answered = n->paused = false;
    n->at = 0;
}

static void answered(void *arg, int status, json_t *result, const struct err *err)
{
    struct night *n = arg;
    (void)err;
    n->answered = true;
    n->status = status;
    if (n->id[0] == '\0') {
        (void)str_copy(n->id, sizeof(n->id), json_str_or(result, "id", ""));
    }
}

/* --- writing -------------------------------------------------------------------------------- */

static void drained(void *arg)
{
    ((struct night *)arg)->paused = false;
}

static void failed(void *arg, int status, const struct err *err)
{
    answered(arg, status, NULL, err);
}

static void send_until(struct night *n, size_t end)
{
    struct world *w = n->via->w;
    uint64_t end_ms = world_ms(w) + WAIT_MS;
    while (n->at < end && !n->answered && lives(n)) {
        size_t size = 1 + (size_t)world_below(w, 9000), from = n->at;
        story_expect(w, world_ms(w) < end_ms);
        if (!n->paused) {
            n->at = size < end - from ? from + size : end;
            n->paused = !image_upload_write(n->upload, n->file.data + from, n->at - from);
        }
        world_step(w);
    }
}

static void begin_upload(struct night *n, struct sim_host *h)
{
    json_auto_t *body = json_pack("{s:s,s:s,s:s,s:s}", "name", RECORDS_NIGHT, "disk_format", "raw",
                                  "container_format", "bare", IMAGE_FORM_SERVER, "server");
    const struct image_upload_options options = {.caller = sim_caller(),
                                                 .id = n->id,
                                                 .content_length = -1,
                                                 .size_header = -1,
                                                 .on_ready = answered,
                                                 .on_drain = drained,
                                                 .on_fail = failed,
                                                 .arg = n};
    use_host(n, h);
    image_create(h->image, sim_caller(), body, NULL, answered, n);
    story_expect(h->w, outcome(n) == 0);
    image_upload_start(h->image, &options, &n->upload);
    story_expect(h->w, outcome(n) == 0);
}

static void delete_night(struct night *n, struct sim_host *h)
{
    use_host(n, h);
    image_delete(h->image, sim_caller(), n->id, answered, n);
    story_expect(h->w, outcome(n) == 0);
    n->kept = false;
    n->deleted = true;
}

/* --- reading -------------------------------------------------------------------------------- */

/* A new reference. */
static json_t *record_of(struct sim_host *h, const struct night *n)
{
    meta_view_auto_t *view = NULL;
    json_t *record = NULL;
    story_expect(h->w, meta_view_open(h->meta, &view) == 0);
    story_expect(h->w, meta_image_get(view, n->id, &record) == 0);
    return record;
}

static void got_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct night *n = arg;
    if (status != 0 || piece->size == 0) {
        answered(n, status, NULL, NULL);
        return;
    }
    if (piece->file || piece->size > n->file.size - n->at ||
        memcmp(piece->data, n->file.data + n->at, piece->size) != 0) {
        world_fail(n->via->w, "night %d has wrong bytes at %zu", (int)(n - nights), n->at);
    }
    n->at += piece->size;
    image_download_next(n->download, got_piece, n);
}

static void opened(void *arg, int status, const struct image_download_info *info,
                   const struct err *err)
{
    struct night *n = arg;
    (void)info;
    if (status != 0) {
        answered(n, status, NULL, err);
    } else {
        image_download_next(n->download, got_piece, n);
    }
}

/* Returns whether it is mapped. */
static bool check_night(struct night *n, struct sim_host *h)
{
    json_auto_t *record = record_of(h, n);
    use_host(n, h);
    story_expect(h->w, image_download_open(h->image, sim_caller(), record, NULL, false, opened, n,
                                           &n->download) == 0);
    story_expect(h->w, outcome(n) == 0 && n->at == n->file.size);
    image_download_close(n->download);
    return image_form_is_mapped(record);
}

/* --- strikes -------------------------------------------------------------------------------- */

static struct sim_host *holder_of(struct world *w, const struct night *n)
{
    json_auto_t *record = record_of(host_leader(w), n);
    const json_t *placement = json_arr(record, "placement");
    size_t at = (size_t)world_below(w, json_array_size(placement));
    return &w->hosts[json_integer_value(json_array_get(placement, at))];
}

/* The host loses every other chunk of the first night, most of which the later ones use. */
static void damage(struct sim_host *h)
{
    const struct buf *first = &nights[0].file;
    for (size_t at = 0; at + SIM_CHUNK_BYTES <= first->size; at += 2 * SIM_CHUNK_BYTES) {
        uint8_t id[32];
        char hex[65], name[SIM_DISK_PATH], path[SIM_DISK_PATH];
        digest_of(DIGEST_SHA256, first->data + at, SIM_CHUNK_BYTES, id);
        hex_encode(id, sizeof(id), hex);
        for (unsigned packed = 0; packed < 2; packed++) {
            (void)snprintf(name, sizeof(name), "blobs/chunks/%.2s/%s%s", hex, hex,
                           packed ? ".zst" : "");
            for (struct sim_disk *d = sim_disk_from(h, h->disks); d != NULL;
                 d = sim_disk_from(h, d + 1)) {
                (void)fs_unlink(d->fs, sim_disk_path(d, name, path));
            }
        }
    }
}

static void drain(struct sim_host *h, bool on)
{
    story_order(host_leader(h->w), "host.drain",
                json_pack("{s:s,s:b}", "host", h->name, "drain", on));
}

static void cut_power(struct world *w, struct sim_host *only)
{
    for (unsigned start = 0; start < 2; start++) {
        for (struct sim_host *h = &w->hosts[1]; h <= &w->hosts[w->host_count]; h++) {
            if ((only == NULL || h == only) && start) {
                host_start(h);
            } else if (only == NULL || h == only) {
                host_crash(h, SIM_FS_RANDOM);
            }
        }
    }
}

static void strike(struct world *w, enum strike kind, struct night *base, struct sim_host *holder)
{
    static struct sim_host *damaged;
    world_note(w, "strike %d at host %u", kind, holder->n);
    if (kind == DELETE_BASE) {
        delete_night(base, host_leader(w));
    } else if (kind == DAMAGE_BASE) {
        damaged = damaged != NULL ? damaged : holder;
        damage(damaged);
    } else if (kind == MOVE_BASE) {
        drain(holder, true);
    } else if (kind != NOTHING) {
        cut_power(w, kind == POWER_OF_ONE ? holder : NULL);
    }
    if (kind == DELETE_BASE || kind == MOVE_BASE) {
        world_for(w, world_below(w, CALM_MS)); /* its data may be gone when the rest arrives */
    }
}

/* --- the story ------------------------------------------------------------------------------ */

static void settle(struct world *w)
{
    story_expect(w, world_wait(w, check_settled, LOOK_MS, WAIT_MS));
}

static struct sim_host *any_host(struct world *w)
{
    return &w->hosts[1 + world_below(w, w->host_count)];
}

/* A power cut may also come during the seal or the activation, or just after the answer. */
static void send_night(struct world *w, struct night *n, struct night *base, enum strike kind)
{
    struct sim_host *holder = base != NULL ? holder_of(w, base) : NULL;
    bool cuts = kind >= POWER_OF_ONE, late = cuts && world_below(w, 2) == 0;
    begin_upload(n, any_host(w));
    send_until(n, (size_t)world_below(w, n->file.size));
    if (base != NULL && !late) {
        strike(w, kind, base, holder);
    }
    send_until(n, n->file.size);
    if (!n->answered && lives(n)) {
        image_upload_finish(n->upload, answered, n);
    }
    if (base != NULL && late) {
        world_for(w, world_below(w, 100));
        strike(w, kind, base, holder);
    }
    n->kept = outcome(n) == 0;
    story_expect(w, n->kept || cuts); /* trouble with the base alone fails no upload */
    world_for(w, CALM_MS);
    if (base != NULL && kind == MOVE_BASE) {
        drain(holder, false);
    }
    settle(w);
}

void story_nights(struct world *w)
{
    struct guest guest = guest_new(world_below(w, UINT32_MAX), CLUSTERS);
    unsigned mapped = 0, first_strike = (unsigned)world_below(w, STRIKES);
    settle(w);
    story_order(host_leader(w), "setting.put",
                json_pack("{s:s,s:i}", "name", SHARING_SETTING, "value", 1));
    world_for(w, CALM_MS);
    for (struct night *n = nights, *base = NULL; n < nights + NIGHTS; n++) {
        guest_work(&guest, 30);
        *n = (struct night){.file = guest_snapshot(&guest, SNAPSHOT_RAW)};
        send_night(w, n, base, (enum strike)((first_strike + (unsigned)(n - nights)) % STRIKES));
        base = NULL;
        for (struct night *old = nights; old <= n; old++) {
            mapped += old->kept && check_night(old, any_host(w)) && old == n;
            base = old->kept ? old : base;
        }
    }
    story_expect(w, mapped >= NIGHTS / 3);
    for (struct night *n = nights; n < nights + NIGHTS; n++) {
        if (!n->deleted) {
            delete_night(n, host_leader(w));
        }
    }
    settle(w);
    free(guest.disk);
}
