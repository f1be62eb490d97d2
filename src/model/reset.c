#include "tessera/model/reset.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { PATH_ROOM = 2048, FOUND = 1 };

static const char note_name[] = "resetting";

/* Other files in data_dir, such as a log or the settings, are the operator's. host.json goes first
 * and meta/ last, because releases that know no reset refuse to start on one without the other. */
static const char *const state[] = {"host.json",
                                    "hosts.json",
                                    "init.json",
                                    "restore.json",
                                    "settings.json",
                                    "damage.json",
                                    "second-look.json",
                                    "first-start.room",
                                    "certs",
                                    "raft",
                                    "index",
                                    "blobs",
                                    "meta"};

static const char *join(char out[PATH_ROOM], const char *dir, const char *name)
{
    (void)snprintf(out, PATH_ROOM, "%.1700s/%.255s", dir, name);
    return out;
}

static int failed(struct err *err, int rv, const char *path, const char *what)
{
    return rv == 0 ? 0 : err_set(err, rv, "%.160s cannot be %s: %s", path, what, err_text(rv));
}

/* --- what moves ----------------------------------------------------------------------------- */

bool reset_keeps_directory(const char *path)
{
    char above[PATH_ROOM];
    struct stat link, target, parent;
    struct statx mount;
    if (lstat(path, &link) != 0 || stat(path, &target) != 0 || !S_ISDIR(target.st_mode)) {
        return false;
    }
    /* Only Linux 5.8 and later report a mount point on the same device. */
    return S_ISLNK(link.st_mode) ||
           (stat(join(above, path, ".."), &parent) == 0 && parent.st_dev != target.st_dev) ||
           (statx(AT_FDCWD, path, 0, 0, &mount) == 0 &&
            (mount.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0);
}

bool reset_keeps_entry(const char *name)
{
    return strcmp(name, "lost+found") == 0 || str_starts(name, RESET_FOLDER_PREFIX);
}

static int find_entry(void *arg, const char *name, bool is_dir)
{
    (void)is_dir;
    return !reset_keeps_entry(name) && str_copy(arg, PATH_ROOM, name) ? FOUND : 0;
}

struct search {
    struct fs *fs;
    const char *dir;
    bool top;
};

static int find_data(void *arg, const char *name, bool is_dir)
{
    const struct search *s = arg;
    char path[PATH_ROOM];
    if (s->top && (reset_keeps_entry(name) || strcmp(name, "identity") == 0 ||
                   strcmp(name, "tmp") == 0 || strcmp(name, "trash") == 0)) {
        return 0;
    }
    struct search below = {.fs = s->fs, .dir = join(path, s->dir, name)};
    return is_dir ? fs_list(s->fs, path, find_data, &below) : FOUND;
}

/* FOUND if the entry @name of data_dir, which is at @path, has something to move. blobs/ moves only
 * when it was read and has no data, because its identity would keep the host out of another
 * cluster. As one of several disks it stays, like the others and their list. */
static int must_move(struct fs *fs, const char *data_dir, const char *name, const char *path,
                     struct err *err)
{
    char entry[PATH_ROOM];
    struct stat st;
    bool images = strcmp(name, "blobs") == 0;
    if (images && lstat(join(entry, data_dir, "disks.json"), &st) == 0) {
        return 0;
    }
    if (lstat(path, &st) != 0) {
        return errno == ENOENT ? 0 : failed(err, err_from_errno(errno), path, "read");
    }
    if (stat(path, &st) != 0 && errno == ENOENT) {
        return err_set(err, TSR_ENOENT,
                       "%.120s is a link to nothing: mount its disk, or remove the link if that "
                       "disk is lost",
                       path);
    }
    struct search search = {.fs = fs, .dir = path, .top = true};
    if (images && fs_list(fs, path, find_data, &search) != 0) {
        return 0;
    }
    int rv = images || reset_keeps_directory(path) ? fs_list(fs, path, find_entry, entry) : FOUND;
    return rv < 0 ? failed(err, rv, path, "read") : rv;
}

/* Moving a directory changes its entry "..", so that needs the permission, too. */
static int check_writable(const char *path, struct err *err)
{
    struct stat st;
    bool refused = stat(path, &st) == 0 && S_ISDIR(st.st_mode) &&
                   faccessat(AT_FDCWD, path, R_OK | W_OK | X_OK, AT_EACCESS) != 0;
    int error = errno;
    return refused ? err_set(err, err_from_errno(error), "user %u cannot change %.160s: %s",
                             (unsigned)geteuid(), path, strerror(error))
                   : 0;
}

int reset_check(struct fs *fs, const char *data_dir, bool *needed_out, struct err *err)
{
    char path[PATH_ROOM];
    struct fs_stat st;
    int rv = failed(err, fs_stat(fs, data_dir, &st), data_dir, "read");
    rv = rv == 0 ? check_writable(data_dir, err) : rv;
    bool needed = fs_stat(fs, join(path, data_dir, note_name), &st) == 0;
    for (size_t i = 0; rv == 0 && i < array_len(state); i++) {
        rv = must_move(fs, data_dir, state[i], join(path, data_dir, state[i]), err);
        needed = needed || rv == FOUND;
        rv = rv == FOUND ? check_writable(path, err) : rv;
    }
    *needed_out = needed;
    return rv;
}

/* --- the note ------------------------------------------------------------------------------- */

/* @folder is "" if there is no note. */
static int read_note(struct fs *fs, const char *data_dir, char folder[RESET_FOLDER],
                     struct err *err)
{
    char path[PATH_ROOM], *text = NULL;
    size_t size = 0, prefix = strlen(RESET_FOLDER_PREFIX);
    int rv = fs_read_file(fs, join(path, data_dir, note_name), RESET_FOLDER - 1, &text, &size);
    bool good = rv == 0 && str_starts(text, RESET_FOLDER_PREFIX) &&
                prefix + strspn(text + prefix, "0123456789TZ-") == size;
    (void)str_copy(folder, RESET_FOLDER, good ? text : "");
    free(text);
    if (rv == TSR_ETOOBIG || (rv == 0 && !good)) {
        return err_set(err, TSR_ECORRUPT,
                       "%.160s is damaged: remove it, and run `tessera host reset` again", path);
    }
    return rv == TSR_ENOENT ? 0 : failed(err, rv, path, "read");
}

int reset_begin(struct fs *fs, const char *data_dir, int64_t now_s, char folder_out[RESET_FOLDER],
                struct err *err)
{
    char path[PATH_ROOM], when[24];
    struct fs_stat st;
    struct tm tm;
    time_t now = (time_t)now_s;
    int rv = read_note(fs, data_dir, folder_out, err);
    if (rv != 0 || folder_out[0] != '\0') {
        return rv;
    }
    (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
    (void)snprintf(folder_out, RESET_FOLDER, RESET_FOLDER_PREFIX "%s", when);
    for (unsigned n = 2; fs_stat(fs, join(path, data_dir, folder_out), &st) == 0; n++) {
        (void)snprintf(folder_out, RESET_FOLDER, RESET_FOLDER_PREFIX "%s-%u", when, n);
    }
    rv = fs_write_file(fs, join(path, data_dir, note_name), folder_out, strlen(folder_out));
    if (rv != 0) { /* the note may have its name already, and a later start must not obey it */
        (void)fs_unlink(fs, path);
    }
    return failed(err, rv, path, "written");
}

/* --- moving --------------------------------------------------------------------------------- */

static int move(struct fs *fs, const char *dir, const char *name, const char *folder,
                struct err *err)
{
    char target[PATH_ROOM], from[PATH_ROOM], to[PATH_ROOM];
    int rv = fs_mkdir(fs, join(target, dir, folder));
    (void)join(from, dir, name);
    rv = rv == 0 ? fs_rename(fs, from, join(to, target, name)) : rv;
    rv = rv == 0 ? fs_sync_dir(fs, target) : rv;
    rv = rv == 0 ? fs_sync_dir(fs, dir) : rv;
    return failed(err, rv, from, "moved");
}

static int move_content(struct fs *fs, const char *dir, const char *folder, struct err *err)
{
    char name[PATH_ROOM];
    int rv;
    while ((rv = fs_list(fs, dir, find_entry, name)) == FOUND) {
        if ((rv = move(fs, dir, name, folder, err)) != 0) {
            return rv;
        }
    }
    return failed(err, rv, dir, "read");
}

int reset_finish(struct fs *fs, const char *data_dir, char folder_out[RESET_FOLDER],
                 struct err *err)
{
    char path[PATH_ROOM];
    int rv = read_note(fs, data_dir, folder_out, err);
    if (rv != 0 || folder_out[0] == '\0') {
        return rv;
    }
    /* The folder is made in any case, so that no later reset takes its name. */
    rv = failed(err, fs_mkdir(fs, join(path, data_dir, folder_out)), path, "made");
    for (size_t i = 0; rv == 0 && i < array_len(state); i++) {
        rv = must_move(fs, data_dir, state[i], join(path, data_dir, state[i]), err);
        if (rv == FOUND) {
            rv = reset_keeps_directory(path) ? move_content(fs, path, folder_out, err)
                                             : move(fs, data_dir, state[i], folder_out, err);
        }
    }
    if (rv != 0) {
        return rv;
    }
    rv = fs_unlink(fs, join(path, data_dir, note_name));
    return failed(err, rv == 0 ? fs_sync_dir(fs, data_dir) : rv, path, "removed");
}
