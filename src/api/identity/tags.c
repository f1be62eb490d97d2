/* The tags of a project as resources of their own: /projects/{id}/tags[/{tag}]. */
#include "api/identity/face.h"

#include <string.h>

/* The place of the tag that the request names, or the number of tags if the project has no such
 * tag. */
static size_t place_of(const struct api_req *r, const json_t *tags)
{
    const json_t *tag;
    size_t i;
    json_array_foreach(tags, i, tag)
    {
        if (strcmp(json_string_value(tag), r->args[1]) == 0) {
            return i;
        }
    }
    return json_array_size(tags);
}

static json_t *tags_json(struct api_req *r, const json_t *record)
{
    char url[IDENT_URL_MAX];
    json_t *tags = json_arr(record, "tags");
    ident_url(r, url);
    return json_pack("{s:{s:s+++},s:o}", "links", "self", url, "/projects/", r->args[0], "/tags",
                     "tags", tags != NULL ? json_incref(tags) : json_array());
}

void ident_tags_get(struct api_req *r)
{
    json_auto_t *record = ident_project_read(r, "identity:list_project_tags");
    if (record != NULL) {
        json_t *reply = tags_json(r, record);
        api_json(r, 200, reply);
    }
}

void ident_tag_get(struct api_req *r)
{
    json_auto_t *record = ident_project_read(r, "identity:get_project_tag");
    const json_t *tags = json_arr(record, "tags");
    if (record == NULL) {
        return;
    }
    if (place_of(r, tags) < json_array_size(tags)) {
        api_empty(r, 204);
    } else {
        ident_not_found(r, "project tag", r->args[1]);
    }
}

/* Stores @tags (taken) in @record (taken). */
static void put_tags(struct api_req *r, json_t *record, json_t *tags, int status)
{
    (void)json_object_set_new(record, "tags", tags);
    if (!ident_project_tags_ok(r, record) || !ident_updatable(r, DIR_PROJECT, record, NULL)) {
        json_decref(record);
        return;
    }
    json_t *reply = status == 200 ? tags_json(r, record) : NULL;
    ident_project_put(r, record, NULL, status, reply);
}

void ident_tags_put(struct api_req *r)
{
    json_t *record = ident_project_to_change(r, "identity:update_project_tags");
    if (record != NULL) { /* otherwise the request is gone with its reply */
        json_t *tags = json_object_get(r->body, "tags");
        put_tags(r, record, tags != NULL ? json_incref(tags) : json_null(), 200);
    }
}

void ident_tags_delete(struct api_req *r)
{
    json_t *record = ident_project_to_change(r, "identity:delete_project_tags");
    if (record != NULL) {
        put_tags(r, record, json_array(), 204);
    }
}

/* A tag that the project has already is no error, so that clients can repeat the request. */
void ident_tag_put(struct api_req *r)
{
    json_t *record = ident_project_to_change(r, "identity:create_project_tag");
    if (record == NULL) {
        return;
    }
    json_t *old = json_arr(record, "tags"), *tags = old != NULL ? json_copy(old) : json_array();
    if (place_of(r, tags) == json_array_size(tags)) {
        (void)json_array_append_new(tags, json_string(r->args[1]));
    }
    put_tags(r, record, tags, 201);
}

void ident_tag_delete(struct api_req *r)
{
    json_t *record = ident_project_to_change(r, "identity:delete_project_tag");
    if (record == NULL) {
        return;
    }
    json_t *tags = json_copy(json_arr(record, "tags"));
    size_t place = place_of(r, tags);
    if (place == json_array_size(tags)) {
        json_decref(tags);
        json_decref(record);
        ident_not_found(r, "project tag", r->args[1]);
        return;
    }
    (void)json_array_remove(tags, place);
    put_tags(r, record, tags, 204);
}
