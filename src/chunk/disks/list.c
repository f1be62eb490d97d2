#include "chunk/disks/list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/json.h"
#include "tessera/base/str.h"
#include "tessera/sys/mounts.h"

enum { LIST_VERSION = 1, LIST_BYTES_MAX = 256 * 1024 };

/* --- paths ---------------------------------------------------------------------------------- */

const char *disk_join(char out[DISK_FILE_PATH], const char *dir, const char *name)
{
    bool alone = name[0] == '/' || dir[0] == '\0';
    const char *slash = alone ? "" : "/";
    if (snprintf(out, DISK_FILE_PATH, "%s%s%s", alone ? "" : dir, slash, name) >= DISK_FILE_PATH) {
        out[0] = '\0'; /* no file has this name */
    }
    return out;
}

/* Removes "/." and needless slashes. */
static void simplify(char *path)
{
    char *to = path;
    for (const char *p = path; *p != '\0'; p++) {
        const char *next = p + (p[1] == '.' ? 2 : 1);
        if (*p == '/' && (*next == '/' || *next == '\0')) {
            p = next - 1;
        } else {
            *to++ = *p;
        }
    }
    *to = '\0';
}

static char *full_path(char out[DISK_FILE_PATH], const char *data_dir, const char *path)
{
    (void)disk_join(out, data_dir, path);
    simplify(out);
    return out;
}

static bool is_text(const char *path)
{
    for (const char *p = path; *p != '\0'; p++) {
        if ((unsigned char)*p < ' ' || *p == 0x7f) {
            return false;
        }
    }
    return utf8_valid(path, strlen(path));
}

int disk_path_clean(const char *data_dir, const char *path, char out[DISK_PATH], struct err *err)
{
    char full[DISK_FILE_PATH];
    if (path == NULL || !is_text(path) || !str_copy(out, DISK_PATH, path)) {
        return err_set(err, TSR_EINVAL,
                       "the path of a disk must be one line of UTF-8 below %d bytes", DISK_PATH);
    }
    simplify(out);
    if (strcmp(out, full_path(full, data_dir, DISK_BLOBS)) == 0) {
        (void)str_copy(out, DISK_PATH, DISK_BLOBS);
    } else if (out[0] != '/' || strstr(disk_join(full, out, ""), "/../") != NULL) {
        return err_set(err, TSR_EINVAL, "\"%s\" is not an absolute path below / without \"..\"",
                       path);
    }
    return 0;
}

int disk_paths_apart(const char *data_dir, const char *path, const char *other, struct err *err)
{
    char a[DISK_FILE_PATH], b[DISK_FILE_PATH];
    if (strcmp(full_path(a, data_dir, path), full_path(b, data_dir, other)) == 0) {
        return err_set(err, TSR_EINVAL, "the disk %s is named twice", a);
    }
    if (mounts_below(a, b)) {
        return err_set(err, TSR_EINVAL, "%s is inside the disk %s", a, b);
    }
    return mounts_below(b, a) ? err_set(err, TSR_EINVAL, "the disk %s is inside %s", b, a) : 0;
}

int disks_check_paths(const char *data_dir, const char *const *paths, size_t count, struct err *err)
{
    char path[DISK_PATH] = "";
    for (size_t i = 0; i < count; i++) {
        int rv = disk_path_clean(data_dir, paths[i], path, err);
        if (rv != 0) {
            return rv;
        }
        rv = disk_paths_apart(data_dir, path, DISK_BLOBS, err);
        if (rv != 0) {
            return rv;
        }
        for (size_t k = 0; k < i; k++) {
            rv = disk_paths_apart(data_dir, path, paths[k], err);
            if (rv != 0) {
                return rv;
            }
        }
    }
    return 0;
}

/* --- the list ------------------------------------------------------------------------------- */

struct disk_entry *disk_list_find(struct disk_list *list, const char *path)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->entries[i].path, path) == 0) {
            return &list->entries[i];
        }
    }
    return NULL;
}

void disk_list_delete(struct disk_list *list, struct disk_entry *entry)
{
    if (entry != NULL) {
        list->count--;
        memmove(entry, entry + 1, (size_t)(list->entries + list->count - entry) * sizeof(*entry));
    }
}

