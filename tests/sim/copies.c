/* Follows every chunk and manifest on every disk. A copy is good if it has exactly the bytes that
 * the client sent. The hosts' records and indexes play no part in that.
 *
 * This file also knows why a loss may be nobody's fault. Before a host drops a surplus replica, it
 * has others read theirs. If these are destroyed after that reading, the drop was right all the
 * same. So the hosts' questions to each other are noted, and so are the reads that follow. */
#include "copies.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "owed.h"
#include "replica/wire.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"

/* One host has asked another to read its replica. Each bit is a place in content_blobs. */
struct reading {
    struct list node;
    uint32_t content;
    unsigned asker, holder;
    unsigned read;    /* were read from disk since then, and were good */
    unsigned spoiled; /* of those, the ones that were destroyed later */
};

/* --- looking -------------------------------------------------------------------------------- */

bool copy_is_at(const struct sim_disk *d, const char *path, const struct blob *b)
{
    const struct blob_file *f = &b->files[strstr(path, ".zst") != NULL];
    return f->data != NULL && sim_fs_holds(d->fs, path, f->data, f->size, false);
}

const struct blob_file *copy_file(const struct sim_disk *d, const struct blob *b)
{
    char path[SIM_DISK_PATH];
    bool packed = b->file_count > 1 &&
                  sim_fs_has(d->fs, sim_disk_path(d, b->files[1].path, path)) &&
                  !copy_is_at(d, sim_disk_path(d, b->path, path), b);
    return &b->files[packed];
}

bool copy_exists(struct sim_host *h, const struct blob *b)
{
    char path[SIM_DISK_PATH];
    each_disk(d, h)
    {
        if (!h->gone && sim_fs_has(d->fs, sim_disk_path(d, copy_file(d, b)->path, path))) {
            return true;
        }
    }
    return false;
}

static bool disk_holds(const struct sim_disk *d, const struct blob *b, bool durably)
{
    char path[SIM_DISK_PATH];
    if ((d->h->gone && !d->shelved) || d->gone) {
        return false;
    }
    each_file(f, b)
    {
        if (sim_fs_holds(d->fs, sim_disk_path(d, f->path, path), f->data, f->size, durably)) {
            return true;
        }
    }
    return false;
}

/* A disk other than @but that has a good copy. */
static struct sim_disk *find_good(struct sim_host *h, const struct blob *b,
                                  const struct sim_disk *but, bool durably)
{
    each_disk(d, h)
    {
        if (d != but && disk_holds(d, b, durably)) {
            return d;
        }
    }
    return NULL;
}

struct sim_disk *copy_disk(struct sim_host *h, const struct blob *b)
{
    return find_good(h, b, NULL, false);
}

bool copy_is_good(struct sim_host *h, const struct blob *b)
{
    return copy_disk(h, b) != NULL;
}

bool copies_anywhere(struct world *w, const struct blob *b, unsigned but)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (n != but && copy_is_good(&w->hosts[n], b)) {
            return true;
        }
    }
    return false;
}

const struct blob *copies_lacking(struct sim_host *h, uint32_t content, bool good)
{
    struct blob *const *b = content_blobs(content);
    while (*b != NULL && (good ? copy_is_good(h, *b) : copy_exists(h, *b))) {
        b++;
    }
    return *b;
}

bool copies_spoiled_after_reading(struct world *w, uint32_t content, const struct blob *b)
{
    list_each(node, &w->readings)
    {
        const struct reading *r = container_of(node, struct reading, node);
        if (r->content == content && (r->spoiled >> content_find(content, b) & 1) != 0 &&
            !copy_exists(&w->hosts[r->asker], content_blobs(content)[0])) {
            return true;
        }
    }
    return false;
}

void copies_write_off(struct world *w, struct blob *b, enum sim_excuse excuse)
{
    world_note(w, "%s is lost, and the faults explain it", b->path);
    (void)world_excuse(w, excuse, true);
    w->written_off = b->written_off = true;
}

bool copies_written_off(struct world *w, uint32_t content)
{
    for (struct blob *const *b = content_blobs(content); w->written_off && *b != NULL; b++) {
        if ((*b)->written_off) {
            return true;
        }
    }
    return false;
}

/* --- what faults may do --------------------------------------------------------------------- */

static bool is_durable(struct sim_host *h, const struct blob *b)
{
    return find_good(h, b, NULL, true) != NULL;
}

/* The hosts that have sealed the image's data, as bits. Staged data may have no placement. */
static unsigned holders(struct world *w, const json_t *image, unsigned but, bool staying)
{
    const struct blob *manifest = content_blobs(record_content(image))[0];
    bool anywhere = !staying || json_array_size(json_arr(image, "placement")) == 0;
    unsigned hosts = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (n != but && (anywhere || record_placed(image, n)) &&
            is_durable(&w->hosts[n], manifest)) {
            hosts |= 1u << n;
        }
    }
    return hosts;
}

