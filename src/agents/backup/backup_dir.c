#include "agents/backup/backup_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/observer.h"
#include "tessera/model/backup_file.h"

enum { FORMAT_VERSION = 1, FORMAT_MAX = 65536 };
static const char format_name[] = "tessera-backup";

const char *backup_dir_path(const struct backup_dir *dir, const char *name,
                            char out[USER_FILE_ROOM])
{
    (void)snprintf(out, USER_FILE_ROOM, "%s/%.*s", dir->path,
                   (int)(USER_FILE_ROOM - 2 - strlen(dir->path)), name);
    return out;
}

static bool has_file(const struct backup_dir *dir, const char *name)
{
    char path[USER_FILE_ROOM];
    return access(backup_dir_path(dir, name, path), F_OK) == 0;
}

static bool ends_with(const char *name, const char *end)
{
    size_t size = strlen(name), end_size = strlen(end);
    return size > end_size && strcmp(name + size - end_size, end) == 0;
}

/* --- format.json ---------------------------------------------------------------------------- */

int backup_dir_parse_format(const char *text, size_t size, char cluster_id_out[64])
{
    json_auto_t *format = json_parse(text, size);
    int64_t version = json_int(format, "version", 0);
    const char *id = json_str_or(format, "cluster_id", "");
    cluster_id_out[0] = '\0';
    if (strcmp(json_str_or(format, "format", ""), format_name) != 0 || version < 1) {
        return TSR_ECORRUPT;
    }
    if (version > FORMAT_VERSION) {
        return TSR_ENOTSUP;
    }
    if (id[0] == '\0' || strlen(id) >= 64 || id[strspn(id, "0123456789abcdef-")] != '\0') {
        return TSR_ECORRUPT;
    }
    (void)str_copy(cluster_id_out, 64, id);
    return 0;
}

static int read_format(struct backup_dir *dir)
{
    char path[USER_FILE_ROOM];
    char_auto_t *text = NULL;
    size_t size = 0;
    dir->cluster_id[0] = '\0';
    int rv = fs_read_file(fs_real(), backup_dir_path(dir, "format.json", path), FORMAT_MAX, &text,
                          &size);
    if (rv != 0) {
        return rv == TSR_ETOOBIG ? TSR_ECORRUPT : rv;
    }
    return backup_dir_parse_format(text, size, dir->cluster_id);
}

/* A host's image directory has folders of the same names, but also an identity. */
static bool has_objects(const struct backup_dir *dir)
{
    return has_file(dir, "manifests") && has_file(dir, "lock") && !has_file(dir, "identity");
}

bool backup_dir_is(const char *path)
{
    struct backup_dir dir;
    if (!str_copy(dir.path, sizeof(dir.path), path)) {
        return false;
    }
    int rv = read_format(&dir);
    return rv == 0 || rv == TSR_ENOTSUP || has_objects(&dir);
}

bool backup_dir_holds(const char *file, char dir_out[USER_FILE_ROOM])
{
    char copy[USER_FILE_ROOM];
    return !user_file_is_standard(file) && str_copy(copy, sizeof(copy), file) &&
           str_copy(dir_out, USER_FILE_ROOM, dirname(copy)) && backup_dir_is(dir_out);
}

int backup_dir_init(struct backup_dir *dir, const char *cluster_id, struct err *err)
{
    char path[USER_FILE_ROOM], text[200];
    int size = snprintf(text, sizeof(text),
                        "{\"format\": \"%s\", \"version\": %d, \"cluster_id\": \"%.64s\"}\n",
                        format_name, FORMAT_VERSION, cluster_id);
    int rv = backup_dir_parse_format(text, (size_t)size, dir->cluster_id);
    if (rv != 0) {
        return err_set(err, TSR_EINVAL, "the backup names no cluster");
    }
    (void)chmod(dir->path, 0700); /* some file systems have no modes */
    rv = fs_write_file(fs_real(), backup_dir_path(dir, "format.json", path), text, (size_t)size);
    return rv == 0 ? 0 : err_set(err, rv, "format.json cannot be written: %s", err_text(rv));
}

