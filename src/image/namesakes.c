#include "image/namesakes.h"

#include <string.h>

#include "image/history.h"
#include "tessera/base/need.h"
#include "tessera/meta.h"

enum { PAGE = 200 };

static bool is(const json_t *record, const char *key, const char *value)
{
    return strcmp(json_str_or(record, key, ""), value) == 0;
}

/* Appends the images with that name and visibility to @out. @owner NULL: of any owner. */
static int list_named(struct meta_view *view, const char *name, const char *visibility,
                      const char *owner, bool hidden, json_t *out)
{
    const struct meta_filter filters[] = {
        {.field = "name", .compare = CMP_EQ, .values = &name, .value_count = 1},
        {.field = "owner", .compare = CMP_EQ, .values = &owner, .value_count = 1}};
    struct meta_image_query query = {.admin = true,
                                     .visibility = visibility,
                                     .hidden = hidden,
                                     .filters = filters,
                                     .filter_count = owner != NULL ? 2 : 1,
                                     .limit = PAGE};
    for (bool more = true; more;) {
        json_auto_t *page = NULL;
        int rv = meta_image_list(view, &query, &page, &more);
        if (rv != 0) {
            return rv;
        }
        if (json_array_extend(out, page) != 0) {
            return TSR_ENOMEM;
        }
        query.marker = json_str(json_array_get(out, json_array_size(out) - 1), "id");
    }
    return 0;
}

/* An image from the local socket has no owner. It would replace nothing that was uploaded with a
 * login, or the other way round, and every project would then find two. */
static int check_public_owners(struct meta_view *view, const json_t *version, struct err *err)
{
    json_auto_t *listed = tsr_need(json_array());
    bool owned = json_str(version, "owner") != NULL;
    int rv = list_named(view, json_str(version, "name"), "public", NULL, false, listed);
    for (size_t i = 0; rv == 0 && i < json_array_size(listed); i++) {
        const json_t *other = json_array_get(listed, i);
        const char *id = json_str(other, "id"), *owner = json_str(other, "owner");
        if (owned && owner == NULL) {
            rv = err_set(err, TSR_ECONFLICT,
                         "The public image %s has this name and no owner, so it would stay listed. "
                         "Give it the owner of the new version first.",
                         id);
        } else if (!owned && owner != NULL) {
            rv = err_set(err, TSR_ECONFLICT,
                         "The public image %s has this name and the owner %.64s, so it would stay "
                         "listed. Give the new version that owner too.",
                         id, owner);
        }
    }
    return rv;
}

bool namesakes_answer_counts(const json_t *candidate, const json_t *present)
{
    if (is(candidate, "status", "pending")) {
        return false;
    }
    return present == NULL || is(present, "status", "pending") ||
           json_int(candidate, "updated_at", 0) > json_int(present, "updated_at", 0);
}

static int refuse_narrower(const json_t *old, struct err *err)
{
    const char *visibility = json_str(old, "visibility");
    return err_set(err, TSR_ECONFLICT,
                   "Image %s has this name and is %s, so other projects would lose the name. Make "
                   "the new version %s too, as --%s does%s.",
                   json_str(old, "id"), visibility, visibility, visibility,
                   json_bool(old, "os_hidden", false) ? ", or first make that image private" : "");
}

/* Every project that finds @old by its name must find @version. The members also pass through
 * public versions, where they are dormant, so that --shared brings them back. */
static int keep_audience(struct meta_view *view, const json_t *version, const json_t *old,
                         bool may_close, json_t *members, struct err *err)
{
    json_auto_t *records = NULL;
    bool keeps = may_close || is(version, "visibility", "public") ||
                 is(version, "visibility", json_str_or(old, "visibility", ""));
    if (!keeps && !is(old, "visibility", "shared")) {
        return refuse_narrower(old, err);
    }
    int rv = meta_member_list(view, json_str(old, "id"), &records);
    for (size_t i = 0; rv == 0 && i < json_array_size(records); i++) {
        json_t *member = json_array_get(records, i);
        const char *project = json_str(member, "member_id");
        const json_t *known = json_obj(members, project);
        if (!keeps && !is(member, "status", "rejected")) {
            rv = refuse_narrower(old, err);
        } else if (known == NULL || namesakes_answer_counts(member, known)) {
            rv = json_object_set(members, project, member) == 0 ? 0 : TSR_ENOMEM;
        }
    }
    return rv;
}

