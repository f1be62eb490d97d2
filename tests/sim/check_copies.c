/* Invariants of image data. The records only say which images exist; the disks say where their data
 * is (copies.c). */
#include <stdlib.h>
#include <string.h>

#include "copies.h"

/* --- the last good copy --------------------------------------------------------------------- */

/* All images, from a host that knows of every deletion that was decided. After a power cut there
 * may be no such host for a while; the result is then NULL. It always is in runs with blind
 * spots, which only owed.c judges. */
static json_t *current_images(struct world *w)
{
    struct sim_host *ahead = host_ahead(w);
    bool current = ahead != NULL && !ahead->failing && w->kind != RUN_BLIND_SPOTS &&
                   consensus_applied(ahead->consensus) >= check_log_committed(w);
    return current ? records_images(ahead) : NULL;
}

/* Whether the image needs @b, no good copy is left, and the faults do not explain that. */
static bool is_lost(struct world *w, const json_t *image, struct blob *b)
{
    uint32_t content = record_has_data(image) ? record_content(image) : 0;
    if (content_find(content, b) < 0 || copies_anywhere(w, b, 0)) {
        return false;
    }
    if (!b->written_off && copies_spoiled_after_reading(w, content, b)) {
        copies_write_off(w, b, EXCUSE_late_damage);
    }
    return !copies_written_off(w, content);
}

void check_deletions(struct world *w)
{
    json_t *images = list_empty(&w->deletions) ? NULL : current_images(w), *image;
    size_t i;
    while (images != NULL && !list_empty(&w->deletions)) {
        struct deletion *d = container_of(list_pop(&w->deletions), struct deletion, node);
        json_array_foreach(images, i, image)
        {
            if (is_lost(w, image, d->blob)) {
                world_fail(w, "host %u deleted the last good copy of %s, which image %s needs",
                           d->host, d->blob->path, record_id(image));
            }
        }
        free(d);
    }
    json_decref(images);
}

void check_durable(struct world *w)
{
    json_t *images = current_images(w), *image;
    size_t i;
    json_array_foreach(images, i, image)
    {
        uint32_t content = record_has_data(image) ? record_content(image) : 0;
        for (struct blob *const *b = content_blobs(content); *b != NULL; b++) {
            if (is_lost(w, image, *b)) {
                world_fail(w, "no disk has a good copy of %s, which image %s needs", (*b)->path,
                           record_id(image));
            }
        }
    }
    json_decref(images);
}

/* --- acknowledgements ----------------------------------------------------------------------- */

/* Whether the host has a good copy, or may have had one at some time since @began_ms. */
static bool copy_counts(struct sim_host *h, const struct blob *b, uint64_t began_ms)
{
    const struct copy *copy = &b->copies[h->n];
    return copy_is_good(h, b) || h->spoiled_ms >= began_ms || copy->damaged_ms >= began_ms;
}

static const struct blob *first_bad(struct sim_host *h, uint32_t content, uint64_t began_ms)
{
    struct blob *const *b = content_blobs(content);
    while (*b != NULL && copy_counts(h, *b, began_ms)) {
        b++;
    }
    return *b;
}

/* The host that answered may be behind, and after a rollback the longest log may be that of a lost
 * history. NULL: the image or its data was deleted meanwhile. */
static json_t *acknowledged(struct sim_host *h, const char *id)
{
    struct sim_host *leader = h->w->rolled_back ? host_leader(h->w) : NULL;
    json_t *image = records_image(leader != NULL ? leader : host_ahead(h->w), id);
    if (image != NULL && !record_has_data(image)) {
        json_decref(image);
        return NULL;
    }
    return image;
}

/* Returns how many hosts have a good copy, or have dropped it as surplus before the answer left.
 * All hosts that the record names must still have one. */
static unsigned count_replicas(struct world *w, const json_t *image, uint64_t began_ms,
                               bool imported)
{
    const struct blob *manifest = content_blobs(record_content(image))[0];
    unsigned good = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        const struct blob *bad = first_bad(&w->hosts[n], record_content(image), began_ms);
        /* A rollback brings back the record of a staged replica, and an import takes that over. */
        uint64_t dropped_ms = manifest->copies[n].deleted_ms;
        bool outdated = imported && w->rolled_back && dropped_ms >= w->undone_from_ms &&
                        dropped_ms <= w->undone_to_ms;
        if (bad != NULL && record_present(image, n) && !w->hosts[n].gone &&
            !world_excuse(w, EXCUSE_old_record, outdated)) {
            world_fail(w,
                       "a %s file counts as a copy: image %s was acknowledged on host %u with %s",
                       copy_exists(&w->hosts[n], bad) ? "damaged" : "missing", record_id(image), n,
                       bad->path);
        }
        good += bad == NULL || dropped_ms >= began_ms;
    }
    return good;
}

