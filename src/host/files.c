/* What a host keeps about itself in host.json, and the other small files below data_dir
 * (docs/formats.md). */
#include "tessera/host/files.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/reset.h"

enum { FILE_MAX = 64 * 1024, JSON_FILE_MAX = 1024 * 1024 };

void path_join(char out[PATH_BYTES], const char *a, const char *b)
{
    /* Its setting limits the length of data_dir, and we choose the names below it, so they fit. */
    bool fits = str_copy(out, PATH_BYTES, a) && strlen(out) + 1 + strlen(b) < PATH_BYTES;
    tsr_assert(fits);
    strcat(out, "/");
    strcat(out, b);
}

/* Nothing on this host can replace the file. In a cluster of one host, joining again is no way out.
 */
int host_files_lost(struct err *err, const char *name, const char *what)
{
    return err_set(err, TSR_ECORRUPT,
                   "%s in data_dir %s: put this host's own file back from a copy or, if the "
                   "cluster has other hosts, run `tessera host reset` and join again",
                   name, what);
}

/* host.json is the last file that forming a cluster writes. Only a running member makes the
 * metadata store. */
static bool was_member(struct fs *fs, const char *data_dir)
{
    char path[PATH_BYTES];
    struct fs_stat st;
    path_join(path, data_dir, "meta/data.mdb");
    return fs_stat(fs, path, &st) == 0;
}

int host_files_load_identity(struct fs *fs, const char *data_dir, struct host_files *out,
                             struct err *err)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    memset(out, 0, sizeof(*out));
    path_join(path, data_dir, "host.json");
    int rv = fs_read_file(fs, path, FILE_MAX, &text, &size);
    if (rv == TSR_ENOENT && was_member(fs, data_dir)) {
        return host_files_lost(err, "host.json",
                               "is missing, but there is a metadata store beside it");
    }
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
    }
    json_auto_t *j = json_parse(text, size);
    (void)str_copy(out->me.cluster_id, sizeof(out->me.cluster_id),
                   json_str_or(j, "cluster_id", ""));
    (void)str_copy(out->me.name, sizeof(out->me.name), json_str_or(j, "name", ""));
    out->me.host_id = (uint64_t)json_int(j, "host_id", 0);
    out->me.raft_id = (uint64_t)json_int(j, "raft_id", 0);
    out->me.chunk_bytes = (uint32_t)json_int(j, "chunk_bytes", 0);
    out->fresh = json_bool(j, "fresh", false);
    out->discard = json_bool(j, "discard", false);
    out->discard_index = json_bool(j, "discard_index", false);
    const json_t *rebuilt = json_obj(j, "rebuilt");
    (void)str_copy(out->rebuilt_code, sizeof(out->rebuilt_code), json_str_or(rebuilt, "code", ""));
    (void)str_copy(out->rebuilt_reason, sizeof(out->rebuilt_reason),
                   json_str_or(rebuilt, "reason", ""));
    out->forking = json_bool(j, "forking", false);
    rv = lineage_parse(json_object_get(j, "lineage"), &out->lineage);
    if (rv != 0 || (out->forking && out->lineage.count == 0) || out->me.host_id == 0 ||
        out->me.raft_id == 0 || out->me.chunk_bytes == 0) {
        return host_files_lost(err, "host.json", "is damaged");
    }
    return 0;
}

int host_files_store_identity(struct fs *fs, const char *data_dir, const struct host_files *f)
{
    json_auto_t *j =
        json_pack("{s:s,s:s,s:I,s:I,s:I}", "cluster_id", f->me.cluster_id, "name", f->me.name,
                  "host_id", (json_int_t)f->me.host_id, "raft_id", (json_int_t)f->me.raft_id,
                  "chunk_bytes", (json_int_t)f->me.chunk_bytes);
    if (f->lineage.count > 0) {
        json_object_set_new(j, "lineage", lineage_json(&f->lineage));
        json_set_bool(j, "forking", f->forking);
    }
    if (f->fresh) {
        json_set_bool(j, "fresh", true);
    }
    if (f->discard) {
        json_set_bool(j, "discard", true);
        json_set_bool(j, "discard_index", f->discard_index);
    }
    if (f->rebuilt_code[0] != '\0') {
        json_object_set_new(
            j, "rebuilt",
            json_pack("{s:s,s:s}", "code", f->rebuilt_code, "reason", f->rebuilt_reason));
    }
    return j != NULL ? host_files_write_json(fs, data_dir, "host.json", j) : TSR_ENOMEM;
}

static const char room_file[] = "first-start.room";

int host_files_keep_room(struct fs *fs, const char *data_dir, int64_t bytes)
{
    char path[PATH_BYTES];
    struct fs_file *file = NULL;
    path_join(path, data_dir, room_file);
    int rv = fs_open(fs, path, FS_WRITE | FS_CREATE, &file);
    if (rv == 0) {
        rv = fs_allocate(fs, file, bytes);
    }
    if (rv == 0) {
        rv = fs_sync(fs, file); /* its name becomes durable with host.json */
    }
    fs_close(fs, file);
    if (rv != 0) {
        host_files_free_room(fs, data_dir);
    }
    return rv;
}

void host_files_free_room(struct fs *fs, const char *data_dir)
{
    char path[PATH_BYTES];
    path_join(path, data_dir, room_file);
    (void)fs_unlink(fs, path); /* mostly there is none */
}

int host_files_write_json(struct fs *fs, const char *dir, const char *name, const json_t *value)
{
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, dir, name);
    if (value == NULL) {
        int rv = fs_unlink(fs, path);
        return rv == TSR_ENOENT ? 0 : rv;
    }
    char_auto_t *text = json_text(value, &size);
    return text != NULL ? fs_write_file(fs, path, text, size) : TSR_ENOMEM;
}

json_t *host_files_read_json(struct fs *fs, const char *dir, const char *name)
{
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, dir, name);
    if (fs_read_file(fs, path, JSON_FILE_MAX, &text, &size) != 0) {
        return NULL;
    }
    return json_parse(text, size);
}

struct folder {
    struct fs *fs;
    const char *path;
};

static int remove_entry(void *arg, const char *name, bool is_dir)
{
    const struct folder *folder = arg;
    char path[PATH_BYTES];
    if (reset_keeps_entry(name)) {
        return 0;
    }
    path_join(path, folder->path, name);
    return is_dir ? remove_tree(folder->fs, path) : fs_unlink(folder->fs, path);
}

int remove_tree(struct fs *fs, const char *path)
{
    int rv = fs_list(fs, path, remove_entry, &(struct folder){fs, path});
    if (rv == TSR_ENOENT) {
        return 0;
    }
    return rv != 0 || reset_keeps_directory(path) ? rv : fs_unlink(fs, path);
}
