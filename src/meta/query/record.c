/* What a listing reads from a record's text: who sees the image, and its place in an order. These
 * are a few hundred bytes, while a record can have a megabyte. */
#include <string.h>

#include "meta/query/query.h"

struct brief {
    bool hidden, has_owner;
    char id[META_IMAGE_ID_SIZE + 1], visibility[16], owner[256];
};

/* False: the record is unusual. */
static bool brief_of(const struct meta_text *t, struct brief *out)
{
    struct json_member m;
    size_t at = 0;
    unsigned found = 0;
    while (found != 15 && json_member_next(t->text, t->size, &at, &m)) {
        if (json_member_is(&m, "os_hidden", 9)) {
            out->hidden = m.value_size == 4 && memcmp(m.value, "true", 4) == 0;
            found |= 1;
        } else if (json_member_is(&m, "visibility", 10)) {
            found |= json_member_plain(&m, out->visibility, sizeof(out->visibility)) ? 2 : 0;
        } else if (json_member_is(&m, "id", 2)) {
            found |= json_member_plain(&m, out->id, sizeof(out->id)) ? 4 : 0;
        } else if (json_member_is(&m, "owner", 5)) {
            out->has_owner = json_member_plain(&m, out->owner, sizeof(out->owner));
            found |= out->has_owner || (m.value_size == 4 && m.value[0] == 'n') ? 8 : 0;
        }
    }
    return at != SIZE_MAX && found == 15;
}

int record_listed(struct meta_view *v, const struct visibility_scope *scope, bool hidden,
                  const struct meta_text *text)
{
    static const char *const kept[] = {"id", "os_hidden", "owner", "visibility", NULL};
    struct brief b;
    if (brief_of(text, &b)) {
        struct visibility_image image = {b.id, b.visibility, b.has_owner ? b.owner : NULL};
        return b.hidden == hidden ? visibility_listed(v, scope, &image) : 0;
    }
    json_t *record = json_parse_members(text->text, text->size, kept);
    if (record == NULL) {
        return meta_report_damage(v->meta, DB_IMAGE);
    }
    struct visibility_image image = visibility_image_of(record);
    int yes =
        json_bool(record, "os_hidden", false) == hidden ? visibility_listed(v, scope, &image) : 0;
    json_decref(record);
    return yes;
}

const char *const record_order_names[] = {
    "container_format", "created_at", "disk_format", "id", "name", "owner", "size",
    "status",           "updated_at", "visibility",  NULL};

json_t *record_order_fields(const struct meta_text *text)
{
    return json_parse_members(text->text, text->size, record_order_names);
}