/* Whether it has just started, is still recorded as down, and may take longer to answer than
 * host_probe.c waits for such a host. */
static bool returns_slowly(const struct sim_host *h, uint64_t began_ms)
{
    enum { BRIEF_US = 100000, JUST_MS = 1500 };
    return h->started_ms + JUST_MS > began_ms && h->out_ms >= began_ms &&
           2 * h->w->delay_max_us > BRIEF_US;
}

/* @from NULL: by every host. */
static bool was_reached(const struct sim_host *from, const struct sim_host *to, uint64_t since_ms)
{
    bool all = true;
    for (const struct sim_host *h = to->w->hosts + 1; h <= to->w->hosts + to->w->host_count; h++) {
        all = all && ((from != NULL && h != from) || reach_since(h, to, since_ms));
    }
    return all;
}

/* @writer: the host that has sent the data to the others, or NULL if that is not known. */
static void check_stored(struct sim_host *h, const struct sim_host *writer, const char *id,
                         uint64_t began_ms)
{
    struct world *w = h->w;
    json_t *image = acknowledged(h, id);
    if (image == NULL) {
        return;
    }
    unsigned good = count_replicas(w, image, began_ms, false), reached = 0, prompt = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (!w->hosts[n].witness && was_reached(writer, &w->hosts[n], began_ms)) {
            reached++;
            prompt += &w->hosts[n] == writer || !returns_slowly(&w->hosts[n], began_ms);
        }
    }
    if (good < (unsigned)w->write_replicas && good < reached && w->kind != RUN_BLIND_SPOTS &&
        !world_excuse(w, EXCUSE_slow_return, good >= prompt)) {
        world_fail(w,
                   "too few copies: image %s was acknowledged with %u, and %u hosts could store it",
                   id, good, reached);
    }
    json_decref(image);
}

void check_upload(struct sim_host *h, const char *id, uint64_t began_ms)
{
    check_stored(h, h, id, began_ms);
}

void check_pieces(struct sim_host *h, const char *id, uint64_t began_ms)
{
    check_stored(h, NULL, id, began_ms);
}

static bool names_bad_replica(struct world *w, const json_t *image)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        for (struct blob *const *b = content_blobs(record_content(image)); *b != NULL; b++) {
            if (record_present(image, n) && !w->hosts[n].gone && !copy_is_good(&w->hosts[n], *b)) {
                return true;
            }
        }
    }
    return false;
}

/* An import copies nothing, so any damage since the data was staged is excused. */
void check_import(struct sim_host *h, const char *id, uint64_t staged_ms)
{
    tsr_assert(staged_ms > 0);
    json_t *image = acknowledged(h, id);
    if (image != NULL) {
        (void)count_replicas(h->w, image, staged_ms, true);
        (void)world_excuse(h->w, EXCUSE_staged_damage, names_bad_replica(h->w, image));
    }
    json_decref(image);
}

/* --- the operator's guards ------------------------------------------------------------------ */

/* Whether the image needs a good copy that only @h has. For a host that merely stops, the others do
 * not read their replicas, so any file of theirs counts. */
static bool is_sole(struct sim_host *h, const json_t *image, bool for_good)
{
    struct world *w = h->w;
    uint32_t content = image != NULL && record_has_data(image) ? record_content(image) : 0;
    if (content == 0 || copies_written_off(w, content)) {
        return false;
    }
    for (struct blob *const *b = content_blobs(content); *b != NULL; b++) {
        bool elsewhere = false;
        for (unsigned n = 1; n <= w->host_count && !elsewhere; n++) {
            struct sim_host *other = &w->hosts[n];
            elsewhere = other != h && (for_good ? copy_is_good(other, *b) : copy_exists(other, *b));
        }
        if (!elsewhere && copy_is_good(h, *b) && copy_exists(h, content_blobs(content)[0])) {
            return true;
        }
    }
    return false;
}

json_t *check_sole_images(struct sim_host *h, bool for_good)
{
    json_t *images = current_images(h->w), *image, *sole = json_array();
    size_t i;
    json_array_foreach(images, i, image)
    {
        if (is_sole(h, image, for_good)) {
            json_array_append_new(sole, json_string(record_id(image)));
        }
    }
    json_decref(images);
    return sole;
}

/* The answer was found at some moment since the question, so the image must depend on the host at
 * both ends. */
void check_dispensable(struct sim_host *h, json_t *sole, bool for_good, const char *what)
{
    json_t *id;
    size_t i;
    json_array_foreach(sole, i, id)
    {
        json_t *image = records_image(host_ahead(h->w), json_string_value(id));
        if (is_sole(h, image, for_good)) {
            world_fail(h->w, "%s gives away the only real copy: host %u has data of image %s", what,
                       h->n, record_id(image));
        }
        json_decref(image);
    }
    json_decref(sole);
}
