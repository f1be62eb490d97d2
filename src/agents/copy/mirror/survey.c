/* Lists both clusters, to find the images that need a look. A list only saves work: follow.c asks
 * about each image again before it changes anything. */
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/pairs.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

/* An id that one of the lists has named. */
struct known {
    uint8_t digest[32]; /* of the image here */
    char *name;         /* NULL: it needs no look if the source does not list it */
    enum here here;
    bool current;                             /* its mark is */
    bool rescued, promoted_there, copy_there; /* as in struct outcome */
    bool done;                                /* it has an item, or needs none */
};

struct survey {
    struct mirror *mi;
    struct map known;
    struct pairs_source pairs;
    json_t *failed_over; /* the other clusters whose images the source has promoted, as keys */
    struct err *err;
};

static struct known *known_of(struct survey *s, const json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    struct known *k = map_get(&s->known, id, strlen(id));
    if (k == NULL) {
        k = tsr_need(calloc(1, sizeof(*k)));
        tsr_assert(map_put(&s->known, id, strlen(id), k) == 0);
    }
    return k;
}

/* On the way back, the source may have deleted any image of this cluster. */
static int note_local(void *arg, const json_t *image)
{
    struct survey *s = arg;
    struct known *k = known_of(s, image);
    k->here = HERE_OWN;
    if (s->mi->adopt && k->name == NULL) {
        k->name = tsr_need(strdup(json_str_or(image, "name", "")));
    }
    step_mark(image, NULL, k->digest);
    return 0;
}

static void note_mark(void *arg, const json_t *mark)
{
    struct survey *s = arg;
    struct mirror *mi = s->mi;
    struct known *k = known_of(s, mark);
    k->here = mirror_here(mi, mark);
    k->current = mirror_mark_is_current(mi, mark);
    if (strcmp(json_str_or(mark, "cluster", ""), mi->source.cluster) == 0) {
        json_set_bool(s->pairs.mirrored, json_str_or(mark, "id", ""), k->here == HERE_COPY);
    }
    if (k->here == HERE_COPY || strcmp(json_str_or(mark, "from", ""), mi->from) == 0) {
        free(k->name);
        k->name = tsr_need(strdup(json_str_or(mark, "name", "")));
    }
    if (k->here == HERE_COPY && mirror_source_restored(mi, mark)) {
        mi->new_generation = true;
    }
}

/* Two clusters may mirror each other. The source's copies of our images must not come back. */
static void note_their_mark(void *arg, const json_t *mark)
{
    struct survey *s = arg;
    struct known *k = known_of(s, mark);
    k->promoted_there = json_bool(mark, "promoted", false);
    k->copy_there = !k->promoted_there;
    if (strcmp(json_str_or(mark, "cluster", ""), s->mi->own.cluster) == 0) {
        k->rescued = k->promoted_there;
        k->done = !k->rescued;
        s->mi->followed += k->done && k->here == HERE_PROMOTED;
        s->pairs.returning = s->pairs.returning || k->rescued;
        json_set_bool(s->pairs.mirrored, json_str_or(mark, "id", ""), k->here == HERE_COPY);
    } else if (k->promoted_there) {
        json_set_bool(s->failed_over, json_str_or(mark, "cluster", ""), true);
    }
}

/* No tags select all images. */
static bool has_any_tag(const json_t *image, const json_t *wanted)
{
    const json_t *tags = json_arr(image, "tags");
    for (size_t i = 0; i < json_array_size(tags); i++) {
        for (size_t n = 0; n < json_array_size(wanted); n++) {
            if (json_equal(json_array_get(tags, i), json_array_get(wanted, n))) {
                return true;
            }
        }
    }
    return json_array_size(wanted) == 0;
}

bool mirror_selects(const struct mirror *mi, const json_t *image)
{
    return has_any_tag(image, mi->tags);
}

void mirror_skip(struct mirror *mi, size_t n)
{
    mi->outcomes[n].action = ACTION_IGNORE;
    mi->m.items[n].step = STEP_SAME;
    mi->m.items[n].shared = false;
}

static struct item *add_item(struct mirror *mi, const char *id, const char *name,
                             struct outcome outcome)
{
    size_t room = mi->m.room;
    struct item *i = migration_add(&mi->m, id, name);
    if (mi->m.room != room) {
        mi->outcomes = tsr_need(realloc(mi->outcomes, mi->m.room * sizeof(*mi->outcomes)));
    }
    outcome.adoptable = mi->adopt;
    mi->outcomes[mi->m.count - 1] = outcome;
    i->step = STEP_CHANGED;
    return i;
}