/* --- opening -------------------------------------------------------------------------------- */

static int refuse_foreign(void *arg, const char *name, bool is_dir)
{
    static const char *const harmless[] = {"lock", "lost+found", "format.json.tmp"};
    (void)arg;
    (void)is_dir;
    for (size_t i = 0; i < array_len(harmless); i++) {
        if (strcmp(name, harmless[i]) == 0) {
            return 0;
        }
    }
    return name[0] == '.' || ends_with(name, ".backup.part") ? 0 : TSR_EEXIST;
}

/* Later runs delete files here, so it must be empty, or be ours and have lost its format.json. */
static int check_for_init(const struct backup_dir *dir, struct err *err)
{
    int rv = has_objects(dir) ? 0 : fs_list(fs_real(), dir->path, refuse_foreign, NULL);
    if (rv == TSR_EEXIST) {
        return err_set(err, rv, "--init needs an empty directory");
    }
    return rv == 0 ? 0 : err_set(err, rv, "it cannot be listed: %s", err_text(rv));
}

bool backup_dir_has_backups(const char *path)
{
    DIR *list = opendir(path);
    const struct dirent *entry;
    bool found = false;
    while (list != NULL && !found && (entry = readdir(list)) != NULL) {
        found = backup_folder_is_backup(entry->d_name);
    }
    if (list != NULL) {
        (void)closedir(list);
    }
    return found;
}

static int check_format(struct backup_dir *dir, enum backup_dir_use use, struct err *err)
{
    int rv = read_format(dir);
    if (rv == TSR_ENOTSUP) {
        return err_set(err, rv, "a newer version of Tessera wrote this directory");
    }
    if (rv == 0 || (use == BACKUP_DIR_READ && rv != TSR_EFORBIDDEN && has_objects(dir))) {
        return 0;
    }
    if (rv != TSR_ENOENT && rv != TSR_ECORRUPT) {
        return err_set(err, rv, "format.json cannot be read: %s", err_text(rv));
    }
    if (use == BACKUP_DIR_INIT) {
        return check_for_init(dir, err);
    }
    if (has_objects(dir)) {
        return err_set(
            err, TSR_ECORRUPT,
            "format.json is %s; `tessera backup create %s --data --init` writes it again",
            rv == TSR_ENOENT ? "missing" : "damaged", dir->path);
    }
    if (backup_dir_has_backups(dir->path)) {
        return err_set(
            err, TSR_ENOENT,
            "its backups have no image data, because they were made without --data. This "
            "command needs a directory that `backup create --data --init` has begun");
    }
    return err_set(
        err, TSR_ENOENT,
        "this is no directory of backups with image data, because it has no valid format.json. Is "
        "its disk mounted?");
}

int backup_dir_check_lock(const struct backup_dir *dir, struct err *err)
{
    char path[USER_FILE_ROOM];
    struct stat named, held;
    if (stat(backup_dir_path(dir, "lock", path), &named) != 0 || fstat(dir->lock, &held) != 0 ||
        named.st_ino != held.st_ino || named.st_dev != held.st_dev) {
        return err_set(
            err, TSR_ECONFLICT,
            "its file `lock` was removed or replaced during the run. Is its disk still mounted?");
    }
    return 0;
}

/* Returns 0 or errno. */
static int take_lock(struct backup_dir *dir, bool alone)
{
    char path[USER_FILE_ROOM];
    int how = alone ? LOCK_EX : LOCK_SH;
    dir->lock = open(backup_dir_path(dir, "lock", path),
                     (alone ? O_RDWR : O_RDONLY) | O_CREAT | O_CLOEXEC, 0600);
    if (dir->lock < 0) {
        return errno;
    }
    if (flock(dir->lock, how | LOCK_NB) == 0) {
        return 0;
    }
    if (!part_is_taken(errno)) {
        return errno;
    }
    observer_problem("waiting for another program, which holds %s", path);
    return flock(dir->lock, how) == 0 ? 0 : errno;
}

