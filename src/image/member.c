/* Sharing: which projects see an image that belongs to another one. */
#include "tessera/image/member.h"

#include <string.h>

#include "image/change.h"
#include "image/expected_change.h"
#include "image/fields.h"
#include "image/render.h"

static bool is(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

static bool is_shared(const json_t *image)
{
    return is(json_str(image, "visibility"), "shared");
}

/* Whether the caller sees all entries. The owner (readers, too) and administrators do. */
static bool sees_all(const struct caller *caller, const json_t *image)
{
    return caller_is_admin(caller) ||
           (caller->project_id[0] != '\0' && is(json_str(image, "owner"), caller->project_id));
}

static int no_member(const char *project, const char *id, struct err *err)
{
    char shown[IMAGE_SHORT];
    return err_set(err, TSR_ENOENT, "%s not found in the member list of the image %.40s.",
                   field_short(project, shown), id);
}

/* --- reading -------------------------------------------------------------------------------- */

int image_member_get(struct meta_view *view, const struct caller *caller, const char *id,
                     const char *project, json_t **out, struct err *err)
{
    json_auto_t *image = NULL, *member = NULL;
    int rv = image_find(view, caller, id, ACT_MEMBER_GET, &image, err);
    if (rv != 0) {
        return rv;
    }
    bool may = is_shared(image) && field_name_ok(project) &&
               (sees_all(caller, image) || is(project, caller->project_id));
    rv = may ? meta_member_get(view, id, project, &member) : TSR_ENOENT;
    if (rv == TSR_ENOENT) {
        return no_member(project, id, err);
    }
    if (rv != 0) {
        return rv;
    }
    *out = render_member(member);
    return *out != NULL ? 0 : TSR_ENOMEM;
}

/* Adds the entries of @records that the caller sees to @members, in API form. */
static int list_render(const struct caller *caller, const json_t *image, const json_t *records,
                       json_t *members)
{
    size_t i;
    json_t *record;
    bool all = sees_all(caller, image);
    json_array_foreach(records, i, record)
    {
        if (!all && !is(json_str(record, "member_id"), caller->project_id)) {
            continue;
        }
        if (json_array_append_new(members, render_member(record)) != 0) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

/* The records of the members, or NULL if a rule refuses the caller each single one. */
static int list_records(struct meta_view *view, const struct caller *caller, const char *id,
                        json_t **out)
{
    struct err err = {0};
    json_auto_t *image = NULL;
    int rv = image_find(view, caller, id, ACT_MEMBER_GET, &image, &err);
    if (rv == TSR_EFORBIDDEN || rv == TSR_ENOENT) {
        return 0;
    }
    return rv == 0 ? meta_member_list(view, id, out) : rv;
}

int image_member_list(struct meta_view *view, const struct caller *caller, const char *id,
                      json_t **out, struct err *err)
{
    json_auto_t *image = NULL, *records = NULL, *members = json_array();
    int rv = members != NULL ? 0 : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    rv = image_find(view, caller, id, ACT_MEMBER_LIST, &image, err);
    if (rv != 0) {
        return rv;
    }
    if (!is_shared(image)) {
        return err_set(err, TSR_EFORBIDDEN, "Only shared images have members.");
    }
    rv = list_records(view, caller, id, &records);
    if (rv != 0) {
        return rv;
    }
    rv = list_render(caller, image, records, members);
    if (rv != 0) {
        return rv;
    }
    *out = json_pack("{s:O, s:s}", "members", members, "schema", "/v2/schemas/members");
    return *out != NULL ? 0 : TSR_ENOMEM;
}

/* --- changing ------------------------------------------------------------------------------- */

static int add_check(struct image_ctx *ctx, const struct caller *caller, const char *id,
                     const json_t *body, struct err *err)
{
    json_auto_t *image = NULL;
    if (!json_is_object(body) || !field_name_ok(json_str(body, "member"))) {
        return err_set(err, TSR_EINVAL, "A member is named by a string of 1 to 255 characters.");
    }
    int rv = change_find(ctx, caller, id, ACT_MEMBER_ADD, &image, err);
    if (rv == 0 && !is_shared(image)) {
        rv = err_set(err, TSR_EFORBIDDEN, "Only shared images have members.");
    }
    return rv;
}

void image_member_add(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      const json_t *body, image_cb cb, void *arg)
{
    struct err err = {0};
    int rv = add_check(ctx, caller, id, body, &err);
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    expected_submit(ctx, caller, ACT_MEMBER_ADD,
                    json_pack("{s:s, s:s, s:s, s:i}", "op", "member.add", "id", id, "member",
                              json_str(body, "member"), "quota", ctx->limits->member_quota),
                    RESULT_MEMBER, cb, arg);
}

static bool status_ok(const char *status)
{
    return is(status, "accepted") || is(status, "pending") || is(status, "rejected");
}

/* Only the member project itself decides. The owner sees the entry but cannot change it, and for
 * others it does not exist. */
static int status_check(struct meta_view *view, const struct caller *caller, const char *id,
                        const char *project, struct err *err)
{
    json_auto_t *image = NULL, *member = NULL;
    int rv = image_member_get(view, caller, id, project, &member, err);
    if (rv != 0) {
        return rv;
    }
    return image_find(view, caller, id, ACT_MEMBER_STATUS, &image, err);
}

void image_member_status(struct image_ctx *ctx, const struct caller *caller, const char *id,
                         const char *project, const json_t *body, image_cb cb, void *arg)
{
    struct err err = {0};
    struct meta_view *view = NULL;
    const char *status = json_str(body, "status");
    int rv = 0;
    if (!json_is_object(body) || !status_ok(status)) {
        rv = err_set(&err, TSR_EINVAL, "Member status must be accepted, pending or rejected.");
    }
    if (rv == 0) {
        rv = meta_view_open(ctx->meta, &view);
    }
    if (rv == 0) {
        rv = status_check(view, caller, id, project, &err);
        meta_view_close(view);
    }
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    expected_submit(ctx, caller, ACT_MEMBER_STATUS,
                    json_pack("{s:s, s:s, s:s, s:s}", "op", "member.status", "id", id, "member",
                              project, "status", status),
                    RESULT_MEMBER, cb, arg);
}

static int remove_check(struct meta_view *view, const struct caller *caller, const char *id,
                        const char *project, struct err *err)
{
    json_auto_t *image = NULL, *member = NULL;
    int rv = image_find(view, caller, id, ACT_MEMBER_REMOVE, &image, err);
    if (rv != 0) {
        return rv;
    }
    return image_member_get(view, caller, id, project, &member, err);
}

static void remove_member(struct image_ctx *ctx, const struct caller *caller, const char *id,
                          const char *project, bool from_all_versions, image_cb cb, void *arg)
{
    struct err err = {0};
    struct meta_view *view = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv == 0) {
        rv = remove_check(view, caller, id, project, &err);
        meta_view_close(view);
    }
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    json_t *command =
        json_pack("{s:s, s:s, s:s}", "op", "member.remove", "id", id, "member", project);
    if (from_all_versions && command != NULL) {
        expected_submit_unsharing(ctx, caller, command, cb, arg);
    } else {
        expected_submit(ctx, caller, ACT_MEMBER_REMOVE, command, RESULT_NONE, cb, arg);
    }
}

void image_member_remove(struct image_ctx *ctx, const struct caller *caller, const char *id,
                         const char *project, image_cb cb, void *arg)
{
    remove_member(ctx, caller, id, project, true, cb, arg);
}

void member_remove_from_one(struct image_ctx *ctx, const struct caller *caller, const char *id,
                            const char *project, image_cb cb, void *arg)
{
    remove_member(ctx, caller, id, project, false, cb, arg);
}