/* Two entries for one disk would make each chunk look like its own duplicate. */
static bool decode_entry(const json_t *json, struct disk_list *list)
{
    const char *uuid = json_str_or(json, "uuid", "");
    struct disk_entry e = {.host_id = (uint64_t)json_int(json, "host_id", 0),
                           .draining = json_bool(json, "draining", false),
                           .adopted = json_bool(json, "adopted", false),
                           .removed = json_bool(json, "removed", false)};
    if (list->count == DISKS_MAX ||
        disk_path_clean("", json_str(json, "path"), e.path, NULL) != 0 ||
        hex_decode(uuid, strlen(uuid), e.uuid, sizeof(e.uuid)) != 0 ||
        disk_list_find(list, e.path) != NULL) {
        return false;
    }
    for (size_t i = 0; i < list->count && !e.removed; i++) {
        if (!list->entries[i].removed &&
            memcmp(list->entries[i].uuid, e.uuid, sizeof(e.uuid)) == 0) {
            return false;
        }
    }
    list->entries[list->count++] = e;
    return true;
}

int disk_list_decode(const char *text, size_t size, struct disk_list *out)
{
    json_t *json = json_parse(text, size), *disks = json_arr(json, "disks");
    int64_t version = json_int(json, "version", 0);
    *out = (struct disk_list){.host_id = (uint64_t)json_int(json, "host_id", 0),
                              .volumes_wanted = json_bool(json, "volumes_wanted", false)};
    bool good =
        version == LIST_VERSION && json_array_size(disks) > 0 &&
        str_copy(out->cluster_id, sizeof(out->cluster_id), json_str_or(json, "cluster_id", ""));
    for (size_t i = 0; good && i < json_array_size(disks); i++) {
        good = decode_entry(json_array_get(disks, i), out);
    }
    json_decref(json);
    if (version > LIST_VERSION) {
        return TSR_ENOTSUP;
    }
    return good ? 0 : TSR_ECORRUPT;
}

char *disk_list_encode(const struct disk_list *list, size_t *size_out)
{
    json_t *json = json_pack("{s:i,s:s,s:I,s:b,s:[]}", "version", LIST_VERSION, "cluster_id",
                             list->cluster_id, "host_id", (json_int_t)list->host_id,
                             "volumes_wanted", list->volumes_wanted, "disks");
    bool good = json != NULL;
    for (size_t i = 0; good && i < list->count; i++) {
        const struct disk_entry *e = &list->entries[i];
        char uuid[2 * sizeof(e->uuid) + 1];
        hex_encode(e->uuid, sizeof(e->uuid), uuid);
        json_t *entry = json_pack("{s:s,s:s,s:I,s:b,s:b,s:b}", "path", e->path, "uuid", uuid,
                                  "host_id", (json_int_t)e->host_id, "draining", e->draining,
                                  "adopted", e->adopted, "removed", e->removed);
        good = json_array_append_new(json_arr(json, "disks"), entry) == 0;
    }
    char *text = good ? json_text(json, size_out) : NULL;
    json_decref(json);
    return text;
}

static int read_list(struct fs *fs, const char *path, struct disk_list *out)
{
    char *text = NULL;
    size_t size = 0;
    int rv = fs_read_file(fs, path, LIST_BYTES_MAX, &text, &size);
    if (rv != 0) {
        return rv;
    }
    rv = disk_list_decode(text, size, out);
    free(text);
    return rv;
}

int disk_list_read(struct fs *fs, const char *data_dir, struct disk_list *out, struct err *err)
{
    char path[DISK_FILE_PATH];
    int rv = read_list(fs, disk_join(path, data_dir, DISK_LIST_FILE), out);
    if (rv == TSR_ECORRUPT || rv == TSR_ETOOBIG) {
        return err_set(err, TSR_ECORRUPT,
                       "disks.json in data_dir is damaged: rename it, name all disks in the "
                       "setting `disks`, and start again");
    }
    if (rv == TSR_ENOTSUP) {
        return err_set(err, rv, "disks.json in data_dir was written by a newer version");
    }
    return rv == 0 || rv == TSR_ENOENT
               ? rv
               : err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
}

int disk_list_write(struct fs *fs, const char *data_dir, const struct disk_list *list,
                    struct err *err)
{
    char path[DISK_FILE_PATH];
    size_t size = 0;
    char *text = disk_list_encode(list, &size);
    (void)disk_join(path, data_dir, DISK_LIST_FILE);
    int rv = text != NULL ? fs_write_file(fs, path, text, size) : TSR_ENOMEM;
    free(text);
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be written: %s", path, err_text(rv));
}

int disks_each_listed(struct fs *fs, const char *data_dir, void (*cb)(void *arg, const char *path),
                      void *arg, struct err *err)
{
    char path[DISK_FILE_PATH];
    struct disk_list list = {0};
    int rv = disk_list_read(fs, data_dir, &list, err);
    for (size_t i = 0; rv == 0 && i < list.count; i++) {
        if (!list.entries[i].removed) {
            cb(arg, disk_join(path, data_dir, list.entries[i].path));
        }
    }
    return rv;
}
