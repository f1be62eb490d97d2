/* Which images a check is about: those that the host in question has, or may have.
 *
 * A host with a failed disk records its replicas there as missing, and the planner strikes those
 * from the records in the end. So the records do not say what such a host has. It may have each
 * image that its index knows, and each one that no other host is recorded to have. The latter holds
 * for a host that is down, too, because its disk may have failed before. */
#include <stdlib.h>
#include <string.h>

#include "cluster/holdings.h"
#include "cluster/placement/guard_check.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

enum { SLICE = 4096 }; /* records in one step: a few milliseconds */

/* --- the records ---------------------------------------------------------------------------- */

/* Notes the host of copy @i as one that can confirm the image. A replica outside the placement is
 * surplus, and its host may drop it at any moment because the subject has one. So it does not count
 * when a running subject is to give up its data. */
static void add_holder(const struct guard_check *k, const struct plan_image *record, size_t i,
                       struct guard_image *image)
{
    const struct plan_copy *copy = &record->copies[i];
    int at = guard_host_index(k->hosts, k->host_count, copy->host);
    bool stays = i < record->placed || k->kind == GUARD_STOP || k->kind == GUARD_DISK || k->own < 0;
    if (at >= 0 && stays) {
        image->listed |= guard_bit((size_t)at);
        image->awaited = image->awaited || !copy->present;
        image->believed |= copy->present ? guard_bit((size_t)at) : 0;
    }
}

/* Fills in who has the image, and returns whether the check is about it. It is if the record names
 * a subject. If a subject has a failed disk or is away, it may be about other images too, as the
 * top of this file explains. */
static bool read_copies(const struct guard_check *k, const struct plan_image *record,
                        struct guard_image *image)
{
    bool listed = false, elsewhere = false;
    for (size_t i = 0; i < record->count; i++) {
        const struct plan_copy *copy = &record->copies[i];
        int subject = guard_subject(k, copy->host);
        if (subject < 0 || k->kind == GUARD_DISK) {
            add_holder(k, record, i, image);
        }
        if (subject >= 0 && (k->idle & guard_bit((size_t)subject)) == 0) {
            listed = true;
            image->present = image->present || copy->present;
            image->unseen = image->unseen || (k->blind & guard_bit((size_t)subject)) != 0;
        }
        elsewhere = elsewhere ||
                    (copy->present && guard_host_index(k->hosts, k->host_count, copy->host) >= 0);
    }
    if (listed) {
        return true;
    }
    image->unseen = k->blind != 0;
    image->if_indexed = elsewhere;
    return elsewhere ? image->unseen && k->kind != GUARD_STOP : image->unseen || k->away;
}

static bool add_image(void *arg, const struct meta_text *text)
{
    struct guard_check *k = arg;
    struct plan_record record;
    struct guard_image image = {.present = false};
    if (!plan_record_read(text, &record) || !read_copies(k, &record.image, &image)) {
        return true;
    }
    (void)str_copy(image.id, sizeof(image.id), record.id);
    (void)str_copy(image.manifest, sizeof(image.manifest), record.manifest);
    image.unasked = image.believed;
    guard_page_add(k, &image);
    return k->image_count < GUARD_PAGE;
}

void guard_page_add(struct guard_check *k, const struct guard_image *image)
{
    tsr_assert(k->image_count < GUARD_PAGE);
    const uint64_t *confirmed = map_get(&k->confirmed, image->manifest, strlen(image->manifest));
    struct guard_image *added = &k->images[k->image_count++];
    *added = *image;
    added->whole = confirmed != NULL ? *confirmed & image->unasked : 0;
    added->unasked &= ~added->whole;
}

/* --- the host's index ----------------------------------------------------------------------- */

struct lookup {
    struct guard_check *k;
    size_t count;
    struct guard_image *images[HOLDINGS_MAX];
};

/* The subject has said which of these images its index knows. Those that it does not know need no
 * check. Without a proper answer, it may have all of them. */
static void index_answered(struct cluster *c, void *arg, int status, json_t *result)
{
    struct lookup *l = arg;
    struct guard_check *k = l->k;
    const char *states = json_str_or(status == 0 ? result : NULL, "indexed", "");
    (void)c;
    for (size_t i = 0; i < l->count && strlen(states) == l->count; i++) {
        l->images[i]->spared = states[i] == HOLDING_ABSENT;
    }
    free(l);
    guard_check_answered(k);
}

/* Asks the subject whether its index knows the images that the records place elsewhere. One call
 * takes as many as fit, from *@at on, and advances *@at. */
static void ask_index(struct guard_check *k, size_t *at)
{
    struct lookup *l = tsr_need(calloc(1, sizeof(*l)));
    json_t *manifests = json_array();
    for (l->k = k; *at < k->image_count && l->count < HOLDINGS_MAX; ++*at) {
        struct guard_image *image = &k->images[*at];
        if (image->if_indexed) {
            l->images[l->count++] = image;
            if (json_array_append_new(manifests, json_string(image->manifest)) != 0) {
                tsr_out_of_memory();
            }
        }
    }
    if (l->count == 0) {
        json_decref(manifests);
        free(l);
        return;
    }
    k->open++;
    holdings_ask(k->c, k->subjects.ids[0], "replica.check",
                 json_pack("{s:s,s:b,s:o}", "manifest", l->images[0]->manifest, "quick", true,
                           "indexed", manifests),
                 GUARD_QUICK_MS, index_answered, l);
}

int guard_page_read(struct guard_check *k)
{
    k->image_count = k->settled = 0;
    int rv = meta_walk_step(&k->walk, k->c->o.meta, SLICE, add_image, k);
    k->last_page = k->walk.ended;
    for (size_t at = 0; rv == 0 && !k->away && at < k->image_count;) {
        ask_index(k, &at);
    }
    return rv;
}
