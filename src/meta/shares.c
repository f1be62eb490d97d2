#include "tessera/meta/shares.h"

#include <string.h>

#include "meta/view.h"
#include "tessera/base/need.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/soft_delete.h"

/* With a webhook, each removal brings a notice into the same change, whose size is limited. */
enum { SLICE = 64 };

static json_t *removal(const char *image_id, const char *project)
{
    return tsr_need(
        json_pack("{s:s,s:s,s:s}", "op", "member.remove", "id", image_id, "member", project));
}

/* One change can store an entry only once, so further members of that image wait for the next. */
static int note_ended(struct meta_view *v, const char *image_id, const char *project,
                      json_t *commands)
{
    const json_t *last = json_array_get(commands, json_array_size(commands) - 1);
    json_auto_t *entry = NULL;
    int rv = meta_dir_get(v, DIR_ENDED_SHARES, image_id, &entry);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    const json_t *known = json_obj(entry, "members");
    if (json_bool(known, project, false) || strcmp(json_str_or(last, "id", ""), image_id) == 0) {
        return 0;
    }
    json_t *members = tsr_need(known != NULL ? json_deep_copy(known) : json_object());
    json_int_t version = json_int(entry, "version", 0);
    json_t *put = json_pack("{s:s,s:s,s:s,s:I,s:{s:o,s:I}}", "op", "dir.put", "kind",
                            dir_kind_name(DIR_ENDED_SHARES), "id", image_id, "version", version,
                            "value", "members", members, "version", version + 1);
    if (put == NULL || json_set_bool(members, project, true) != 0) {
        json_decref(put);
        return TSR_ENOMEM;
    }
    return json_array_append_new(commands, put) == 0 ? 0 : TSR_ENOMEM;
}

static int end_share(struct meta_view *v, struct kv_val key, struct kv_val value, json_t *commands)
{
    json_auto_t *member = NULL;
    struct meta_text image;
    int rv = view_parse(v, DB_MEMBER, key, value, &member);
    if (rv != 0) {
        return rv;
    }
    const char *id = json_str_or(member, "image_id", "");
    const char *project = json_str_or(member, "member_id", "");
    rv = meta_image_text(v, id, &image);
    if (rv == 0) {
        return json_array_append_new(commands, removal(id, project)) == 0 ? 0 : TSR_ENOMEM;
    }
    return rv == TSR_ENOENT ? note_ended(v, id, project, commands) : rv;
}

/* The index has only the members of shared images. Those of a private one would return when it is
 * shared again, so this looks at the keys of all members, which end with the project's id. */
int shares_plan_end(struct meta_view *v, const json_t *projects, json_t *commands)
{
    struct kv_cursor *cursor;
    struct kv_val key = {0}, value;
    int rv = kv_cursor_open(v->meta->kv, v->txn, DB_MEMBER, &cursor);
    if (rv != 0) {
        return rv;
    }
    rv = kv_cursor_move(v->meta->kv, cursor, KV_FIRST, &key, &value);
    while (rv == 0 && json_array_size(commands) < SLICE) {
        const char *zero = memchr(key.data, 0, key.size), *end = (const char *)key.data + key.size;
        if (zero != NULL &&
            json_object_getn(projects, zero + 1, (size_t)(end - zero - 1)) != NULL) {
            rv = end_share(v, key, value, commands);
        }
        if (rv == 0) {
            rv = kv_cursor_move(v->meta->kv, cursor, KV_NEXT, &key, &value);
        }
    }
    kv_cursor_close(v->meta->kv, cursor);
    return rv == TSR_ENOENT ? 0 : rv;
}

static bool has_command(const json_t *commands, const json_t *command)
{
    const char *project = json_str(command, "member"), *id = json_str(command, "id");
    for (size_t i = 0; i < json_array_size(commands); i++) {
        const json_t *other = json_array_get(commands, i);
        if (strcmp(json_str_or(other, "op", ""), "member.remove") == 0 &&
            strcmp(json_str_or(other, "id", ""), id) == 0 &&
            strcmp(json_str_or(other, "member", ""), project) == 0) {
            return true;
        }
    }
    return false;
}

int shares_plan_undeletion(struct meta_view *v, const char *image_id, json_t *commands)
{
    json_auto_t *entry = NULL, *members = NULL;
    int rv = meta_dir_get(v, DIR_ENDED_SHARES, image_id, &entry);
    if (rv != 0 || (rv = meta_member_list(v, image_id, &members)) != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    /* The answer is made of the last command's result, which must be the image. */
    if (json_array_size(commands) == 0) {
        rv = json_array_append_new(
            commands, json_pack("{s:s,s:s,s:{}}", "op", "image.update", "id", image_id, "set"));
    }
    for (size_t i = 0; rv == 0 && i < json_array_size(members); i++) {
        const char *project = json_str_or(json_array_get(members, i), "member_id", "");
        json_auto_t *command = removal(image_id, project);
        if (json_bool(json_obj(entry, "members"), project, false) &&
            !has_command(commands, command)) {
            rv = json_array_insert(commands, 0, command);
        }
    }
    json_t *end =
        json_pack("{s:s,s:s,s:s,s:I}", "op", "dir.delete", "kind", dir_kind_name(DIR_ENDED_SHARES),
                  "id", image_id, "version", (json_int_t)json_int(entry, "version", 0));
    return json_array_insert_new(commands, 0, end) == 0 && rv == 0 ? 0 : TSR_ENOMEM;
}