static bool survives_on(struct world *w, unsigned hosts, const struct blob *b)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        if ((hosts >> n & 1) != 0 && is_durable(&w->hosts[n], b)) {
            return true;
        }
    }
    return false;
}

/* The content of the image's upload, or 0. It may still succeed when its client has given up. */
static uint32_t arriving(struct world *w, const json_t *image)
{
    for (unsigned i = 0; json_obj(image, "session") != NULL && i < w->image_count; i++) {
        if (strcmp(w->images[i].id, record_id(image)) == 0) {
            return w->images[i].saving;
        }
    }
    return 0;
}

/* An upload that has sealed its only copy becomes active once the other host counts as down. */
static bool has_only_seal(struct world *w, unsigned host, const json_t *image)
{
    const struct blob *manifest = content_blobs(arriving(w, image))[0];
    return manifest != NULL && is_durable(&w->hosts[host], manifest) &&
           !survives_on(w, ~(1u << host), manifest);
}

bool copies_survive(struct world *w, unsigned but, bool staying)
{
    json_t *images = records_images(host_ahead(w)), *image;
    size_t i;
    bool all = images != NULL && !w->retiring;
    json_array_foreach(images, i, image)
    {
        if (!all || !record_has_data(image)) {
            all = all && !has_only_seal(w, but, image);
            continue;
        }
        unsigned hosts = holders(w, image, but, staying);
        for (struct blob *const *b = content_blobs(record_content(image)); all && *b != NULL; b++) {
            all = survives_on(w, hosts, *b);
        }
    }
    json_decref(images);
    return all;
}

static bool is_arriving(struct world *w, const json_t *image, const struct blob *b)
{
    return content_find(arriving(w, image), b) >= 0;
}

bool copies_may_damage(struct sim_host *h, const struct blob *b)
{
    struct world *w = h->w;
    if (w->retiring || host_leader(w) == NULL || !copy_is_good(h, b) || clients_sending(w, b)) {
        return false;
    }
    json_t *images = records_images(host_ahead(w)), *image;
    size_t i;
    bool may = images != NULL;
    json_array_foreach(images, i, image)
    {
        may = may && !(b->of_night && record_is_compared(image));
        if (!record_has_data(image)) {
            may = may && !is_arriving(w, image, b);
        } else if (may && content_find(record_content(image), b) >= 0) {
            may = survives_on(w, holders(w, image, h->n, false), b);
        }
    }
    json_decref(images);
    return may;
}

/* --- what faults did ------------------------------------------------------------------------ */

/* The bit of @b in a reading by @h, or 0. */
static unsigned bit_in(const struct reading *r, const struct sim_host *h, const struct blob *b)
{
    int at = r->holder == h->n ? content_find(r->content, b) : -1;
    return at < 0 ? 0 : 1u << at;
}

void copies_damaged(struct sim_host *h, struct blob *b, bool below)
{
    struct world *w = h->w;
    struct copy *copy = &b->copies[h->n];
    copy->damaged_ms = world_ms(w);
    if (below && !w->verify_always && copy->verified_life == h->life) {
        h->blind_life = h->life;
    }
    w->unscrubbed = true;
    list_each(node, &w->readings)
    {
        struct reading *r = container_of(node, struct reading, node);
        r->spoiled |= r->read & bit_in(r, h, b);
    }
}

void copies_spoiled(struct sim_host *h)
{
    h->spoiled_ms = world_ms(h->w);
    list_each(node, &h->w->readings)
    {
        struct reading *r = container_of(node, struct reading, node);
        r->spoiled |= r->holder == h->n ? r->read : 0;
    }
}

void copies_offered(uint32_t content)
{
    for (struct blob *const *b = content_blobs(content); *b != NULL; b++) {
        (*b)->offers++;
    }
}

/* Nobody knows yet which snapshot will be the base. */
void copies_compared(uint32_t content)
{
    for (struct blob *const *b = content_blobs(content); *b != NULL; b++) {
        (*b)->of_night = true;
    }
}

/* --- what hosts do -------------------------------------------------------------------------- */

static void was_read(struct sim_host *h, struct blob *b)
{
    b->copies[h->n].verified_life = h->life;
    list_each(node, &h->w->readings)
    {
        struct reading *r = container_of(node, struct reading, node);
        r->read |= bit_in(r, h, b);
    }
}

