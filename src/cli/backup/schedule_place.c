#include "cli/backup/schedule_place.h"

#include <errno.h>
#include <libgen.h>
#include <mntent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agents/backup/backup_dir.h"
#include "cli/backup/dir_report.h"
#include "cli/host/systemd.h"
#include "tessera/base/hosts.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/installed.h"
#include "tessera/sys/mounts.h"

/* Follows the links in the part of the absolute @path that exists. The caller frees the result. */
static char *resolve(const char *path)
{
    char *real = realpath(path, NULL);
    if (real != NULL || strcmp(path, "/") == 0 || path[0] != '/') {
        return real != NULL ? real : tsr_need(strdup(path));
    }
    char_auto_t *copy = tsr_need(strdup(path)), *parent = resolve(dirname(copy));
    const char *before = strcmp(parent, "/") == 0 ? "" : parent;
    return tsr_need(asprintf(&real, "%s%s", before, strrchr(path, '/')) >= 0 ? real : NULL);
}

static int check_mounted(const char *real, struct err *err)
{
    struct mount mount;
    if (mounts_find(real, &mount) != 0) {
        return 0;
    }
    FILE *table = setmntent("/etc/fstab", "re");
    int rv = 0;
    for (const struct mntent *e; rv == 0 && table != NULL && (e = getmntent(table)) != NULL;) {
        char_auto_t *point = resolve(e->mnt_dir);
        if (point[0] == '/' && mounts_below(real, point) && !mounts_below(mount.path, point)) {
            rv = err_set(err, TSR_ENOENT, "/etc/fstab names a disk at %s, which is not mounted",
                         point);
        }
    }
    if (table != NULL) {
        (void)endmntent(table);
    }
    if (rv == 0 && (strcmp(mount.type, "tmpfs") == 0 || strcmp(mount.type, "ramfs") == 0)) {
        return err_set(err, TSR_EINVAL, "it is in memory, so a reboot would delete the backups");
    }
    return rv;
}

/* @place holds data of this host. Sets *shares_disk if it is on the same file system. */
static int check_outside(const char *real, const char *place, bool *shares_disk, struct err *err)
{
    struct mount ours, theirs;
    char_auto_t *real_place = resolve(place);
    if (real_place[0] != '/') {
        return 0;
    }
    if (mounts_below(real, real_place)) {
        return err_set(err, TSR_EINVAL, "it is inside %s, where this host keeps its data", place);
    }
    if (mounts_find(real, &ours) == 0 && mounts_find(real_place, &theirs) == 0 &&
        strcmp(ours.device, theirs.device) == 0) {
        *shares_disk = true;
    }
    return 0;
}

static const json_t *own_disks(const json_t *status)
{
    const json_t *hosts = json_arr(status, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (strcmp(json_str_or(host, "name", ""), json_str_or(status, "answered_by", "")) == 0) {
            return json_arr(host, "disks");
        }
    }
    return NULL;
}

static int check_apart(const json_t *status, const char *real, bool *shares_disk, struct err *err)
{
    struct config cfg;
    int rv = config_init_defaults(&cfg);
    if (rv != 0) {
        return err_set(err, rv, "%s", err_text(rv));
    }
    rv = config_load(&cfg, installed_path(INSTALLED_HOST_SETTINGS), err);
    if (rv == 0 || rv == TSR_ENOENT) {
        rv = check_outside(real, cfg.data_dir, shares_disk, err);
    }
    config_free(&cfg);
    const json_t *disks = own_disks(status);
    for (size_t i = 0; rv == 0 && i < json_array_size(disks); i++) {
        const char *path = json_str_or(json_array_get(disks, i), "path", "");
        rv = check_outside(real, path, shares_disk, err);
    }
    return rv;
}

static bool is_beside_data(const json_t *status, const char *dir)
{
    bool shares_disk = false;
    char_auto_t *real = resolve(dir);
    return check_apart(status, real, &shares_disk, &(struct err){0}) == 0 && shares_disk;
}

const json_t *schedule_place_host(const json_t *status)
{
    const json_t *hosts = json_arr(status, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if (json_equal(json_object_get(host, "name"), json_object_get(status, "answered_by")) &&
            !hosts_left(host)) {
            return host;
        }
    }
    return NULL;
}

void schedule_place_describe(struct cli *cli, const char *dir, bool scheduled, json_t *facts)
{
    json_auto_t *status = NULL;
    if (cli->conn.socket == NULL ||
        connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) != 200) {
        return;
    }
    if (is_beside_data(status, dir)) {
        json_set_int(facts, "beside_data", 1);
    }
    if (scheduled) {
        json_set_int(facts, "host_id", json_int(schedule_place_host(status), "id", 0));
    }
    if (scheduled && systemd_is_inside("tessera-backup.service")) {
        json_set_int(facts, "by_timer", 1);
    }
}

/* Taking the lock proves that root, who also runs the unit, can write and lock there. */
static int claim(const char *path, const char *cluster_id, struct err *err)
{
    backup_dir_auto_t dir = {.lock = -1};
    if (mkdir(path, 0700) != 0 && errno != EEXIST) {
        return err_set(err, TSR_EIO, "it cannot be created: %s", strerror(errno));
    }
    int rv = backup_dir_open(&dir, path, BACKUP_DIR_INIT, err);
    if (rv == TSR_EEXIST) {
        return err_set(err, rv, "it holds other files. Choose a new or empty directory");
    }
    if (rv != 0) {
        return rv;
    }
    if (dir.cluster_id[0] == '\0') {
        return backup_dir_init(&dir, cluster_id, err);
    }
    if (strcmp(dir.cluster_id, cluster_id) != 0) {
        return err_set(err, TSR_ECONFLICT, "it belongs to another cluster, %s", dir.cluster_id);
    }
    return 0;
}

bool schedule_place_prepare(const struct cli *cli, const json_t *status, const char *dir)
{
    struct err err = {0};
    bool shares_disk = false;
    char_auto_t *real = resolve(dir);
    bool vanished = !backup_dir_is(dir) && dir_report_had_backup(cli, dir);
    if (check_mounted(real, &err) != 0 || check_apart(status, real, &shares_disk, &err) != 0 ||
        claim(dir, json_str_or(status, "cluster_id", ""), &err) != 0) {
        (void)fprintf(stderr, "tessera: %s cannot take the backups: %s\n", dir, err.msg);
        return false;
    }
    if (vanished) {
        (void)fprintf(stderr,
                      "tessera: warning: %s had backups, which are not there now. If their disk is "
                      "not mounted, new ones go to the wrong disk\n",
                      dir);
    }
    if (shares_disk) {
        (void)fprintf(stderr,
                      "tessera: warning: %s is on the same file system as this host's data, so the "
                      "backups use its room and are lost with it\n",
                      dir);
    }
    return true;
}
