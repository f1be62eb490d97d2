/* Builds the image that clients see from its record. From a parsed record, values are shared and
 * not copied. From the stored text, they are copied as text, which is ten times faster. Both ways
 * give the same members, and a unit test compares them. image_show adds the members that depend on
 * settings and on the caller: `stores`, `locations` and `direct_url`. */
#include "image/render.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/fields.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/model/image_status.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/image/visible.h"

static int set_time(json_t *out, const json_t *record, const char *name)
{
    char text[TIME_TEXT];
    time_format_seconds(json_int(record, name, 0), text);
    return json_object_set_new_nocheck(out, name, json_string_nocheck(text));
}

static int set_links(json_t *out, const char *id)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%s", id);
    int rv = json_object_set_new_nocheck(out, "self", json_string(path));
    (void)snprintf(path, sizeof(path), "/v2/images/%s/file", id);
    rv |= json_object_set_new_nocheck(out, "file", json_string(path));
    return rv |
           json_object_set_new_nocheck(out, "schema", json_string_nocheck("/v2/schemas/image"));
}

json_t *image_render(const json_t *record)
{
    json_t *out = record != NULL ? json_object() : NULL;
    if (out == NULL) {
        return NULL;
    }
    /* Custom properties come first, so that a base field wins over a custom property with the same
     * name. */
    json_t *props = json_obj(record, "props");
    int rv = props != NULL ? json_object_update(out, props) : 0;
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if ((f->flags & FIELD_STORED) != 0) {
            rv |= json_object_set_new_nocheck(out, f->name, image_field_shown(f, record));
        }
    }
    json_t *locations = json_object_get(record, "locations");
    rv |= locations != NULL ? json_object_set_nocheck(out, "locations", locations) : 0;
    rv |= set_links(out, json_str_or(record, "id", ""));
    if (rv != 0) {
        json_decref(out);
        return NULL;
    }
    return out;
}

/* --- from text ------------------------------------------------------------------------------ */

/* The field that @m is, if it has one of @flags; or NULL. */
static const struct image_field *field_of(const struct json_member *m, unsigned flags)
{
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if (json_member_is(m, f->name, f->name_size)) {
            return (f->flags & flags) != 0 ? f : NULL;
        }
    }
    return NULL;
}

/* How many members of a whole record are shown as they are. */
static size_t plain_count(void)
{
    size_t count = 0;
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        count += (f->flags & FIELD_STORED) != 0 && f->kind != VALUE_TIME;
    }
    return count;
}

static void member_copy(struct buf *out, const struct json_member *m)
{
    (void)buf_append(out, m->key - 1, m->key_size + 3); /* with the quotation marks */
    (void)buf_append(out, m->value, m->value_size);
    (void)buf_append(out, ",", 1);
}

/* Copies the custom properties, except those with the name of a base field. */
static void props_copy(struct buf *out, const struct json_member *props, bool stores)
{
    struct json_member m;
    size_t at = 0;
    while (json_member_next(props->value, props->value_size, &at, &m)) {
        if (field_of(&m, FIELD_STORED | FIELD_LINK) == NULL &&
            !(stores && json_member_is(&m, "stores", 6))) {
            member_copy(out, &m);
        }
    }
}

static bool holds_data(const struct json_member *status)
{
    char text[16];
    return json_member_plain(status, text, sizeof(text)) &&
           ((unsigned)image_status_find(text) & IMAGE_COMPLETE) != 0;
}

static void time_copy(struct buf *out, const struct json_member *m)
{
    char text[TIME_TEXT];
    int64_t us = 0;
    (void)json_member_int(m, &us);
    time_format_seconds(us, text);
    (void)buf_append(out, m->key - 1, m->key_size + 3);
    (void)buf_append(out, "\"", 1);
    (void)buf_append_str(out, text);
    (void)buf_append(out, "\",", 2);
}

static void links_add(struct buf *out, const char *id)
{
    static const char *const parts[] = {"\"self\":\"/v2/images/", "\",\"file\":\"/v2/images/",
                                        "/file\",\"schema\":\"/v2/schemas/image\"}"};
    for (size_t i = 0; i < array_len(parts); i++) {
        (void)buf_append_str(out, parts[i]);
        (void)buf_append_str(out, i < 2 ? id : "");
    }
}

