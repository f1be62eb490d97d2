#include "agents/volume/record.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/observer.h"
#include "tessera/sys/fs.h"

enum { FORMAT = 1, RECORD_BYTES_MAX = 1 << 20, LOCK_WAIT_MS = 600000, LOCK_PAUSE_MS = 100 };

/* Release 0.3.0 must neither format nor delete an occupied volume, so a flag tells that stage. */
static const char *const stages[] = {
    [VOLUME_NEW] = "new",       [VOLUME_OCCUPIED] = "in-use",   [VOLUME_ADOPTED] = "adopted",
    [VOLUME_IN_USE] = "in-use", [VOLUME_DRAINING] = "draining", [VOLUME_RELEASED] = "released",
};

/* --- the directory -------------------------------------------------------------------------- */

/* The daemon must be able to pass through, whatever the umask is. */
static int make_dirs(const char *dir, struct err *err)
{
    char path[VOLUME_PATH];
    for (size_t size = 0; dir[size] != '\0';) {
        size += 1 + strcspn(dir + size + 1, "/");
        (void)snprintf(path, sizeof(path), "%.*s", (int)size, dir);
        if (mkdir(path, 0755) == 0 ? chmod(path, 0755) != 0 : errno != EEXIST) {
            return err_set(err, TSR_EIO, "%s cannot be created: %s", path, strerror(errno));
        }
        (void)snprintf(path, sizeof(path), "%.*s/host.json", (int)size, dir);
        if (access(path, F_OK) == 0) {
            return err_set(err, TSR_EINVAL, "mount_dir %s must lie outside data_dir", dir);
        }
    }
    return 0;
}

/* Whoever may rename a directory above @dir could redirect a mount. The sticky bit forbids that. */
static int check_parents(const char *dir, struct err *err)
{
    char path[PATH_MAX];
    struct stat st;
    (void)str_copy(path, sizeof(path), dir);
    for (char *slash; (slash = strrchr(path, '/')) != NULL && slash != path;) {
        *slash = '\0';
        if (stat(path, &st) != 0 || st.st_uid != 0 ||
            ((st.st_mode & (S_IWGRP | S_IWOTH)) != 0 && (st.st_mode & S_ISVTX) == 0)) {
            return err_set(err, TSR_EFORBIDDEN,
                           "mount_dir lies in %.150s, which users other than root can change",
                           path);
        }
    }
    return 0;
}

int records_prepare(struct volume_settings *s, struct err *err)
{
    char path[PATH_MAX];
    struct stat st;
    int rv = make_dirs(s->mount_dir, err);
    if (rv != 0) {
        return rv;
    }
    if (realpath(s->mount_dir, path) == NULL || stat(path, &st) != 0 || !S_ISDIR(st.st_mode) ||
        st.st_uid != 0 || (st.st_mode & (S_IWGRP | S_IWOTH)) != 0) {
        return err_set(err, TSR_EFORBIDDEN,
                       "mount_dir %s must be a directory that only root can change", s->mount_dir);
    }
    if ((rv = check_parents(path, err)) != 0) {
        return rv;
    }
    if (!str_copy(s->mount_dir, sizeof(s->mount_dir), path)) {
        return err_set(err, TSR_EINVAL, "the real path of mount_dir is too long");
    }
    (void)snprintf(path, sizeof(path), "%s/.state", s->mount_dir);
    rv = fs_mkdir(fs_real(), path);
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be created: %s", path, err_text(rv));
    }
    rv = fs_sync_dir(fs_real(), s->mount_dir);
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be created: %s", path, err_text(rv));
    }
    return 0;
}

int records_lock(const struct volume_settings *s, struct err *err)
{
    char path[VOLUME_PATH];
    (void)snprintf(path, sizeof(path), "%s/.state", s->mount_dir);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return err_set(err, TSR_EIO, "%s cannot be opened: %s", path, strerror(errno));
    }
    for (int ms = 0; ms < LOCK_WAIT_MS; ms += LOCK_PAUSE_MS) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
            return fd;
        }
        if (ms == 20 * LOCK_PAUSE_MS) {
            observer_tell(NOTICE_PAUSE, "waiting for another volume command");
        }
        (void)usleep(LOCK_PAUSE_MS * 1000);
    }
    (void)close(fd);
    return err_set(err, TSR_EBUSY, "another volume command has run for ten minutes");
}

/* --- the list ------------------------------------------------------------------------------- */

struct volume *records_find(struct volume *list, const char *id)
{
    while (list != NULL && strcmp(list->id, id) != 0) {
        list = list->next;
    }
    return list;
}

struct volume *records_add(const struct volume_settings *s, struct volume **list, const char *id,
                           enum volume_stage stage)
{
    struct volume *v = tsr_need(calloc(1, sizeof(*v)));
    tsr_assert(uuid_valid(id));
    v->stage = stage;
    (void)str_copy(v->id, sizeof(v->id), id);
    (void)snprintf(v->dir, sizeof(v->dir), "%s/%.36s", s->mount_dir, id);
    (void)snprintf(v->file, sizeof(v->file), "%s/.state/%.36s", s->mount_dir, id);
    while (*list != NULL) {
        list = &(*list)->next;
    }
    *list = v;
    return v;
}

