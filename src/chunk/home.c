#include "tessera/chunk/home.h"

#include <stdio.h>
#include <stdlib.h>

#include "chunk/disks/list.h"
#include "tessera/base/json.h"
#include "tessera/base/str.h"

enum { NOTE_MAX = 4096, NOTE_PATH = DISK_FILE_PATH };

static const char note_name[] = "generation.json";

void chunk_home_init(struct chunk_home *home, struct fs *fs, const char *data_dir)
{
    home->fs = fs;
    (void)str_copy(home->data_dir, sizeof(home->data_dir), data_dir);
    (void)snprintf(home->dir, sizeof(home->dir), "%s/blobs", data_dir);
}

int chunk_home_owner(const struct chunk_home *home, struct chunk_owner *out)
{
    struct disk_list list;
    int rv = disk_list_read(home->fs, home->data_dir, &list, NULL);
    if (rv != 0) {
        return rv == TSR_ENOENT ? chunk_owner_read(home->fs, home->dir, out) : rv;
    }
    *out = (struct chunk_owner){.host_id = list.host_id};
    (void)str_copy(out->cluster_id, sizeof(out->cluster_id), list.cluster_id);
    return disk_list_is_empty(home->fs, home->data_dir, &list) ? TSR_ENOENT : 0;
}

int chunk_home_take(const struct chunk_home *home, const char *cluster_id, uint64_t host_id,
                    struct err *err)
{
    struct disk_list list;
    int rv = disk_list_read(home->fs, home->data_dir, &list, err);
    if (rv == TSR_ENOENT) {
        return chunk_owner_take(home->fs, home->dir, cluster_id, host_id, err);
    }
    return rv == 0 ? disk_list_take(home->fs, home->data_dir, &list, cluster_id, host_id, err) : rv;
}

static const char *generation_path(const struct chunk_home *home, char out[NOTE_PATH])
{
    struct fs_stat st;
    bool listed = fs_stat(home->fs, disk_join(out, home->data_dir, DISK_LIST_FILE), &st) == 0;
    return disk_join(out, listed ? home->data_dir : home->dir, note_name);
}

/* If blobs/ has failed, the next start writes the note. */
int chunk_home_keep_generation(struct fs *fs, const char *data_dir, struct fs *blobs_fs)
{
    char blobs[NOTE_PATH], path[NOTE_PATH], *text = NULL;
    size_t size = 0;
    (void)disk_join(path, disk_join(blobs, data_dir, DISK_BLOBS), note_name);
    bool has_note = fs_read_file(blobs_fs, path, NOTE_MAX, &text, &size) == 0;
    (void)disk_join(path, data_dir, note_name);
    int rv = has_note ? fs_write_file(fs, path, text, size) : fs_unlink(fs, path);
    free(text);
    return rv == TSR_ENOENT ? 0 : rv;
}

void chunk_home_generation(const struct chunk_home *home, char *out, size_t size)
{
    char path[NOTE_PATH], *text = NULL;
    size_t length = 0;
    int rv = fs_read_file(home->fs, generation_path(home, path), NOTE_MAX, &text, &length);
    json_t *note = rv == 0 ? json_parse(text, length) : NULL;
    if (!str_copy(out, size, json_str_or(note, "id", ""))) {
        out[0] = '\0';
    }
    json_decref(note);
    free(text);
}

int chunk_home_set_generation(const struct chunk_home *home, const char *id)
{
    char path[NOTE_PATH];
    size_t size = 0;
    json_t *note = json_pack("{s:s}", "id", id);
    char *text = note != NULL ? json_text(note, &size) : NULL;
    int rv = text != NULL ? fs_write_file(home->fs, generation_path(home, path), text, size)
                          : TSR_ENOMEM;
    free(text);
    json_decref(note);
    return rv;
}

int chunk_home_scratch(const struct chunk_home *home, char *out, size_t size)
{
    return (size_t)snprintf(out, size, "%s/tmp", home->dir) < size ? 0 : TSR_ETOOBIG;
}
