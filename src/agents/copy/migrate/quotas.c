/* Finds images that would exceed the quota of their project, before anything is copied. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/migration.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/connection.h"
#include "tessera/client/format.h"

enum { PROJECT_SHOWN = 100 };
#define MIB (INT64_C(1) << 20)

/* What a project may still store. */
struct room {
    char name[PROJECT_SHOWN];
    int64_t images, bytes; /* INT64_MAX: no limit */
    const char *limit;     /* the limit that @bytes follows from */
};

/* --- reading -------------------------------------------------------------------------------- */

static void lower(struct room *r, const json_t *quota, const char *limit, int64_t unit)
{
    int64_t most = json_int(json_obj(quota, "limits"), limit, -1);
    int64_t used = json_int(json_obj(quota, "usage"), "size_bytes", 0);
    if (most < 0 || most > INT64_MAX / unit) {
        return;
    }
    if (most * unit - used < r->bytes) {
        r->bytes = most * unit - used;
        r->limit = limit;
    }
}

/* Asks for what is below @folder under the id of a project. Returns as site_call. */
static int ask(struct site_link *link, const char *folder, const char *project, json_t **out,
               struct err *err)
{
    char path[700];
    char_auto_t *encoded = connection_encode(project);
    (void)snprintf(path, sizeof(path), "%s/%.600s", folder, encoded);
    return site_call(link, "GET", path, NULL, out, err);
}

/* A project that Tessera does not know has the limits of all. */
static int read_quota(struct site_link *link, const char *project, json_t **out, struct err *err)
{
    json_auto_t *answer = NULL;
    int status = ask(link, "/v1/quotas", project, &answer, err);
    if (status == 404 || status == 400) {
        json_decref(answer);
        answer = NULL;
        status = ask(link, "/v1/quotas", "default", &answer, err);
    }
    *out = status == 200 ? json_incref(json_obj(answer, "quota")) : NULL;
    return status == 200 ? 0 : status < 0 ? status : TSR_EINVAL;
}

/* Uses the project's name where Tessera knows it, as with its own users. */
static void name_project(struct site_link *link, const char *id, char out[PROJECT_SHOWN])
{
    json_auto_t *answer = NULL;
    int status = ask(link, "/identity/v3/projects", id, &answer, NULL);
    const char *name = status == 200 ? json_str(json_obj(answer, "project"), "name") : NULL;
    (void)snprintf(out, PROJECT_SHOWN, "%s", name != NULL ? name : id);
}

static struct room room_of(const json_t *quota)
{
    struct room r = {.images = INT64_MAX, .bytes = INT64_MAX};
    int64_t images = json_int(json_obj(quota, "limits"), "image_count_total", -1);
    if (images >= 0) {
        r.images = images - json_int(json_obj(quota, "usage"), "images", 0);
    }
    lower(&r, quota, "image_size_total", MIB);
    lower(&r, quota, "user_storage_quota", 1);
    return r;
}

static int read_room(struct migration *m, struct site_link *link, const char *project,
                     struct room **out, struct err *err)
{
    json_auto_t *quota = NULL;
    int rv = read_quota(link, project, &quota, err);
    if (rv != 0) {
        return rv;
    }
    struct room *r = tsr_need(calloc(1, sizeof(*r)));
    int64_t at_once = json_int(json_obj(quota, "limits"), "image_count_uploading", -1);
    *r = room_of(quota);
    if (at_once == 0) {
        r->bytes = 0;
        r->limit = "image_count_uploading";
    } else if (at_once > 0 && at_once < (int64_t)m->jobs) {
        m->jobs = (unsigned)at_once;
    }
    if (r->images != INT64_MAX || r->bytes != INT64_MAX) {
        name_project(link, project, r->name);
    }
    *out = r;
    return 0;
}

/* --- deciding ------------------------------------------------------------------------------- */

bool migration_exceeds_quota(struct site_link *target, const char *project, int64_t size)
{
    json_auto_t *quota = NULL;
    if (read_quota(target, project, &quota, NULL) != 0) {
        return false;
    }
    struct room r = room_of(quota);
    return r.images <= 0 || size > r.bytes;
}

static char *refuse(const struct room *r, const struct item *i)
{
    char size[32], left[32], *why = NULL;
    if (i->step == STEP_NEW && r->images <= 0) {
        tsr_assert(asprintf(&why, "project %s may have no more images (quota image_count_total)",
                            r->name) >= 0);
    } else if (i->size > r->bytes) {
        format_bytes(i->size, size);
        format_bytes(r->bytes > 0 ? r->bytes : 0, left);
        tsr_assert(asprintf(&why, "it has %s, and project %s may store %s more (quota %s)", size,
                            r->name, left, r->limit) >= 0);
    }
    return why;
}

static void free_rooms(struct map *rooms)
{
    const void *key;
    size_t at = 0, size;
    void *room;
    while (map_next(rooms, &at, &key, &size, &room) != 0) {
        free(room);
    }
    map_free(rooms);
}

int migration_quotas(struct migration *m, struct err *err)
{
    site_link_auto_t link = site_link_new(&m->target);
    struct map rooms;
    int rv = 0;
    map_init(&rooms);
    for (size_t n = 0; n < m->count && rv == 0; n++) {
        struct item *i = &m->items[n];
        const char *project = metadata_project(m->projects, i->owner);
        if (i->why != NULL || project[0] == '\0' || (i->step != STEP_NEW && i->step != STEP_DATA)) {
            continue;
        }
        struct room *r = map_get(&rooms, project, strlen(project));
        if (r == NULL) {
            rv = read_room(m, &link, project, &r, err);
            tsr_assert(rv != 0 || map_put(&rooms, project, strlen(project), r) == 0);
        }
        i->why = rv == 0 ? refuse(r, i) : NULL;
        if (rv == 0 && i->why == NULL) {
            r->images -= i->step == STEP_NEW && r->images != INT64_MAX;
            r->bytes -= r->bytes != INT64_MAX ? i->size : 0;
        }
    }
    free_rooms(&rooms);
    return rv;
}
