/* What must hold at the end of a run, when the cluster has come to rest. */
#include <stdio.h>
#include <string.h>

#include "copies.h"
#include "descriptors.h"
#include "fault.h"

enum {
    COLLECT_MS = 320000,
    NUDGE_MS = 10000,
    COLLECT_LOOK_MS = 2000,
    DOWNLOAD_MS = 20000,
    PURGE_MS = 60000
};

/* --- the end: nothing left over ------------------------------------------------------------- */

struct wanted {
    json_t *names; /* object used as a set: chunk and manifest names */
    const char *dir;
    char found[112];
};

static int look_at_file(void *arg, const char *name, bool is_dir)
{
    struct wanted *wanted = arg;
    if (!is_dir && json_object_get(wanted->names, name) == NULL) {
        (void)snprintf(wanted->found, sizeof(wanted->found), "%.20s/%.70s", wanted->dir, name);
    }
    return 0;
}

struct walk {
    struct fs *fs;
    const char *dir;
    struct wanted *wanted;
};

static int look_at_dir(void *arg, const char *name, bool is_dir)
{
    struct walk *walk = arg;
    char path[64];
    if (!is_dir) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "%s/%.8s", walk->dir, name);
    return fs_list(walk->fs, path, look_at_file, walk->wanted);
}

/* A file on @h that no image placed there needs; "" if there is none. */
static void leftover(struct sim_host *h, json_t *images, struct wanted *wanted)
{
    json_t *image;
    size_t i;
    *wanted = (struct wanted){.names = json_object()};
    json_array_foreach(images, i, image)
    {
        uint32_t content = record_has_data(image) ? record_content(image) : 0;
        if (content == 0 || !(record_placed(image, h->n) || copies_written_off(h->w, content))) {
            continue;
        }
        for (struct blob *const *b = content_blobs(content); *b != NULL; b++) {
            each_file(f, *b)
            {
                json_object_set_new(wanted->names, strrchr(f->path, '/') + 1, json_true());
            }
        }
    }
    static const char *const dirs[] = {"blobs/chunks", "blobs/manifests"};
    each_disk(disk, h)
    {
        for (size_t d = 0; d < array_len(dirs); d++) {
            char path[SIM_DISK_PATH];
            wanted->dir = dirs[d];
            struct walk walk = {disk->fs, sim_disk_path(disk, dirs[d], path), wanted};
            (void)fs_list(disk->fs, walk.dir, look_at_dir, &walk);
        }
    }
    json_decref(wanted->names);
}

static bool collected(struct world *w)
{
    struct sim_host *leader = host_leader(w);
    json_t *images = leader != NULL ? records_images(leader) : NULL;
    bool all = images != NULL;
    for (unsigned n = 1; all && n <= w->host_count; n++) {
        struct wanted wanted;
        if (w->hosts[n].gone) {
            continue;
        }
        leftover(&w->hosts[n], images, &wanted);
        all = wanted.found[0] == '\0';
    }
    json_decref(images);
    return all;
}

static void nudged(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg;
    (void)status;
    (void)result;
    (void)err;
}

/* Some change: the replicators look at the images after one, or every ten minutes. */
static void nudge(struct world *w)
{
    json_t *body = json_pack("{s:s}", "name", "nudge");
    image_create(host_any(w)->image, sim_caller(), body, NULL, nudged, NULL);
    json_decref(body);
}

/* What a returning disk brings, or a lost manifest leaves, may be an orphan. It must then be
 * listed, and go when it is removed.
 */
static void remove_expected_orphans(struct world *w)
{
    json_t *images = records_images(host_ahead(w));
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        struct wanted wanted;
        if (h->gone) {
            continue;
        }
        leftover(h, images, &wanted);
        if (wanted.found[0] != '\0' && world_excuse(w, EXCUSE_kept_orphans, h->may_keep_orphans)) {
            (void)fault_orphans(h);
        }
    }
    json_decref(images);
}

static void check_collected(struct world *w)
{
    for (unsigned i = 0; i < COLLECT_MS / NUDGE_MS; i++) {
        if (world_wait(w, collected, COLLECT_LOOK_MS, NUDGE_MS)) {
            return;
        }
        nudge(w);
        if (i == COLLECT_MS / NUDGE_MS / 2) {
            remove_expected_orphans(w);
        }
    }
    json_t *images = records_images(host_leader(w));
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct wanted wanted;
        if (w->hosts[n].gone) {
            continue;
        }
        leftover(&w->hosts[n], images, &wanted);
        if (wanted.found[0] != '\0') {
            world_fail(w, "host %u still keeps %s, which nothing needs", n, wanted.found);
        }
    }
    json_decref(images);
}

/* --- the end: after crashes alone there are no orphans, and the trash empties --- */

struct census {
    struct cluster_call call;
    json_t *result;
    bool done;
};

static void counted(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct census *census = call->arg;
    (void)err;
    census->result = status == 0 ? json_incref(result) : NULL;
    census->done = true;
}

static void check_no_orphans(struct sim_host *h)
{
    struct census census = {.call = {.loop = h->worker,
                                     .method = "orphans.list",
                                     .args = json_pack("{s:i}", "host", (int)h->n),
                                     .cb = counted,
                                     .arg = &census}};
    cluster_call(h->cluster, &census.call);
    while (!census.done) {
        world_step(h->w);
    }
    const json_t *found = census.result;
    if (json_int(found, "count", -1) != 0 || json_int(found, "pieces", -1) != 0 ||
        json_int(found, "chunks", -1) != 0) {
        world_fail(h->w, "crashes have left orphans on host %u: %s", h->n,
                   found != NULL ? json_dumps(found, JSON_COMPACT) : "they cannot be listed");
    }
    json_decref(census.result);
}

