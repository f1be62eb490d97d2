/* Changes of a namespace of metadata definitions whose entries are records of their own. Such a
 * command does what dir.put or dir.delete does with the namespace's record, and changes entries as
 * well. */
#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/base/buf.h"
#include "tessera/meta/metadef.h"
#include "tessera/meta/kinds.h"

static int note_id(void *arg, struct kv_val key, struct kv_val value)
{
    struct buf *ids = arg;
    size_t kind = strlen(dir_kind_name(DIR_METADEF_ENTRY)) + 1; /* with the 0 byte */
    (void)value;
    (void)buf_append(ids, (const char *)key.data + kind, key.size - kind);
    return buf_append(ids, "", 1);
}

/* Deletes all entries whose id begins with @prefix. */
static int drop_all(struct apply *a, const char *prefix)
{
    struct key key;
    struct buf ids = {0};
    key_of_dir(&key, dir_kind_name(DIR_METADEF_ENTRY), prefix);
    int rv = writeset_scan(&a->w, DB_DIR, &key, note_id, &ids);
    for (size_t at = 0; rv == 0 && at < ids.size; at += strlen(ids.data + at) + 1) {
        key_of_dir(&key, dir_kind_name(DIR_METADEF_ENTRY), ids.data + at);
        writeset_del(&a->w, DB_DIR, key_val(&key));
    }
    buf_free(&ids);
    return rv;
}

static int entry_id(struct apply *a, const json_t *cmd, enum metadef_list list, const char *name,
                    char out[METADEF_ENTRY_ID])
{
    return name != NULL && *name != '\0' &&
                   metadef_entry_id(json_str_or(cmd, "id", ""), list, name, out)
               ? 0
               : apply_refuse(a, TSR_EINVAL, "Invalid name in a metadata definition.");
}

static int entry_drop(struct apply *a, const json_t *cmd, enum metadef_list list, const char *name)
{
    char id[METADEF_ENTRY_ID];
    struct key key;
    struct kv_val old;
    int rv = entry_id(a, cmd, list, name, id);
    if (rv == 0) {
        key_of_dir(&key, dir_kind_name(DIR_METADEF_ENTRY), id);
        rv = writeset_get(&a->w, DB_DIR, key_val(&key), &old);
        if (rv == 0) {
            writeset_del(&a->w, DB_DIR, key_val(&key));
        }
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

static int entry_put(struct apply *a, const json_t *cmd, enum metadef_list list, const char *name,
                     const json_t *entry)
{
    char id[METADEF_ENTRY_ID];
    struct key key;
    int rv = entry_id(a, cmd, list, name, id);
    if (rv == 0 && !json_is_object(entry)) {
        rv = apply_refuse(a, TSR_EINVAL, "Invalid entry of a metadata definition.");
    }
    if (rv == 0) {
        json_t *record = json_pack("{s:s, s:O}", "id", id, "entry", entry);
        key_of_dir(&key, dir_kind_name(DIR_METADEF_ENTRY), id);
        writeset_put_json(&a->w, DB_DIR, &key, record);
        json_decref(record);
    }
    return rv;
}

/* Lists that are cleared first, then single entries that go, then those that come. */
static int list_change(struct apply *a, const json_t *cmd, enum metadef_list list)
{
    const char *key = metadef_list_key(list), *name;
    const json_t *drop = json_arr(json_obj(cmd, "drop"), key);
    json_t *put = json_object_get(json_obj(cmd, "put"), key), *entry;
    char prefix[METADEF_ENTRY_ID];
    size_t i;
    int rv = 0;
    if (json_bool(json_obj(cmd, "clear"), key, false)) {
        (void)metadef_entry_id(json_str_or(cmd, "id", ""), list, NULL, prefix);
        rv = drop_all(a, prefix);
    }
    json_array_foreach(drop, i, entry)
    {
        rv = rv == 0 ? entry_drop(a, cmd, list, json_string_value(entry)) : rv;
    }
    json_array_foreach(put, i, entry)
    {
        rv = rv == 0 ? entry_put(a, cmd, list, json_str(entry, "name"), entry) : rv;
    }
    json_object_foreach(put, name, entry)
    {
        rv = rv == 0 ? entry_put(a, cmd, list, name, entry) : rv;
    }
    return rv;
}

static int kind_check(struct apply *a, const json_t *cmd)
{
    const char *id = json_str_or(cmd, "id", "");
    return dir_kind_find(json_str(cmd, "kind")) == DIR_METADEF &&
                   strlen(id) == META_IMAGE_ID_SIZE && strchr(id, '/') == NULL
               ? 0
               : apply_refuse(a, TSR_EINVAL, "Not a namespace of metadata definitions.");
}

int apply_metadef_put(struct apply *a, const json_t *cmd)
{
    int rv = kind_check(a, cmd);
    rv = rv == 0 ? apply_dir_put(a, cmd) : rv;
    for (enum metadef_list list = 0; rv == 0 && list < METADEF_LISTS; list++) {
        rv = list_change(a, cmd, list);
    }
    return rv;
}

int apply_metadef_delete(struct apply *a, const json_t *cmd)
{
    char prefix[META_IMAGE_ID_SIZE + 2];
    int rv = kind_check(a, cmd);
    rv = rv == 0 ? apply_dir_delete(a, cmd) : rv;
    if (rv == 0) {
        memcpy(prefix, json_str(cmd, "id"), META_IMAGE_ID_SIZE);
        memcpy(prefix + META_IMAGE_ID_SIZE, "/", 2);
        rv = drop_all(a, prefix);
    }
    return rv;
}
