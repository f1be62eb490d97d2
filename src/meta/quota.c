/* Checks a project's limits against its counters and its open uploads in pieces together. Such an
 * upload reserves its size from its beginning until its image is `saving`, and from then on the
 * counters have it. So it is with pieces that are staged, and the status `uploading`. Hosts run the
 * check on their own store to refuse early, and `apply` runs it for quota.check, which makes the
 * limits hard. */
#include <string.h>

#include "meta/apply/apply.h"
#include "meta/view.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/meta/uploads.h"
#include "tessera/meta/usage.h"

static const enum meta_limit limits[] = {LIMIT_SIZE, LIMIT_STORAGE, LIMIT_UPLOADING};

struct sum {
    struct meta_view *view;
    const char *project, *image;
    struct meta_usage all, own; /* own: the part of `image` */
    const json_t *check;        /* the quota.check that is being applied, or NULL */
    int rv;
};

/* A release that does not know the state of a check counts that upload twice. All hosts must decide
 * alike, so a command says which states they all know. */
static bool is_checking(const struct sum *s, const char *state)
{
    if (strcmp(state, "stage_checking") == 0) {
        return s->check == NULL || json_bool(s->check, "once", false);
    }
    if (strcmp(state, "manifest_checking") == 0) {
        return s->check == NULL || json_bool(s->check, "manifests_once", false);
    }
    return strcmp(state, "checking") == 0;
}

/* Whether the counters lack the upload. A sealed one may still wait for its session. */
static bool is_reserving(struct sum *s, const json_t *entry)
{
    const char *state = json_str_or(entry, "state", "");
    json_t *image = NULL;
    if (!is_checking(s, state)) {
        return strcmp(state, "complete") != 0;
    }
    int rv = meta_image_get(s->view, json_str_or(entry, "name", ""), &image);
    bool waits = rv == 0 && image_status_in(image, IMAGE_QUEUED);
    s->rv = rv == TSR_ENOENT ? 0 : rv;
    json_decref(image);
    return waits;
}

/* Absurd sizes wrap around, as in the counters. */
static void add(struct meta_usage *usage, int64_t size)
{
    usage->size = (int64_t)((uint64_t)usage->size + (uint64_t)size);
    usage->uploading++;
}

static bool add_upload(void *arg, const struct meta_text *record)
{
    static const char *const kept[] = {"name", "project_id", "size", "state", NULL};
    struct sum *s = arg;
    json_t *entry = json_parse_members(record->text, record->size, kept);
    if (entry == NULL) {
        s->rv = TSR_ENOMEM;
    } else if (strcmp(json_str_or(entry, "project_id", ""), s->project) == 0 &&
               is_reserving(s, entry)) {
        add(&s->all, json_int(entry, "size", 0));
        if (s->image != NULL && strcmp(json_str_or(entry, "name", ""), s->image) == 0) {
            add(&s->own, json_int(entry, "size", 0));
        }
    }
    json_decref(entry);
    return s->rv == 0;
}

int meta_usage_add_reserved(struct meta_view *v, const char *project, struct meta_usage *usage)
{
    struct sum s = {.view = v, .project = project, .all = *usage};
    int rv = meta_upload_scan(v, project, add_upload, &s);
    rv = rv == 0 ? s.rv : rv;
    *usage = rv == 0 ? s.all : *usage;
    return rv;
}

bool meta_quota_limits_uploads(const struct meta_quota *quota)
{
    bool any = false;
    for (size_t i = 0; i < array_len(limits); i++) {
        any = any || quota->limit[limits[i]] >= 0;
    }
    return any;
}

/* An image that needs no more than it has always fits. */
static int compare(const struct meta_quota *quota, const struct sum *s, int64_t size,
                   struct err *err)
{
    const struct meta_usage wanted = {.size = size, .uploading = 1};
    for (size_t i = 0; i < array_len(limits); i++) {
        int64_t most = meta_limit_counted(limits[i], quota->limit[limits[i]]);
        int64_t has = meta_usage_counter(&s->own, limits[i]);
        int64_t needs = meta_usage_counter(&wanted, limits[i]);
        int64_t others =
            (int64_t)((uint64_t)meta_usage_counter(&s->all, limits[i]) - (uint64_t)has);
        if (most >= 0 && needs > has && (needs > most || others > most - needs)) {
            return meta_limit_exceeded(err, limits[i], quota->limit[limits[i]], others, needs);
        }
    }
    return 0;
}

/* @cmd: the quota.check that is being applied, or NULL. */
static int fit(struct meta_view *v, const char *id, int64_t size, const json_t *cmd,
               struct err *err)
{
    struct meta_quota quota;
    json_t *image = NULL;
    int rv = meta_image_get(v, id, &image);
    struct sum s = {.view = v, .project = json_str(image, "owner"), .image = id, .check = cmd};
    if (s.project != NULL && (rv = meta_quota_get(v, s.project, &quota)) == 0 &&
        meta_quota_limits_uploads(&quota)) {
        meta_usage_of(image, &s.own);
        rv = meta_usage_get(v, s.project, &s.all);
        rv = rv == 0 ? meta_upload_scan(v, cmd == NULL ? s.project : NULL, add_upload, &s) : rv;
        rv = rv == 0 ? s.rv : rv;
        rv = rv == 0 ? compare(&quota, &s, size, err) : rv;
    }
    json_decref(image);
    return rv == TSR_ENOENT ? 0 : rv;
}

int meta_quota_fit(struct meta_view *v, const char *image_id, int64_t size, struct err *err)
{
    return fit(v, image_id, size, NULL, err);
}

/* This reads the store past the write set, so it must come before all writes of its batch. It does
 * not use the index of uploads, which is no part of the state that all hosts share. */
int apply_quota_check(struct apply *a, const json_t *cmd)
{
    struct meta_view view = {.meta = a->meta, .txn = a->w.txn};
    const char *id = json_str(cmd, "id");
    int64_t size = json_int(cmd, "size", -1);
    if (id == NULL || strlen(id) != META_IMAGE_ID_SIZE || size < 0 || a->w.count > 0) {
        return apply_refuse(a, TSR_EINVAL, "Invalid check of a quota.");
    }
    int rv = fit(&view, id, size, cmd, &a->err);
    if (rv != 0 && rv != TSR_ETOOBIG) {
        a->w.error = rv;
    }
    return rv;
}