void records_free(struct volume **list)
{
    while (*list != NULL) {
        struct volume *v = *list;
        *list = v->next;
        json_decref(v->connection);
        json_decref(v->device);
        json_decref(v->cloud);
        free(v);
    }
}

static int64_t count_of(const json_t *record, const char *key)
{
    int64_t count = json_int(record, key, 0);
    return count < 0 ? 0 : count > INT32_MAX ? INT32_MAX : count;
}

static int record_load(struct volume *v, struct err *err)
{
    char_auto_t *text = NULL;
    size_t size;
    int rv = fs_read_file(fs_real(), v->file, RECORD_BYTES_MAX, &text, &size);
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read: %s", v->file, err_text(rv));
    }
    json_auto_t *in = json_parse(text, size);
    if (json_int(in, "format", FORMAT) > FORMAT) {
        rv = err_set(err, TSR_EVERSION, "a newer version of tessera wrote %s", v->file);
    }
    for (size_t i = 0; i < array_len(stages); i++) {
        if (strcmp(json_str_or(in, "stage", ""), stages[i]) == 0) {
            v->stage = (enum volume_stage)i;
        }
    }
    if (v->stage == VOLUME_IN_USE && json_bool(in, "occupied", false)) {
        v->stage = VOLUME_OCCUPIED;
    }
    (void)str_copy(v->ordered, sizeof(v->ordered), json_str_or(in, "ordered", ""));
    (void)str_copy(v->project, sizeof(v->project), json_str_or(in, "project", ""));
    (void)str_copy(v->attachment, sizeof(v->attachment), json_str_or(in, "attachment", ""));
    v->connection = json_incref(json_obj(in, "connection"));
    v->size_gib = json_int(in, "size_gib", 0);
    v->device = json_incref(json_obj(in, "device"));
    v->untried = json_bool(in, "untried", false);
    v->failed_mounts = count_of(in, "failed_mounts");
    v->failed_growths = count_of(in, "failed_growths");
    v->failed_growth_s = json_int(in, "failed_growth_s", 0);
    v->trimmed_s = json_int(in, "trimmed_s", 0);
    return rv;
}

int records_load(const struct volume_settings *s, struct volume **list, struct err *err)
{
    char path[VOLUME_PATH];
    struct dirent **names;
    (void)snprintf(path, sizeof(path), "%s/.state", s->mount_dir);
    int count = scandir(path, &names, NULL, alphasort), rv = 0;
    if (count < 0) {
        return err_set(err, TSR_EIO, "%s cannot be read: %s", path, strerror(errno));
    }
    for (int i = 0; i < count; i++) {
        if (rv == 0 && uuid_valid(names[i]->d_name)) {
            rv = record_load(records_add(s, list, names[i]->d_name, VOLUME_IN_USE), err);
        }
        free(names[i]);
    }
    free(names);
    return rv;
}

/* --- one volume ----------------------------------------------------------------------------- */

int record_save(const struct volume *v, struct err *err)
{
    size_t size;
    json_auto_t *out = tsr_need(json_pack(
        "{s:i,s:s,s:s,s:s,s:O?,s:O?}", "format", FORMAT, "stage", stages[v->stage], "project",
        v->project, "attachment", v->attachment, "connection", v->connection, "device", v->device));
    (void)json_set_bool(out, "occupied", v->stage == VOLUME_OCCUPIED);
    (void)json_set_bool(out, "untried", v->untried);
    (void)json_set_str(out, "ordered", v->ordered);
    (void)json_set_int(out, "size_gib", v->size_gib);
    (void)json_set_int(out, "trimmed_s", v->trimmed_s);
    (void)json_set_int(out, "failed_mounts", v->failed_mounts);
    (void)json_set_int(out, "failed_growths", v->failed_growths);
    (void)json_set_int(out, "failed_growth_s", v->failed_growth_s);
    char_auto_t *text = tsr_need(json_text(out, &size));
    int rv = fs_write_file(fs_real(), v->file, text, size);
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be written: %s", v->file, err_text(rv));
}

int record_enter(struct volume *v, enum volume_stage stage, struct err *err)
{
    enum volume_stage former = v->stage;
    v->stage = stage;
    int rv = record_save(v, err);
    if (rv != 0) {
        v->stage = former;
    }
    return rv;
}

bool record_is_unformatted(enum volume_stage stage)
{
    return stage == VOLUME_NEW || stage == VOLUME_OCCUPIED;
}

const char *record_device(const struct volume *v)
{
    return json_str_or(v->device, "path", "");
}

void record_forget(struct volume *v)
{
    (void)rmdir(v->dir);
    (void)unlink(v->file);
    v->gone = true;
}