int namesakes_may_hand_on(struct meta_view *view, const struct caller *caller,
                          const json_t *version, const char *project, struct err *err)
{
    bool reads_anyway =
        is(version, "visibility", "community") ||
        (is(version, "visibility", "public") &&
         (!caller->public_in_domain || meta_project_in(view, project, caller->project_domain_id)));
    return reads_anyway ? 0 : policy_image(caller, ACT_MEMBER_ADD, version, false, err);
}

static bool is_other_version(const json_t *version, const json_t *image)
{
    return !is(image, "id", json_str_or(version, "id", "")) &&
           is(image, "owner", json_str_or(version, "owner", ""));
}

int namesakes_list(struct meta_view *view, const json_t *version, bool hidden, json_t **images_out)
{
    json_t *images = *images_out = tsr_need(json_array());
    int rv = list_named(view, json_str(version, "name"), "all", json_str(version, "owner"), hidden,
                        images);
    for (size_t i = json_array_size(images); i-- > 0;) {
        if (!is_other_version(version, json_array_get(images, i))) {
            (void)json_array_remove(images, i);
        }
    }
    return rv;
}

int namesakes_all(struct meta_view *view, const json_t *version, json_t **images_out)
{
    json_auto_t *hidden = NULL;
    int rv = namesakes_list(view, version, false, images_out);
    if (rv != 0 || (rv = namesakes_list(view, version, true, &hidden)) != 0) {
        return rv;
    }
    return json_array_extend(*images_out, hidden) == 0 ? 0 : TSR_ENOMEM;
}

bool namesakes_are_twins(const json_t *a, const json_t *b)
{
    if (!is(a, "os_hash_value", json_str_or(b, "os_hash_value", ""))) {
        return false;
    }
    json_auto_t *first = tsr_need(image_render(a)), *second = tsr_need(image_render(b));
    return is(a, "id", json_str(b, "id")) || image_version_are_twins(first, second);
}

json_t *namesakes_holders(const json_t *versions)
{
    json_t *holders = tsr_need(json_array()), *last = image_version_last(versions);
    for (size_t i = 0; i < json_array_size(versions); i++) {
        json_t *version = json_array_get(versions, i);
        if (version == last || !json_bool(version, "os_hidden", false)) {
            (void)json_array_append(holders, version);
        }
    }
    return holders;
}

/* Nova deletes the oldest backups of a server, and finds only listed ones. A backup that a switch
 * has published has left that rotation, and a mirror only repeats its source. */
static int check_may_hide(const struct caller *caller, const json_t *listed, struct err *err)
{
    if (policy_image(caller, ACT_MODIFY, listed, false, err) != 0) {
        /* Without that, 404 or 403 would seem to concern the new version. */
        return err_wrap(err, TSR_EFORBIDDEN, "Another image of this name cannot be hidden");
    }
    if (is(json_obj(listed, "props"), "image_type", "backup") && history_time(listed) == 0 &&
        !history_is_mirrored(caller)) {
        return err_set(err, TSR_ECONFLICT,
                       "Image %s has this name and is a backup of a server. Nova's rotation would "
                       "not find it if it were hidden. Use another name, or rename that image.",
                       json_str(listed, "id"));
    }
    return 0;
}

int namesakes_check(struct meta_view *view, const struct caller *caller, const json_t *version,
                    const json_t *holders, bool rolls_back, json_t **members_out, struct err *err)
{
    json_t *members = *members_out = tsr_need(json_object());
    int rv = is(version, "visibility", "public") ? check_public_owners(view, version, err) : 0;
    for (size_t i = 0; i < json_array_size(holders) && rv == 0; i++) {
        json_t *old = json_array_get(holders, i);
        bool is_other = is_other_version(version, old);
        if (is_other && !json_bool(old, "os_hidden", false)) {
            rv = check_may_hide(caller, old, err);
        }
        /* A job gives --shared every night, and must not open a name that was made private. But a
         * rollback gives the name back to the members of a bad build that was made private. */
        bool hands_on =
            !is(old, "visibility", "private") || (rolls_back && json_array_size(holders) == 1);
        if (rv == 0 && hands_on) {
            rv = keep_audience(view, version, old, rolls_back || !is_other, members, err);
        }
    }
    return rv;
}
