/* Notices when data_dir looks new but is not, because its disk is not mounted or the setting is
 * misspelt.
 *
 * When data_dir contains no host, a mark (mount_mark.h) tells whether a disk should be mounted. If
 * so, this host makes no new cluster, and looks for the disk every two seconds. A host that was
 * reset, and a new disk at the same place, can be used as usual. */
#include "daemon/storage/data_dir.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/storage/mount_mark.h"
#include "daemon/storage/reset.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/model/old_text.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/mounts.h"
#include "tessera/sys/usable.h"

enum { LOOK_MS = 2000, NEIGHBOURS_MAX = 200 };

static struct {
    struct timer timer;
    struct daemon *d;
    char mount[MOUNT_PATH]; /* where the disk should be */
} away;

/* --- a disk that is not mounted ------------------------------------------------------------- */

/* Follows the links in data_dir. A directory that does not exist keeps its name. */
static bool resolve(const struct daemon *d, char out[PATH_BYTES])
{
    char_auto_t *path = realpath(d->cfg.data_dir, NULL);
    bool fits = str_copy(out, PATH_BYTES, path != NULL ? path : d->cfg.data_dir);
    return fits && out[0] == '/';
}

static bool is_mounted(const char *mount)
{
    struct mount m;
    return mounts_find(mount, &m) == 0 && strcmp(m.path, mount) == 0;
}

static bool disk_is_missing(const struct daemon *d, struct mount_mark *mark)
{
    char dir[PATH_BYTES];
    return resolve(d, dir) && mount_mark_find(d, dir, mark) && !is_mounted(mark->mount);
}

void data_dir_remember(const struct daemon *d)
{
    char dir[PATH_BYTES];
    if (d->cfg.data_dir[0] != '/') {
        log_warn("daemon",
                 "data_dir %s is not an absolute path: started from another directory, "
                 "this host will not find its data",
                 d->cfg.data_dir);
    }
    if (resolve(d, dir)) {
        mount_mark_write(d, dir);
    }
}

/* --- why a start failed --------------------------------------------------------------------- */

const char *data_dir_explain(const struct daemon *d, int rv, const char *reason,
                             char out[DATA_DIR_WHY])
{
    char why[USABLE_WHY];
    if (!old_text_is_vague(reason, rv) || (rv != TSR_EFORBIDDEN && rv != TSR_EIO) ||
        usable_data_dir(d->cfg.data_dir, why) != rv) {
        return reason;
    }
    (void)snprintf(out, DATA_DIR_WHY, "%.400s: %s", reason, why);
    return out;
}

/* A directory in data_dir may be a link to another disk. Without that disk, the log would look
 * lost, and the host would give it up. 0, or the code of usable(). */
static int links_lead_nowhere(const char *dir, char why[USABLE_WHY])
{
    static const char *const names[] = {"certs", "raft", "meta", "index", "blobs"};
    char list[PATH_BYTES];
    struct fs_stat st;
    path_join(list, dir, "disks.json"); /* a host with several disks can start without blobs */
    size_t count = array_len(names) - (fs_stat(fs_real(), list, &st) == 0);
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        rv = usable(dir, names[i], 1, false, why);
        rv = rv == TSR_ENOENT || rv == TSR_EEXIST ? rv : 0; /* what else is wrong, its use tells */
    }
    return rv;
}

int data_dir_hold(struct daemon *d)
{
    char path[PATH_BYTES], why[USABLE_WHY];
    struct mount_mark mark;
    const char *dir = d->cfg.data_dir;
    int rv = fs_mkdirs(fs_real(), dir);
    path_join(path, dir, "lock");
    bool held = rv == 0 && (rv = fs_hold(path)) == TSR_EEXIST;
    bool opened = rv == 0;
    if (opened && (rv = links_lead_nowhere(dir, why)) == 0) {
        struct err err = {0};
        if ((rv = reset_resume(d, &err)) == 0) {
            return 0;
        }
        (void)snprintf(why, sizeof(why), "its reset cannot be finished: %s", err.msg);
    }
    if (held) {
        (void)str_copy(why, sizeof(why), "another process runs on it");
    } else if (!opened && disk_is_missing(d, &mark)) {
        /* The bare mount point belongs to root. Advice to change its owner would be wrong. */
        (void)snprintf(why, sizeof(why), "its disk %.300s is not mounted: mount it", mark.mount);
        rv = TSR_ENOENT;
    } else if (!opened) {
        int found = usable_data_dir(dir, why);
        if (found == 0) {
            (void)str_copy(why, sizeof(why), err_text(rv));
        }
        rv = found != 0 ? found : rv;
    }
    log_error("daemon", "data_dir %s cannot be used: %s", dir, why);
    if (d->cfg.log_file[0] != '\0') {
        (void)fprintf(stderr, "tesserad: data_dir %s cannot be used: %s\n", dir, why);
    }
    /* ENOENT: a disk that is not mounted yet, so the service manager should try again */
    return rv == TSR_ENOENT            ? EXIT_DISK
           : rv == TSR_EEXIST && !held ? EXIT_CONFIG
                                       : exit_code_of(rv);
}

