/* Finds out what both services have, and what to do. It keeps only a digest of each image in
 * Tessera, so a hundred thousand images need a few megabytes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/migrate/data.h"
#include "cli/migrate/migration.h"
#include "cli/migrate/report.h"
#include "cli/progress.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { MARK = 32, CHECKED_AT_ONCE = 100 };

struct survey {
    struct migration *m;
    struct site_link glance, tessera;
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
    uint8_t *mark = malloc(MARK);
    tsr_assert(mark != NULL);
    said_mark(image, NULL, mark);
    free(map_get(&s->there, id, strlen(id)));
    tsr_assert(map_put(&s->there, id, strlen(id), mark) == 0);
    return 0;
}

/* Asks the cluster whether it would accept the images that were listed last. */
static int ask(struct survey *s)
{
    json_t *answer = NULL, *why;
    size_t i;
    json_t *body = json_pack("{s:O}", "images", s->asked);
    int status = site_call(&s->tessera, "POST", "/v1/images/check", body, &answer, &s->err);
    json_decref(body);
    json_array_foreach(json_arr(answer, "refusals"), i, why)
    {
        struct item *item = &s->m->items[s->items[i < CHECKED_AT_ONCE ? i : 0]];
        if (json_is_string(why)) {
            item->why = strdup(json_string_value(why));
        }
    }
    s->m->strict = json_bool(answer, "raw_strict", false);
    s->m->allow_cut_off = json_bool(answer, "allow_cut_off", true); /* as older hosts do */
    s->m->replicas = json_int(answer, "replicas", 1);
    json_decref(answer);
    (void)json_array_clear(s->asked);
    if (status == 404) {
        return err_set(&s->err, TSR_EFORBIDDEN,
                       "the cluster does not know migrations: upgrade all its hosts first");
    }
    return status == 200 ? 0 : status < 0 ? status : TSR_EINVAL;
}

static int ask_about(struct survey *s, size_t item, const json_t *image)
{
    json_t *said = said_of(image, s->m->projects);
    (void)json_set_str(said, "id", s->m->items[item].id);
    (void)json_object_del(said, ""); /* it comes after the image was created */
    s->items[json_array_size(s->asked)] = item;
    (void)json_array_append_new(s->asked, json_pack("{s:o,s:I}", "image", said, "size",
                                                    (json_int_t)s->m->items[item].size));
    return json_array_size(s->asked) == CHECKED_AT_ONCE ? ask(s) : 0;
}

/* --- Glance --------------------------------------------------------------------------------- */

