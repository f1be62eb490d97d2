#include "image/succession.h"

#include <string.h>

#include "image/namesakes.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/image/examine.h"
#include "tessera/meta.h"
#include "tessera/model/image_version.h"

/* --- the audience ----------------------------------------------------------------------------- */

const char *succession_visibility(const json_t *image, const json_t *listed)
{
    const char *own = json_str(image, "visibility"), *widest = NULL;
    for (size_t i = 0; i < json_array_size(listed); i++) {
        const char *other = json_str(json_array_get(listed, i), "visibility");
        if (widest == NULL || image_version_openness(other) > image_version_openness(widest)) {
            widest = other;
        }
    }
    bool narrows = widest != NULL && image_version_openness(widest) < image_version_openness(own);
    return narrows ? widest : own;
}

static bool has_member(struct meta_view *view, const json_t *listed, const char *project)
{
    for (size_t i = 0; i < json_array_size(listed); i++) {
        const json_t *old = json_array_get(listed, i);
        json_auto_t *member = NULL;
        if (strcmp(json_str_or(old, "visibility", ""), "shared") == 0 &&
            meta_member_get(view, json_str(old, "id"), project, &member) == 0) {
            return true;
        }
    }
    return false;
}

int succession_drop_members(struct meta_view *view, const json_t *image, const json_t *listed,
                            json_t *commands)
{
    const char *id = json_str(image, "id");
    json_auto_t *members = NULL;
    int rv = meta_member_list(view, id, &members);
    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *project = json_str(json_array_get(members, i), "member_id");
        if (!has_member(view, listed, project)) {
            json_t *removal =
                json_pack("{s:s, s:s, s:s}", "op", "member.remove", "id", id, "member", project);
            (void)json_array_append_new(commands, tsr_need(removal));
        }
    }
    return rv;
}

/* A shared image gets the members of the listed ones and no others, so it is never more open. */
int succession_check_audience(const json_t *image, const json_t *listed, struct err *err)
{
    const char *own = json_str(image, "visibility"), *usual = succession_visibility(image, listed);
    if (strcmp(own, "shared") == 0 || strcmp(own, usual) == 0) {
        return 0;
    }
    return err_set(err, TSR_ECONFLICT,
                   "Image %s is %s, and the listed version is %s. Give the visibility that the "
                   "name is to have, as --%s or --%s does.",
                   json_str(image, "id"), own, usual, usual, own);
}

/* --- refusals --------------------------------------------------------------------------------- */

/* NULL: nothing speaks against its data. */
static const char *flaw_of(const json_t *image)
{
    const json_t *props = json_obj(image, "props");
    if (json_str(props, "block_device_mapping") != NULL) {
        return NULL; /* the snapshot of a volume has its data in Cinder */
    }
    if (json_str(props, IMAGE_MISSING_BYTES) != NULL) {
        return "cut off";
    }
    return json_int(image, "size", 0) == 0 ? "empty" : json_str(props, IMAGE_DATA_IS);
}

int succession_check_data(const json_t *image, const json_t *old, struct err *err)
{
    const char *flaw = flaw_of(image), *usual = flaw_of(old);
    if (flaw == NULL || (usual != NULL && strcmp(flaw, usual) == 0)) {
        return 0;
    }
    return err_set(err, TSR_EMEDIA, "The data of image %s is %.80s, so it replaces nothing.",
                   json_str(image, "id"), flaw);
}

/* --- the history ------------------------------------------------------------------------------ */

int64_t succession_time(const json_t *image)
{
    return image_version_published(json_obj(image, "props"));
}

bool succession_is(const json_t *image, const char *mark)
{
    return image_version_is(json_obj(image, "props"), mark);
}

int64_t succession_latest(const json_t *images, const char *mark)
{
    int64_t latest = 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        int64_t time = mark == NULL || succession_is(image, mark) ? succession_time(image) : 0;
        latest = time > latest ? time : latest;
    }
    return latest;
}

void succession_note(json_t *command, const char *key, const char *value)
{
    json_auto_t *empty = tsr_need(json_pack("{s:{}, s:[]}", "props_set", "props_unset"));
    (void)json_object_update_missing(command, empty);
    (void)(value != NULL
               ? json_set_str(json_obj(command, "props_set"), key, value)
               : json_array_append_new(json_arr(command, "props_unset"), json_string(key)));
}

void succession_note_time(json_t *command, int64_t us)
{
    char text[TIME_TEXT];
    time_format_micros(us, text);
    succession_note(command, VERSION_PUBLISHED, text);
}

/* --- an undeleted version --------------------------------------------------------------------- */

/* Nova's backups of a server share a name too, but have no history. */
static bool has_history(const json_t *image)
{
    return image_version_published(json_obj(image, "props")) != 0;
}

int succession_of_undeleted(struct meta_view *view, const json_t *deleted, json_t *commands)
{
    json_auto_t *listed = NULL;
    int rv = json_str(deleted, "name") != NULL ? namesakes_list(view, deleted, false, &listed) : 0;
    if (json_array_size(listed) == 0 || json_obj(deleted, "mirror") != NULL ||
        !(has_history(deleted) || has_history(json_array_get(listed, 0)))) {
        return rv;
    }
    rv = succession_drop_members(view, deleted, listed, commands);
    json_t *update = tsr_need(json_pack("{s:s, s:s, s:{s:b, s:s}}", "op", "image.update", "id",
                                        json_str(deleted, "id"), "set", "os_hidden", true,
                                        "visibility", succession_visibility(deleted, listed)));
    if (!json_bool(deleted, "os_hidden", false) && has_history(deleted)) {
        succession_note(update, VERSION_STATE, VERSION_WITHDRAWN); /* deleted while it was listed */
    }
    (void)json_array_append_new(commands, update);
    return rv;
}