/* --- a data_dir without a host -------------------------------------------------------------- */

static void on_look(struct timer *timer)
{
    if (!is_mounted(away.mount)) {
        timer_start(timer, LOOK_MS);
        return;
    }
    log_info("daemon", "%s is mounted now: starting again", away.mount);
    exec_self(away.d->argv);
    log_error("daemon", "cannot start again; restart the service");
    log_exit(EXIT_CONFIG);
}

struct neighbours {
    const char *parent;
    unsigned seen;
    char found[PATH_BYTES];
};

static int look_at_neighbour(void *arg, const char *name, bool is_dir)
{
    struct neighbours *n = arg;
    char path[PATH_BYTES];
    struct fs_stat st;
    if (!is_dir || strlen(n->parent) + strlen(name) + 16 > sizeof(path)) {
        return 0;
    }
    path_join(path, strcmp(n->parent, "/") == 0 ? "" : n->parent, name);
    (void)str_copy(n->found, sizeof(n->found), path);
    strcat(path, "/host.json");
    if (fs_stat(fs_real(), path, &st) == 0) {
        return 1;
    }
    n->found[0] = '\0';
    return ++n->seen < NEIGHBOURS_MAX ? 0 : 2;
}

/* Finds a host's data in the same place under another name, because the setting may be misspelt. */
static bool find_neighbour(const char *dir, char out[PATH_BYTES])
{
    char parent[PATH_BYTES];
    (void)str_copy(parent, sizeof(parent), dir);
    path_go_up(parent);
    struct neighbours n = {.parent = parent};
    bool found = fs_list(fs_real(), parent, look_at_neighbour, &n) == 1;
    (void)str_copy(out, PATH_BYTES, n.found);
    return found;
}

/* Removes half a character at the end, which would make the answer invalid. */
static void end_whole(char *text)
{
    size_t size = strlen(text);
    while (!utf8_valid(text, size)) {
        text[--size] = '\0';
    }
}

static enum reason describe_new(const struct daemon *d, const char *dir, char *why, size_t why_size)
{
    char neighbour[PATH_BYTES];
    struct mount m;
    if (mounts_find(dir, &m) != 0) {
        (void)str_copy(m.path, sizeof(m.path), "?");
    }
    struct chunk_owner owner;
    if (chunk_home_owner(&d->host.env.images, &owner) == 0) {
        (void)snprintf(why, why_size,
                       "This host is not part of a cluster yet, and has images of cluster %.40s. "
                       "Run `tessera cluster join TOKEN` or `tessera restore FILE`.",
                       owner.cluster_id);
    } else if (find_neighbour(dir, neighbour)) {
        (void)snprintf(
            why, why_size,
            "This host is not part of a cluster yet. Its data_dir %s holds no data, but %s "
            "holds that of a host: is the setting right?",
            dir, neighbour);
    } else {
        (void)snprintf(
            why, why_size,
            "This host is not part of a cluster yet. Its data_dir %s, on the disk at %s, "
            "holds no data. If it was in one, check data_dir and mounts.",
            dir, m.path);
        return REASON_NEW_HOST;
    }
    return REASON_NO_CLUSTER;
}

bool data_dir_look(struct daemon *d, char *why, size_t why_size, unsigned *reason_out)
{
    char dir[PATH_BYTES];
    struct mount_mark mark;
    if (!resolve(d, dir)) {
        return false;
    }
    bool missing = disk_is_missing(d, &mark);
    if (missing) {
        (void)snprintf(
            why, why_size,
            "%s, the disk of this host's data_dir, is not mounted: mount it, and host %s goes "
            "on. To start over without it, remove %s.",
            mark.mount, mark.host, mark.file);
        away.d = d;
        (void)str_copy(away.mount, sizeof(away.mount), mark.mount);
        timer_init(&away.timer, d->control, on_look);
        timer_start(&away.timer, LOOK_MS);
    } else {
        *reason_out = describe_new(d, dir, why, why_size);
    }
    end_whole(why);
    if (missing) {
        log_error("daemon", "%s", why);
    } else {
        log_info("daemon", "%s", why);
    }
    return missing;
}

void data_dir_look_end(void)
{
    timer_stop(&away.timer);
}
