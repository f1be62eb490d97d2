/* Finds out what both services have, and what to do. It keeps the text of each image in Glance,
 * and only a digest of each in Tessera. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/migration.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/sys/clock.h"

enum { MARK = 32, CHECKED_AT_ONCE = 100 };

struct survey {
    struct migration *m;
    struct worker w;
    struct map there; /* the digests, by id */
    json_t *asked;    /* the images that Tessera is asked about next, and their items */
    size_t items[CHECKED_AT_ONCE];
    struct err err;
};

/* --- Tessera -------------------------------------------------------------------------------- */

static int note_there(void *arg, const json_t *image)
{
    struct survey *s = arg;
    const char *id = json_str_or(image, "id", "");
    uint8_t *mark = tsr_need(malloc(MARK));
    step_mark(image, NULL, mark);
    free(map_get(&s->there, id, strlen(id)));
    tsr_assert(map_put(&s->there, id, strlen(id), mark) == 0);
    return 0;
}

/* Asks the cluster whether it would accept the images that were listed last. */
static int ask(struct survey *s)
{
    json_auto_t *answer = NULL;
    json_t *why;
    size_t i;
    json_auto_t *body = json_pack("{s:O}", "images", s->asked);
    int status = site_call(&s->w.target, "POST", "/v1/images/check", body, &answer, &s->err);
    json_array_foreach(json_arr(answer, "refusals"), i, why)
    {
        struct item *item = &s->m->items[s->items[i < CHECKED_AT_ONCE ? i : 0]];
        if (json_is_string(why)) {
            item->why = strdup(json_string_value(why));
        }
    }
    s->m->rules = (struct rules){.raw_strict = json_bool(answer, "raw_strict", false),
                                 .keeps_odd = json_bool(answer, "keeps_odd", false),
                                 .nova_strict = json_bool(answer, "nova_strict", false),
                                 .allow_cut_off = json_bool(answer, "allow_cut_off", true),
                                 .size_cap = json_int(answer, "image_size_cap", INT64_MAX),
                                 .members = json_int(answer, "image_member_quota", -1)};
    s->m->replicas = json_int(answer, "replicas", 1);
    (void)json_array_clear(s->asked);
    if (status == 404) {
        return err_set(&s->err, TSR_EFORBIDDEN,
                       "the cluster does not support migrations: upgrade all its hosts first");
    }
    return status == 200 ? 0 : status < 0 ? status : TSR_EINVAL;
}

static int ask_about(struct survey *s, size_t item, const json_t *image)
{
    const struct item *i = &s->m->items[item];
    json_t *metadata = metadata_of(image, s->m->projects);
    (void)json_set_str(metadata, "id", i->id);
    (void)json_object_del(metadata, ""); /* it comes after the image was created */
    s->items[json_array_size(s->asked)] = item;
    (void)json_array_append_new(s->asked,
                                json_pack("{s:o,s:I}", "image", metadata, "size",
                                          (json_int_t)(migration_to_copy(i) ? i->size : 0)));
    return json_array_size(s->asked) == CHECKED_AT_ONCE ? ask(s) : 0;
}

/* --- Glance --------------------------------------------------------------------------------- */

static enum step compare(struct survey *s, const json_t *image, const char *id)
{
    uint8_t mark[MARK];
    char path[128];
    json_auto_t *there = NULL;
    const uint8_t *known = map_get(&s->there, id, strlen(id));
    step_mark(image, s->m->projects, mark);
    if (known != NULL && memcmp(known, mark, MARK) == 0) {
        return STEP_SAME;
    }
    if (known != NULL) {
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
        int status = site_call(&s->w.target, "GET", path, NULL, &there, NULL);
        if (status != 200) {
            json_decref(there);
            there = NULL;
        }
    }
    return step_decide(image, there, s->m->projects);
}

static bool is_in_ceph(const json_t *image)
{
    bool found = str_starts(json_str_or(image, "direct_url", ""), "rbd://");
    json_t *location;
    size_t i;
    json_array_foreach(json_arr(image, "locations"), i, location)
    {
        found = found || str_starts(json_str_or(location, "url", ""), "rbd://");
    }
    return found;
}

/* Glance often shows locations only on its internal endpoint, but its stores on all. */
static bool has_ceph_store(struct site_link *source)
{
    json_auto_t *answer = NULL;
    json_t *store;
    size_t i;
    bool found = false;
    (void)site_call(source, "GET", "/v2/info/stores/detail", NULL, &answer, NULL);
    json_array_foreach(json_arr(answer, "stores"), i, store)
    {
        found = found || strcmp(json_str_or(store, "type", ""), "rbd") == 0;
    }
    return found;
}

static int note_here(void *arg, const json_t *image)
{
    struct survey *s = arg;
    struct migration *m = s->m;
    const char *id = json_str_or(image, "id", "");
    struct err why = {0};
    if (map_get(&m->here, id, strlen(id)) != NULL) {
        return 0; /* it was hidden while we read the lists */
    }
    tsr_assert(map_put(&m->here, id, strlen(id), (void *)(uintptr_t)(m->count + 1)) == 0);
    struct item *i = migration_add(m, id, json_str_or(image, "name", ""));
    (void)str_copy(i->owner, sizeof(i->owner), json_str_or(image, "owner", ""));
    i->size = metadata_has_data(image) ? json_int(image, "size", 0) : 0;
    i->shared = strcmp(json_str_or(image, "visibility", ""), "shared") == 0;
    i->confined = migration_is_confined(image);
    i->is_private = !i->confined && strcmp(json_str_or(image, "visibility", ""), "private") == 0;
    i->step = compare(s, image, id);
    if (step_refuse(i->step, &why) != 0) {
        i->why = strdup(why.msg);
    }
    late_note(&m->late, image, i->step);
    m->ceph = m->ceph || is_in_ceph(image);
    bool missing = i->step == STEP_NEW || i->step == STEP_DATA;
    i->listed = i->step == STEP_SAME || (missing && metadata_has_data(image))
                    ? json_text(image, NULL)
                    : NULL;
    return missing || i->step == STEP_CHANGED ? ask_about(s, m->count - 1, image) : 0;
}