static int note_source(void *arg, const json_t *image)
{
    struct survey *s = arg;
    struct mirror *mi = s->mi;
    const char *id = json_str_or(image, "id", "");
    uint8_t digest[32];
    if (!uuid_valid(id)) {
        return err_set(s->err, TSR_EPROTO, "the source lists an image without a valid id");
    }
    struct known *k = known_of(s, image);
    bool selected = mirror_selects(mi, image);
    if (k->done || (!selected && k->name == NULL)) {
        return 0;
    }
    k->done = true;
    step_mark(image, mi->m.projects, digest);
    bool same = k->current && memcmp(digest, k->digest, sizeof(digest)) == 0;
    bool is_new = k->here == HERE_NOTHING && metadata_has_data(image);
    const json_t *remembered = mirror_remembered(mi->own_history, mi->source.cluster);
    struct outcome outcome = {.action = is_new ? ACTION_CREATE
                                        : same ? ACTION_ALIGN
                                               : ACTION_IGNORE,
                              .untagged = !selected,
                              .rescued = k->rescued,
                              .promoted_there = k->promoted_there,
                              .copy_there = k->copy_there,
                              .here = k->here,
                              .unselected_before =
                                  !has_any_tag(image, json_arr(remembered, "tags"))};
    if (time_parse(json_str_or(image, "created_at", ""), &outcome.created_us) != 0) {
        return err_set(s->err, TSR_EPROTO, "the source lists an image without a valid time");
    }
    struct item *i = add_item(mi, id, json_str_or(image, "name", ""), outcome);
    i->step = is_new ? STEP_NEW : same ? STEP_SAME : STEP_CHANGED;
    i->shared = strcmp(json_str_or(image, "visibility", ""), "shared") == 0;
    i->confined = migration_is_confined(image);
    i->size = metadata_has_data(image) ? json_int(image, "size", 0) : 0;
    (void)str_copy(i->owner, sizeof(i->owner), json_str_or(image, "owner", ""));
    return 0;
}

/* Adds the images that the source has not listed, and frees the map. */
static void add_unlisted(struct survey *s)
{
    const void *key;
    size_t at = 0, size;
    void *value;
    while (map_next(&s->known, &at, &key, &size, &value) != 0) {
        struct known *k = value;
        char id[ITEM_ID] = "";
        if (!k->done && k->name != NULL && size < sizeof(id)) {
            memcpy(id, key, size);
            (void)add_item(s->mi, id, k->name, (struct outcome){.action = ACTION_IGNORE});
        }
        free(k->name);
        free(k);
    }
    map_free(&s->known);
}

/* The pairs that the source has with this cluster hold in both directions. */
static int pair_projects(struct survey *s, struct site_link *source)
{
    json_auto_t *all = json_array();
    int rv = pairs_read_at(source, "/v1/mirror?marker=~&pairs_after=", all, s->err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *reverse = pairs_of_source(all, s->mi->own.cluster);
    json_auto_t *inherited = json_array();
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *pair = json_array_get(all, i);
        if (json_bool(s->failed_over, json_str_or(pair, "source", ""), false)) {
            json_array_append(inherited, pair);
        }
    }
    struct pairs_source known = s->pairs;
    known.inherited = inherited;
    known.reverse = reverse;
    rv = pairs_prepare(&s->mi->m, &known, s->err);
    s->mi->paired = rv == 0;
    return rv;
}

static int list_both(struct survey *s, struct worker *w)
{
    struct history after;
    int rv;
    if ((rv = site_each_image(&w->target, note_local, s, s->err)) != 0 ||
        (rv = mirror_each_mark(&w->target, note_mark, s, s->err)) != 0 ||
        (rv = mirror_each_mark(&w->source, note_their_mark, s, s->err)) != 0 ||
        (rv = pair_projects(s, &w->source)) != 0 ||
        (rv = migration_each_original(w, note_source, s, s->err)) != 0 ||
        (rv = mirror_history(&w->source, &after, NULL, s->err)) != 0) {
        return rv;
    }
    if (strcmp(after.cluster, s->mi->source.cluster) != 0 ||
        strcmp(after.generation, s->mi->source.generation) != 0) {
        return err_set(s->err, TSR_EUNAVAILABLE,
                       "the source was restored or replaced while its images were listed");
    }
    return 0;
}

int mirror_survey(struct mirror *mi, struct err *err)
{
    json_auto_t *mirrored = json_object(), *failed_over = json_object();
    struct survey s = {.mi = mi,
                       .err = err,
                       .failed_over = failed_over,
                       .pairs = {.cluster = mi->source.cluster, .mirrored = mirrored}};
    s.pairs.returning =
        json_bool(mirror_remembered(mi->m.history, mi->own.cluster), "failed_over", false);
    map_init(&s.known);
    struct worker w = migration_worker(&mi->m);
    int rv = list_both(&s, &w);
    add_unlisted(&s);
    if (rv == 0 && mi->adopt) {
        rv = mirror_plan_way_back(mi, &w, failed_over, err);
    }
    migration_worker_free(&w);
    return rv == 0 ? pairs_add_owners(&mi->m, err) : rv;
}