int image_render_text(const struct meta_text *record, const char *store, struct buf *out)
{
    struct json_member m, props = {.value = "{}", .value_size = 2};
    char id[64] = "";
    bool stores = false;
    size_t at = 0, found = 0;
    (void)buf_reserve(out, record->size + 256);
    (void)buf_append(out, "{", 1);
    while (json_member_next(record->text, record->size, &at, &m)) {
        const struct image_field *field = field_of(&m, FIELD_STORED);
        if (field != NULL && field->kind != VALUE_TIME) {
            member_copy(out, &m);
            found++;
            if (json_member_is(&m, "id", 2)) {
                (void)json_member_plain(&m, id, sizeof(id));
            }
            stores = stores || (store != NULL && json_member_is(&m, "status", 6) && holds_data(&m));
        } else if (field != NULL) {
            time_copy(out, &m);
        } else if (json_member_is(&m, "props", 5)) {
            props = m;
        }
    }
    if (at == SIZE_MAX || found != plain_count()) {
        return TSR_ECORRUPT;
    }
    props_copy(out, &props, stores);
    if (stores) {
        (void)buf_append_str(out, "\"stores\":");
        (void)buf_append_str(out, store);
        (void)buf_append(out, ",", 1);
    }
    links_add(out, id);
    return out->failed ? TSR_ENOMEM : 0;
}

json_t *render_member(const json_t *member)
{
    static const char *const names[] = {"member_id", "image_id", "status"};
    json_t *out = member != NULL ? json_object() : NULL;
    if (out == NULL) {
        return NULL;
    }
    int rv = 0;
    for (size_t i = 0; i < array_len(names); i++) {
        rv |= json_object_set(out, names[i], json_object_get(member, names[i]));
    }
    rv |= set_time(out, member, "created_at");
    rv |= set_time(out, member, "updated_at");
    rv |= json_object_set_new(out, "schema", json_string("/v2/schemas/member"));
    if (rv != 0) {
        json_decref(out);
        return NULL;
    }
    return out;
}

/* A caller who may not see the locations of an image gets an empty list. */
static void show_locations(const struct image_shown *shown, const struct caller *caller,
                           json_t *rendered)
{
    bool allowed = policy_image(caller, ACT_LOCATIONS_SHOWN, rendered, false, NULL) == 0;
    json_auto_t *list = allowed ? image_locations(shown, rendered) : json_array();
    const char *first = json_str(json_array_get(list, 0), "url");
    if (shown->direct_url && first != NULL) {
        (void)json_set_str(rendered, "direct_url", first);
    }
    if (shown->locations) {
        (void)json_object_set(rendered, "locations", list);
    }
}

void image_show(const struct image_shown *shown, const struct caller *caller, json_t *rendered)
{
    if (rendered == NULL) {
        return;
    }
    if (image_status_in(rendered, IMAGE_COMPLETE)) {
        (void)json_set_str(rendered, "stores", shown->store_id);
    }
    if (shown->locations || shown->direct_url) {
        show_locations(shown, caller, rendered);
    }
    if (!shown->locations) {
        (void)json_object_del(rendered, "locations");
    }
    image_protect(caller, rendered, rendered);
}

bool render_shows_record(const struct image_shown *shown, const struct caller *caller)
{
    return caller->properties == NULL && !shown->locations && !shown->direct_url;
}

int image_render_seen(const struct image_shown *shown, const struct caller *caller,
                      const struct meta_text *record, const char *store, struct buf *out)
{
    if (render_shows_record(shown, caller)) {
        return image_render_text(record, store, out);
    }
    json_auto_t *parsed = json_parse(record->text, record->size), *image = image_render(parsed);
    image_show(shown, caller, image);
    char_auto_t *text = image != NULL ? json_text(image, NULL) : NULL;
    return text != NULL ? buf_append_str(out, text) : parsed == NULL ? TSR_ECORRUPT : TSR_ENOMEM;
}