int backup_dir_open(struct backup_dir *dir, const char *path, enum backup_dir_use use,
                    struct err *err)
{
    *dir = (struct backup_dir){.lock = -1};
    if (path[0] == '\0' || !str_copy(dir->path, sizeof(dir->path), path)) {
        return err_set(err, TSR_EINVAL, "the path is empty or too long");
    }
    struct stat st;
    if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode)) {
        return err_set(err, TSR_EINVAL, "this is a file, but a directory of backups is needed");
    }
    int rv = check_format(dir, use, err); /* first, so that other directories get no lock file */
    if (rv != 0) {
        return rv;
    }
    int error = take_lock(dir, use != BACKUP_DIR_READ);
    if (error != 0 && use != BACKUP_DIR_READ) {
        return err_set(err, TSR_EIO, "it cannot be locked: %s", strerror(error));
    }
    if (use != BACKUP_DIR_READ && (rv = backup_dir_check_lock(dir, err)) != 0) {
        return rv;
    }
    return check_format(dir, use, err);
}

void backup_dir_close(struct backup_dir *dir)
{
    if (dir->path[0] != '\0' && dir->lock >= 0) {
        (void)close(dir->lock);
    }
    dir->lock = -1;
}

/* --- the last run --------------------------------------------------------------------------- */

int64_t backup_dir_time_us(const struct timespec *time)
{
    bool fits = time->tv_sec > 0 && time->tv_sec < INT64_MAX / 1000000;
    return fits ? (int64_t)time->tv_sec * 1000000 + time->tv_nsec / 1000 : 0;
}

struct last_run {
    const struct backup_dir *dir;
    int64_t us;
};

/* A file that claims to be from the future says nothing. */
static int note_run(void *arg, const char *name, bool is_dir)
{
    struct last_run *last = arg;
    char path[USER_FILE_ROOM];
    struct stat st;
    if (!is_dir && backup_folder_is_backup(name) &&
        stat(backup_dir_path(last->dir, name, path), &st) == 0 && st.st_mtime <= time(NULL) + 1) {
        int64_t us = backup_dir_time_us(&st.st_mtim);
        last->us = us > last->us ? us : last->us;
    }
    return 0;
}

int64_t backup_dir_last_run_us(const struct backup_dir *dir)
{
    struct last_run last = {.dir = dir};
    (void)fs_list(fs_real(), dir->path, note_run, &last);
    return last.us;
}

/* --- the images of one ---------------------------------------------------------------------- */

struct walk {
    backup_image_fn fn;
    void *arg;
    int said; /* by @fn */
    bool damaged;
};

static bool visit_record(void *arg, const struct backup_record *record)
{
    static const char *const members[] = {"id", "manifest", "name", "size", NULL};
    struct walk *w = arg;
    if (record->db != STREAM_DB_IMAGE) {
        return true;
    }
    json_auto_t *value = json_parse_members(record->text, record->size, members);
    const char *hex = json_str(value, "manifest");
    struct backup_image image = {.id = json_str_or(value, "id", ""),
                                 .name = json_str_or(value, "name", ""),
                                 .has_data = hex != NULL,
                                 .size = json_int(value, "size", -1),
                                 .text = record->text,
                                 .text_size = record->size};
    w->damaged =
        !uuid_valid(image.id) ||
        (hex != NULL && (image.size < 0 || hex_decode(hex, strlen(hex), image.manifest.bytes,
                                                      sizeof(image.manifest.bytes)) != 0));
    if (!w->damaged) {
        w->said = w->fn(w->arg, &image);
    }
    return !w->damaged && w->said == 0;
}

int backup_dir_each_image(const struct backup_dir *dir, const char *file, backup_image_fn fn,
                          void *arg, struct err *err)
{
    char path[USER_FILE_ROOM];
    struct walk w = {.fn = fn, .arg = arg};
    int rv = backup_facts_each_record(backup_dir_path(dir, file, path), visit_record, &w, err);
    if (w.damaged) {
        rv = err_set(err, TSR_ECORRUPT, "the record of an image is damaged");
    }
    return rv == 0 ? w.said : err_wrap(err, rv, file);
}