/* --- gone ----------------------------------------------------------------------------------- */

static int list_after(struct site_link *source, const char *id)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images?limit=1&marker=%.64s", id);
    return site_call(source, "GET", path, NULL, NULL, NULL);
}

/* Glance keeps the records of deleted images, and lets administrators begin a list at one. That
 * proves that it had the image, provided that it refuses an id that it never had. */
static bool once_had(struct site_link *source, const char *id)
{
    return list_after(source, id) == 200 &&
           list_after(source, "ffffffff-ffff-ffff-ffff-ffffffffffff") == 400;
}

/* Names an image that Glance does not list, and that must stay in Tessera all the same. */
static void note_kept(struct migration *m, const json_t *image, const char *why)
{
    struct item *i = migration_add(m, json_str_or(image, "id", ""), json_str_or(image, "name", ""));
    i->step = STEP_BUSY;
    i->why = tsr_need(strdup(why));
}

static int note_deleted(struct survey *s, const json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    json_auto_t *entry = json_pack("{s:s,s:s?}", "id", id, "name", json_str(image, "name"));
    struct err why = {0};
    int rv = migration_check_unchanged(&s->w, id, &why);
    if (rv == TSR_ECONFLICT) {
        json_set_str(entry, "why", why.msg);
        json_array_append(s->m->outlived, entry);
        return 0;
    }
    if (rv != 0) {
        s->err = why;
        return rv;
    }
    json_array_append(s->m->deleted, entry);
    return 0;
}

/* A list misses an image that is hidden or shown again while it is read, and a policy may filter
 * it. So only the answer about the image itself shows that it was deleted. */
static int ask_for_unlisted(struct survey *s, const json_t *unlisted, enum origin_match match)
{
    const char *id = json_str_or(unlisted, "id", "");
    json_auto_t *image = NULL;
    struct err why = {0};
    int rv = 0;
    if (migration_read_original(&s->w, id, &image, &why) != 0) {
        (void)err_wrap(&why, TSR_EINVAL, "it is not listed, but may still exist");
        note_kept(s->m, unlisted, why.msg);
    } else if (image != NULL) {
        rv = note_here(s, image);
    } else if (match == ORIGIN_SAME && list_after(&s->w.source, id) != 200) {
        note_kept(s->m, unlisted,
                  "Glance shows neither the image nor a record of its deletion, so it stays in "
                  "Tessera. Is Glance's database new, restored or purged?");
    } else if (match == ORIGIN_SAME || once_had(&s->w.source, id)) {
        rv = note_deleted(s, unlisted);
    } else {
        s->m->unproven++;
    }
    return rv;
}

static int note_origin(void *arg, const json_t *image)
{
    struct survey *s = arg;
    const struct remote *g = &s->m->source;
    const char *id = json_str_or(image, "id", ""), *from = json_str_or(image, "from", "");
    enum origin_match match = origin_match(from, g->origin, g->entry);
    size_t number = (uintptr_t)map_get(&s->m->here, id, strlen(id));
    if (match == ORIGIN_OTHER) {
        s->m->other_url += number != 0;
        return 0;
    }
    if (number == 0) {
        return ask_for_unlisted(s, image, match);
    }
    bool knows_more = match == ORIGIN_UNSURE || origin_is_in(g->origin, g->entry);
    s->m->items[number - 1].old_origin = knows_more && strcmp(from, g->origin) != 0;
    return 0;
}

static void free_marks(struct map *marks)
{
    const void *key;
    size_t at = 0, size;
    void *mark;
    while (map_next(marks, &at, &key, &size, &mark) != 0) {
        free(mark);
    }
    map_free(marks);
}

static int list_both(struct survey *s)
{
    int rv = site_each_image(&s->w.target, note_there, s, &s->err);
    s->m->listed_ms = clock_now_ms();
    if (rv != 0) {
        return rv;
    }
    rv = migration_each_original(&s->w, note_here, s, &s->err);
    if (rv != 0) {
        return rv;
    }
    rv = ask(s);
    if (rv != 0) {
        return rv;
    }
    rv = migration_each_origin(s->m, note_origin, s, &s->err);
    if (rv != 0) {
        return rv;
    }
    return json_array_size(s->asked) > 0 ? ask(s) : 0;
}

int migration_survey(struct migration *m, struct err *err)
{
    struct survey s = {.m = m, .w = migration_worker(m), .asked = json_array()};
    map_init(&s.there);
    int rv = list_both(&s);
    if (rv == 0) {
        if (m->on_listed != NULL) {
            m->on_listed(m);
        }
        m->ceph = m->ceph || (m->plan && has_ceph_store(&s.w.source));
        migration_each(m, migration_judge, false);
    }
    if (atomic_load(&m->stopped)) {
        rv = err_set(&s.err, TSR_EUNAVAILABLE, "%s", m->stopped_by.msg);
    }
    if (rv != 0 && err != NULL) {
        *err = s.err;
    }
    free_marks(&s.there);
    json_decref(s.asked);
    migration_worker_free(&s.w);
    return rv;
}
