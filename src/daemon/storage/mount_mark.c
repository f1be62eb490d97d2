#include "daemon/storage/mount_mark.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/mounts.h"

enum { MARK_MAX = 16 * 1024, PLACES_MAX = 5 };

/* The paths that the mark of one mount point may have, the best one first. */
struct places {
    const char *dir, *mount;
    char files[PLACES_MAX][PATH_BYTES];
    unsigned count;
};

void path_go_up(char *path)
{
    char *slash = strrchr(path, '/');
    if (slash != NULL) {
        slash[slash == path ? 1 : 0] = '\0';
    }
}

/* Skips a folder that does not exist, or that would vanish together with the disk. */
static void add_inside(struct places *p, const char *folder)
{
    char_auto_t *real = folder != NULL ? realpath(folder, NULL) : NULL;
    if (real != NULL && !mounts_below(real, p->mount)) {
        int size = snprintf(p->files[p->count], PATH_BYTES, "%s/.tessera-%08x",
                            strcmp(real, "/") == 0 ? "" : real, crc32c(0, p->dir, strlen(p->dir)));
        p->count += size < PATH_BYTES;
    }
}

static void add_beside(struct places *p, const char *path)
{
    char folder[PATH_BYTES];
    if (path != NULL && path[0] == '/' && str_copy(folder, sizeof(folder), path)) {
        path_go_up(folder);
        add_inside(p, folder);
    }
}

/* Usually only root may write next to a mount point. For the service's user, the unit has a second
 * StateDirectory, and systemd lists both with a colon between them. The other places serve a daemon
 * that was started in another way. */
static void list_places(const struct daemon *d, struct places *p)
{
    const char *state = getenv("STATE_DIRECTORY");
    const char *colon = state != NULL ? strrchr(state, ':') : NULL;
    add_beside(p, p->mount);
    add_inside(p, colon != NULL ? colon + 1 : state);
    add_beside(p, d->config_path);
    add_inside(p, getenv("HOME"));
    add_beside(p, d->cfg.log_file);
}

/* NULL: the file cannot be read, or is no JSON. */
static json_t *read_mark(const char *file)
{
    char_auto_t *text = NULL;
    size_t size = 0;
    if (fs_read_file(fs_real(), file, MARK_MAX, &text, &size) != 0) {
        return NULL;
    }
    return json_parse(text, size);
}

static bool store_mark(const char *file, json_t *mark)
{
    json_auto_t *before = read_mark(file);
    char_auto_t *text = json_text(mark, NULL);
    return json_equal(before, mark) ||
           (text != NULL && fs_write_file(fs_real(), file, text, strlen(text)) == 0);
}

/* Whether @dir is on a disk of its own that is permanent: neither the disk of all users' files nor
 * memory. */
static bool own_disk(const char *dir, const struct mount *m)
{
    char parent[PATH_BYTES];
    (void)str_copy(parent, sizeof(parent), dir);
    path_go_up(parent);
    return strcmp(m->path, "/") != 0 && strcmp(m->type, "tmpfs") != 0 &&
           (strcmp(m->path, dir) == 0 || strcmp(m->path, parent) == 0);
}

void mount_mark_write(const struct daemon *d, const char *dir)
{
    struct mount m;
    if (mounts_find(dir, &m) != 0 || !own_disk(dir, &m)) {
        return;
    }
    struct places places = {.dir = dir, .mount = m.path};
    list_places(d, &places);
    /* NULL: the path is not valid UTF-8 */
    json_auto_t *mark =
        json_pack("{s:s,s:s,s:s,s:s}", "data_dir", dir, "mount", m.path, "cluster_id",
                  d->host.files.me.cluster_id, "host", d->host.files.me.name);
    bool stored = false;
    for (unsigned i = 0; mark != NULL && !stored && i < places.count; i++) {
        stored = store_mark(places.files[i], mark);
    }
    if (!stored) {
        log_info("daemon",
                 "if %s is not mounted at a start, this host will look like a new one: set "
                 "STATE_DIRECTORY to a directory on another disk in which tesserad may note it",
                 m.path);
    }
}

static bool find_among(const struct places *p, struct mount_mark *out)
{
    bool found = false;
    for (unsigned i = 0; !found && i < p->count; i++) {
        json_auto_t *mark = read_mark(p->files[i]);
        found = strcmp(json_str_or(mark, "data_dir", ""), p->dir) == 0 &&
                strcmp(json_str_or(mark, "mount", ""), p->mount) == 0;
        if (found) {
            (void)str_copy(out->file, sizeof(out->file), p->files[i]);
            (void)str_copy(out->host, sizeof(out->host), json_str_or(mark, "host", "?"));
        }
    }
    return found;
}

bool mount_mark_find(const struct daemon *d, const char *dir, struct mount_mark *out)
{
    (void)str_copy(out->mount, sizeof(out->mount), dir);
    for (int i = 0; i < 2 && strcmp(out->mount, "/") != 0; i++, path_go_up(out->mount)) {
        struct places places = {.dir = dir, .mount = out->mount};
        list_places(d, &places);
        if (find_among(&places, out)) {
            return true;
        }
    }
    return false;
}