/* Readings that allowed a host to drop an earlier replica say nothing about a new one. */
static void was_written(struct sim_host *h, struct blob *b)
{
    b->copies[h->n].verified_life = h->life;
    list_each(node, &h->w->readings)
    {
        struct reading *r = container_of(node, struct reading, node);
        if (r->asker == h->n && content_blobs(r->content)[0] == b) {
            r->content = 0;
        }
    }
}

static void will_delete(struct sim_host *h, struct blob *b)
{
    b->copies[h->n].deleted_ms = world_ms(h->w);
    if (h->w->kind != RUN_BLIND_SPOTS && !copies_anywhere(h->w, b, h->n)) {
        struct deletion *d = malloc(sizeof(*d));
        tsr_assert(d != NULL);
        *d = (struct deletion){.blob = b, .host = h->n};
        list_push(&h->w->deletions, &d->node);
    }
}

/* A manifest that is written around a lost write may be the file that it hits. */
static void note_fragile_manifest(struct sim_disk *d, const char *path)
{
    struct sim_host *h = d->h;
    if (h->fragile && h->fragile_fs == d->fs && sim_fs_bad_write_made(d->fs) &&
        strstr(path, "/manifests/") != NULL) {
        h->may_keep_orphans = true;
    }
}

static void on_disk_event(void *arg, enum sim_fs_event event, const char *path)
{
    static const char *const names[] = {
        [SIM_FS_WAS_READ] = "reads",      [SIM_FS_WILL_UNLINK] = "unlinks",
        [SIM_FS_WILL_CHANGE] = "changes", [SIM_FS_WILL_REPLACE] = "will make",
        [SIM_FS_WILL_MOVE] = "moves",     [SIM_FS_WAS_MOVED] = "has made"};
    struct sim_disk *d = arg;
    struct sim_host *h = d->h;
    if (h->w->sharing && event == SIM_FS_WAS_MOVED && blob_at(strstr(path, "blobs")) == NULL) {
        size_t size;
        const void *file = sim_fs_peek(d->fs, path, &size);
        blob_learn(path, file, size);
    }
    struct blob *b = blob_at(strstr(path, "blobs"));
    if (h->w->traced_file != NULL && strstr(path, h->w->traced_file) != NULL) {
        log_info("sim", "host %u %s %s", h->n, names[event], path);
    }
    owed_disk_event(d, event, path);
    if (event == SIM_FS_WAS_MOVED) {
        note_fragile_manifest(d, path);
    }
    if (b == NULL || !disk_holds(d, b, false) || !copy_is_at(d, path, b)) {
        return;
    }
    if (event != SIM_FS_WAS_READ && find_good(h, b, d, false) != NULL) {
        /* The host neither gains nor loses a copy. */
        if (event == SIM_FS_WAS_MOVED) {
            b->copies[h->n].verified_life = h->life;
        }
        return;
    }
    switch (event) {
    case SIM_FS_WAS_READ:
        was_read(h, b);
        break;
    case SIM_FS_WAS_MOVED:
        was_written(h, b);
        break;
    case SIM_FS_WILL_UNLINK:
    case SIM_FS_WILL_MOVE: /* to the trash or the quarantine */
        will_delete(h, b);
        break;
    case SIM_FS_WILL_REPLACE:
    case SIM_FS_WILL_CHANGE:
        break;
    }
}

void copies_watch_disk(struct sim_disk *d)
{
    sim_fs_watch(d->fs, on_disk_event, d);
}

static void note_reading(struct sim_host *h, uint32_t content, unsigned asker)
{
    list_each(node, &h->w->readings)
    {
        const struct reading *r = container_of(node, struct reading, node);
        if (r->content == content && r->asker == asker && r->holder == h->n) {
            return;
        }
    }
    struct reading *r = malloc(sizeof(*r));
    tsr_assert(r != NULL);
    *r = (struct reading){.content = content, .asker = asker, .holder = h->n};
    list_push(&h->w->readings, &r->node);
}

static void on_check(void *arg, struct peer_request *req)
{
    struct sim_host *h = arg;
    char hex[65];
    tsr_assert(req->head.size >= WIRE_CHECK);
    hex_encode(req->head.data, sizeof(struct chunk_id), hex);
    uint32_t content = content_of_manifest(hex);
    if (content != 0) { /* otherwise it is a night's, which stories_nights.c checks */
        note_reading(h, content, (unsigned)req->from_host);
    }
    h->process->served.handlers[PEER_CHECK].fn(h->process->served.handlers[PEER_CHECK].arg, req);
}

void copies_watch_checks(struct sim_host *h)
{
    struct peer_service *service = &h->process->host.service;
    h->process->served = *service;
    service->handlers[PEER_CHECK].fn = on_check;
    service->handlers[PEER_CHECK].arg = h;
}