static enum step compare(struct survey *s, const json_t *image, const char *id)
{
    uint8_t mark[MARK];
    char path[128];
    json_t *there = NULL;
    const uint8_t *known = map_get(&s->there, id, strlen(id));
    said_mark(image, s->m->projects, mark);
    if (known != NULL && memcmp(known, mark, MARK) == 0) {
        return STEP_SAME;
    }
    if (known != NULL) {
        (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
        int status = site_call(&s->tessera, "GET", path, NULL, &there, NULL);
        if (status != 200) {
            json_decref(there);
            there = NULL;
        }
    }
    enum step step = said_step(image, there, s->m->projects);
    json_decref(there);
    return step;
}

static struct item *item_new(struct migration *m)
{
    if (m->count == m->room) {
        m->room = m->room * 2 + 64;
        struct item *items = realloc(m->items, m->room * sizeof(*items));
        tsr_assert(items != NULL);
        m->items = items;
    }
    struct item *i = &m->items[m->count++];
    memset(i, 0, sizeof(*i));
    return i;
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
    tsr_assert(map_put(&m->here, id, strlen(id), m) == 0);
    struct item *i = item_new(m);
    (void)str_copy(i->id, sizeof(i->id), id);
    i->name = strdup(json_str_or(image, "name", ""));
    tsr_assert(i->name != NULL);
    (void)str_copy(i->owner, sizeof(i->owner), json_str_or(image, "owner", ""));
    i->size = said_has_data(image) ? json_int(image, "size", 0) : 0;
    i->shared = strcmp(json_str_or(image, "visibility", ""), "shared") == 0;
    i->step = compare(s, image, id);
    if (said_refuse(i->step, &why) != 0) {
        i->why = strdup(why.msg);
    }
    i->listed = migration_to_copy(i) ? json_text(image, NULL) : NULL;
    return i->step == STEP_NEW ? ask_about(s, m->count - 1, image) : 0;
}

/* Finds images whose data Tessera would refuse. */
static int judge(struct worker *w, struct item *i, struct err *err)
{
    json_t *image =
        migration_to_copy(i) && i->listed != NULL ? json_parse(i->listed, strlen(i->listed)) : NULL;
    int rv =
        image != NULL ? data_judge(&w->glance, image, w->m->strict, w->m->allow_cut_off, err) : 0;
    json_decref(image);
    return rv;
}

/* --- gone ----------------------------------------------------------------------------------- */

/* A list misses an image that is hidden or shown again while it is read, and a policy may filter
 * it. So only the answer about the image itself shows that it was deleted. */
static int ask_for_unlisted(struct survey *s, json_t *unlisted)
{
    const char *id = json_str_or(unlisted, "id", "");
    json_t *image = NULL;
    struct err why = {0};
    int rv = 0;
    if (migration_read(&s->glance, id, &image, &why) != 0) {
        struct item *i = item_new(s->m);
        (void)str_copy(i->id, sizeof(i->id), id);
        (void)err_wrap(&why, TSR_EINVAL, "it is not listed, but may still exist");
        i->step = STEP_BUSY;
        i->name = strdup(json_str_or(unlisted, "name", ""));
        i->why = strdup(why.msg);
        tsr_assert(i->name != NULL && i->why != NULL);
    } else if (image != NULL) {
        rv = note_here(s, image);
    } else {
        (void)json_array_append(s->m->deleted, unlisted);
    }
    json_decref(image);
    return rv;
}

static int find_deleted(struct survey *s)
{
    struct migration *m = s->m;
    char marker[64] = "";
    char *from = cli_encode(m->glance.origin);
    int status, rv = 0;
    do {
        char path[1024];
        json_t *page = NULL, *image;
        size_t i;
        (void)snprintf(path, sizeof(path), "/v1/origins?from=%.700s&marker=%s", from, marker);
        status = site_call(&s->tessera, "GET", path, NULL, &page, &s->err);
        json_array_foreach(status == 200 ? json_arr(page, "images") : NULL, i, image)
        {
            const char *id = json_str_or(image, "id", "");
            if (rv == 0 && map_get(&m->here, id, strlen(id)) == NULL) {
                rv = ask_for_unlisted(s, image);
            }
        }
        (void)str_copy(marker, sizeof(marker), json_str_or(page, "next", ""));
        json_decref(page);
    } while (rv == 0 && status == 200 && marker[0] != '\0');
    free(from);
    return status == 200 ? rv : status < 0 ? status : TSR_EFORBIDDEN;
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

int migration_survey(struct migration *m, struct err *err)
{
    struct survey s = {.m = m,
                       .glance = site_link_new(&m->glance.site),
                       .tessera = site_link_new(&m->tessera),
                       .asked = json_array()};
    map_init(&s.there);
    int rv = site_each_image(&s.tessera, note_there, &s, &s.err);
    m->listed_ms = progress_now();
    rv = rv == 0 ? site_each_image(&s.glance, note_here, &s, &s.err) : rv;
    rv = rv == 0 ? ask(&s) : rv;
    rv = rv == 0 ? find_deleted(&s) : rv;
    rv = rv == 0 && json_array_size(s.asked) > 0 ? ask(&s) : rv;
    if (rv == 0) {
        report_begin(m);
        migration_each(m, judge, false);
    } else if (err != NULL) {
        *err = s.err;
    }
    free_marks(&s.there);
    json_decref(s.asked);
    site_link_free(&s.glance);
    site_link_free(&s.tessera);
    return rv;
}