/* A disk with something in its trash. NULL: there is none. */
static const struct sim_disk *find_trash(struct world *w)
{
    char path[SIM_DISK_PATH];
    for (unsigned n = 1; n <= w->host_count; n++) {
        each_disk(d, &w->hosts[n])
        {
            if (sim_fs_count(d->fs, sim_disk_path(d, "blobs/trash", path), NULL, 0) > 0) {
                return d;
            }
        }
    }
    return NULL;
}

static bool trash_is_empty(struct world *w)
{
    return find_trash(w) == NULL;
}

static void check_nothing_left(struct world *w)
{
    check_collected(w);
    if (w->trash_keep_ms < PURGE_MS && !world_wait(w, trash_is_empty, COLLECT_LOOK_MS, PURGE_MS)) {
        world_fail(w, "the trash of %s on host %u does not empty", find_trash(w)->root,
                   find_trash(w)->h->n);
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        check_no_orphans(&w->hosts[n]);
    }
}

/* --- the end: every host gives the same bytes ----------------------------------------------- */

struct fetch {
    struct world *w;
    struct sim_host *h;
    char id[UUID_TEXT + 1];
    uint32_t content;
    struct image_download *download;
    size_t at;
    bool done;
};

static void fetch_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct fetch *f = arg;
    if (status != 0) {
        world_fail(f->w, "image %s cannot be read on host %u after healing: %s", f->id, f->h->n,
                   err_name(status));
    }
    if (piece->size == 0) {
        if (f->at != content_size(f->content)) {
            world_fail(f->w, "image %s on host %u has %zu bytes", f->id, f->h->n, f->at);
        }
        image_download_close(f->download);
        f->done = true;
        return;
    }
    const void *data = descriptors_read(f->w, piece);
    if (data == NULL || f->at + piece->size > content_size(f->content) ||
        memcmp(data, content_data(f->content) + f->at, piece->size) != 0) {
        world_fail(f->w, "image %s on host %u has wrong bytes at %zu", f->id, f->h->n, f->at);
    }
    f->at += piece->size;
    image_download_next(f->download, fetch_piece, f);
}

static void fetch_open(void *arg, int status, const struct image_download_info *info,
                       const struct err *err)
{
    struct fetch *f = arg;
    (void)info;
    if (status != 0) {
        world_fail(f->w, "image %s cannot be read on host %u after healing: %s (%s)", f->id,
                   f->h->n, err->msg, err_name(status));
    }
    image_download_next(f->download, fetch_piece, f);
}

static void fetch_one(struct world *w, struct sim_host *h, const json_t *image)
{
    struct fetch f = {.w = w, .h = h, .content = content_of_md5(json_str(image, "checksum"))};
    (void)snprintf(f.id, sizeof(f.id), "%s", json_str_or(image, "id", ""));
    int rv = image_download_open(h->image, sim_caller(), image, NULL, false, fetch_open, &f,
                                 &f.download);
    if (rv != 0) {
        world_fail(w, "image %s cannot be opened on host %u: %s", f.id, h->n, err_name(rv));
    }
    uint64_t end = world_ms(w) + DOWNLOAD_MS;
    while (!f.done) {
        world_step(w);
        if (world_ms(w) > end) {
            world_fail(w, "image %s on host %u: the download does not end", f.id, h->n);
        }
    }
}

static void check_bytes(struct world *w)
{
    json_t *images = records_images(host_leader(w)), *image;
    size_t i;
    json_array_foreach(images, i, image)
    {
        bool readable = strcmp(json_str_or(image, "status", ""), "active") == 0 &&
                        !copies_written_off(w, record_content(image));
        for (unsigned n = 1; readable && n <= w->host_count; n++) {
            if (!w->hosts[n].gone) {
                fetch_one(w, &w->hosts[n], image);
            }
        }
    }
    json_decref(images);
}

static bool digests_equal(struct world *w)
{
    struct fsm_point first = {0}, p;
    if (!check_formed(w)) {
        return false;
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (w->hosts[n].gone) {
            continue;
        }
        if (meta_point(w->hosts[n].meta, &p) != 0 || (first.index != 0 && p.index != first.index)) {
            return false;
        }
        if (first.index != 0 && memcmp(p.digest, first.digest, sizeof(p.digest)) != 0) {
            world_fail(w, "host %u differs at index %llu", n, (unsigned long long)p.index);
        }
        first = p;
    }
    return true;
}

static bool held(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct cluster_health health;
        if (!host_runs(&w->hosts[n])) {
            continue;
        }
        cluster_health(w->hosts[n].cluster, &health);
        if (health.endpoint) {
            return true;
        }
    }
    return false;
}

static bool addressed(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (address_here(&w->hosts[n])) {
            return true;
        }
    }
    return false;
}

/* No store met a record that it could not read. */
static void check_damage(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (!h->gone && meta_damaged(h->meta) != 0) {
            world_fail(w, "host %u met damaged records", n);
        }
    }
}

void check_end(struct world *w)
{
    if (!world_wait(w, digests_equal, 50, 20000)) {
        world_fail(w, "the hosts' stores do not meet at one index");
    }
    if (!world_wait(w, held, 50, 20000)) {
        world_fail(w, "nobody holds the admin endpoint 20 s after healing");
    }
    if (address_in_use(w) && !world_wait(w, addressed, 50, 20000)) {
        world_fail(w, "nobody has the virtual IP 20 s after healing");
    }
    if (w->kind == RUN_CRASHES) {
        check_nothing_left(w);
    } else if (choice_draw(w->seed, "collection", w->pair ? 16 : 4) == 0) {
        /* This takes as long as reservations last. */
        check_collected(w);
    }
    check_bytes(w);
    check_damage(w);
}
