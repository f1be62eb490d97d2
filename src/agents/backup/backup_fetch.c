#include "agents/backup/backup_fetch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "agents/backup/backup_order.h"
#include "client/transfer/transfer.h"
#include "tessera/base/need.h"
#include "tessera/client/observer.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/expiry.h"

/* Replaces the part by a copy whose head has these @members. Afterwards @fd is that of the copy, so
 * the part stays locked. If the command is killed, backup_folder_tidy removes both. */
static int extend_head(struct backup_fetch *c, int fd, json_t *members)
{
    char path[USER_FILE_ROOM + 24];
    (void)snprintf(path, sizeof(path), "%s.head.backup.part", c->to.path);
    int copy = part_open(path, 0600);
    if (copy < 0) {
        return TSR_EIO;
    }
    int rv = backup_facts_copy(fs_real(), c->to.part, path, members, &c->bytes);
    if (rv == 0) {
        rv = dup3(copy, fd, O_CLOEXEC) < 0 ? err_from_errno(errno)
                                           : fs_rename(fs_real(), path, c->to.part);
    }
    if (rv != 0) {
        (void)unlink(path);
    }
    (void)close(copy);
    return rv;
}

/* Adds to the head what the host could not write: the backups that this one follows, and that it
 * may be stale. The reply may be the first to say so. */
static int complete_head(struct backup_fetch *c, int fd, const json_t *earlier, struct err *err)
{
    json_auto_t *facts = NULL, *members = tsr_need(json_object());
    int rv = backup_facts(fs_real(), c->to.part, &facts, err);
    if (rv != 0) {
        return rv;
    }
    if (c->stale && !json_bool(facts, "stale", false)) {
        json_set_bool(facts, "stale", true);
        json_set_bool(members, "stale", true);
    }
    if (c->folder != NULL) {
        json_object_set_new(members, "follows", backup_order_predecessors(earlier, facts));
    }
    if (c->metadata_only) {
        json_set_bool(members, "metadata_only", true);
    }
    rv = json_object_size(members) > 0 ? extend_head(c, fd, members) : 0;
    return rv == 0 ? 0 : err_set(err, rv, "its head cannot be written: %s", err_text(rv));
}

/* Reads the part from the disk, not from the page cache. */
static int read_back(struct backup_fetch *c, int fd, struct err *err)
{
    json_auto_t *facts = NULL;
    if (fdatasync(fd) != 0 && errno != EINVAL && errno != ENOTSUP) {
        return err_set(err, TSR_EIO, "%s", strerror(errno));
    }
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    int rv = backup_facts(fs_real(), c->to.part, &facts, err);
    c->images = json_int(facts, "images", 0);
    c->made_at_us = json_int(facts, "made_at_us", 0);
    c->stale = c->stale || json_bool(facts, "stale", false);
    return rv;
}

/* The name in a folder was chosen by this machine's clock, but retention and restores go by the
 * date in the head, which is the cluster's time. */
static int name_by_date(struct backup_fetch *c, int64_t began_us, struct err *err)
{
    bool agree = !expiry_is_future(began_us, c->made_at_us) &&
                 !expiry_is_future(c->made_at_us, clock_system_us());
    if (c->folder == NULL || c->made_at_us == 0 || agree) {
        return 0;
    }
    int rv = backup_folder_redate(&c->to, c->made_at_us / 1000000);
    return rv == 0 ? 0 : err_set(err, rv, "it cannot be named by its date: %s", err_text(rv));
}

/* A part of a newer format cannot be checked, and `--keep` then deletes nothing. */
static bool finish_part(struct backup_fetch *c, int fd, const json_t *earlier, int64_t began_us)
{
    struct err err = {0};
    int rv = complete_head(c, fd, earlier, &err);
    if (rv == 0) {
        rv = read_back(c, fd, &err);
    }
    if (rv == 0) {
        rv = name_by_date(c, began_us, &err);
    }
    if (rv != 0 && rv != TSR_ENOTSUP) {
        observer_problem("%s was not written: %s", c->to.path, err.msg);
    }
    return rv == 0 || rv == TSR_ENOTSUP;
}

int backup_fetch(struct backup_fetch *c, int fd)
{
    struct connection *conn = c->conn;
    char url[700];
    json_auto_t *earlier = NULL;
    int64_t began_us = clock_system_us();
    /* Other hosts may write here too, and only a backup that is there before the request is surely
     * older. If the folder cannot be listed, this one begins a branch. */
    if (c->folder != NULL) {
        (void)backup_order_list(c->folder, &earlier, &(struct err){0});
    }
    (void)snprintf(url, sizeof(url), "%s/v1/backup%s", conn->base,
                   c->secrets ? "?secrets=true" : "");
    conn->told_age = true; /* the warning about a stale backup says more */
    int rv = transfer_receive(conn, url, fd, c->to.path, &c->bytes);
    c->stale = conn->stale;
    if (rv == TSR_ECANCELED) {
        observer_problem("interrupted, and nothing was kept");
    }
    if (rv != 0) {
        return rv;
    }
    if (conn->removed) {
        observer_problem("this host was removed from the cluster, so what it knows is out of date: "
                         "make the backup on another host");
        return TSR_EUNAVAILABLE;
    }
    return c->to.direct || finish_part(c, fd, earlier, began_us) ? 0 : TSR_EIO;
}
