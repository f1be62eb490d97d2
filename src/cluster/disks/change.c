/* An operator changes this host's disks. The chunk store does the work, and this file makes the
 * decisions that need the cluster: whether a disk's owner is off, and whether data would be lost.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/calls.h"
#include "cluster/disks/disks.h"
#include "cluster/refusal.h"
#include "cluster/disks/lost_pieces.h"
#include "cluster/members/hosts.h"
#include "cluster/placement/failed_disks.h"
#include "cluster/send.h"
#include "cluster/text.h"
#include "tessera/base/need.h"
#include "tessera/chunk/disks.h"
#include "tessera/meta/kinds.h"

struct change {
    struct chunk_disk_change req;
    struct cluster_op *op;
    const char *event; /* NULL: there is nothing to tell */
    bool owner_checked;
};

/* Returns a new reference, or NULL if it is unknown. */
static json_t *host_record(struct cluster *c, uint64_t id)
{
    json_t *host = NULL;
    return hosts_read_one(c, id, &host) == 0 ? host : NULL;
}

void disks_op_list(struct cluster_op *op)
{
    struct cluster *c = op->c;
    json_auto_t *self = host_record(c, c->o.self);
    if (self == NULL) {
        op_fail(op, TSR_EUNAVAILABLE, "this host is still joining its cluster: try again");
        return;
    }
    bool wanted = c->o.chunks != NULL && chunks_volumes_wanted(c->o.chunks);
    op_done(op, 0,
            json_pack("{s:s,s:I,s:s?,s:b,s:o}", "cluster_id", c->o.cluster_id, "host_id",
                      (json_int_t)c->o.self, "host", json_str(self, "name"), "volumes_wanted",
                      wanted, "disks", disks_describe(c)),
            NULL);
}

/* --- one change ----------------------------------------------------------------------------- */

static const char *path_of(const struct cluster_op *op)
{
    return json_str_or(op->args, "path", "");
}

/* Finds the disk that @op names. */
static bool find(const struct cluster_op *op, struct disk_info *out)
{
    struct disk_info *disks = tsr_need(malloc(DISKS_MAX * sizeof(*disks)));
    size_t count = op->c->o.chunks != NULL ? chunks_disks(op->c->o.chunks, disks) : 0, i = 0;
    while (i < count && strcmp(disks[i].path, path_of(op)) != 0) {
        i++;
    }
    *out = i < count ? disks[i] : (struct disk_info){.state = DISK_MISSING};
    free(disks);
    return i < count;
}

/* Records the change for the list of events. The answer does not wait for that: the operator may be
 * adding a disk because full disks have stopped all commits. */
static void record_event(struct cluster_op *op, const char *event)
{
    struct cluster *c = op->c;
    json_auto_t *self = host_record(c, c->o.self);
    char id[24];
    (void)snprintf(id, sizeof(id), "%llu", (unsigned long long)c->o.self);
    json_t *value = json_pack("{s:s,s:s,s:s?,s:I}", "event", event, "path", path_of(op), "host",
                              json_str(self, "name"), "at", (json_int_t)loop_wall_us(c->o.loop));
    cluster_submit(c,
                   json_pack("{s:s,s:s,s:s,s:o,s:O*}", "op", "dir.put", "kind",
                             dir_kind_name(DIR_DISK), "id", id, "value", value, "who",
                             json_obj(op->args, "who")),
                   NULL, NULL);
}

/* The disk belongs to @owner, whose id is 0 if it has no record. Two hosts must never write to one
 * disk, and a host that counts as down may only be cut off. So the owner must have been removed, or
 * be down with the operator's word that it is off. Returns the end of the refusal, or NULL if the
 * disk may be taken. */
static const char *why_not_adopted(const struct change *ch, const struct host *owner)
{
    struct cluster_health health;
    cluster_health(ch->op->c, &health);
    if (ch->req.action != DISK_ADOPT) {
        return ": if that host no longer uses it, take it over with `tessera disk adopt DIR`";
    }
    if (ch->req.owner == ch->op->c->o.self || owner->state == HOST_LEFT) {
        return NULL;
    }
    if (!health.ready) {
        return ", and without a quorum this host cannot know whether that one is running";
    }
    if (owner->id != 0 && owner->state != HOST_DOWN) {
        return ", which is not down: switch that host off first";
    }
    return json_bool(ch->op->args, "host_is_off", false)
               ? NULL
               : ", which may still run: remove that host, or make sure that it is off and add "
                 "--host-is-off";
}

static bool may_adopt(struct change *ch)
{
    json_auto_t *record = NULL;
    int rv = hosts_read_one(ch->op->c, ch->req.owner, &record);
    struct host owner = host_decode(record);
    const char *why = rv == 0 || rv == TSR_ENOENT ? why_not_adopted(ch, &owner)
                                                  : ", whose record cannot be read: try again";
    if (why != NULL) {
        (void)err_set(&ch->req.err, TSR_ECONFLICT, "the disk belongs to host %s%s",
                      rv == 0 ? owner.name : "(unknown)", why);
    }
    return why == NULL;
}

static void changed(struct chunk_disk_change *req, int status)
{
    struct change *ch = req->arg;
    struct cluster_op *op = ch->op;
    struct cluster *c = op->c;
    if (status == TSR_ECONFLICT && !ch->owner_checked && req->owner != 0 && !c->closing &&
        may_adopt(ch)) {
        ch->owner_checked = true;
        ch->event = "disk.adopted";
        chunk_disk_change(c->o.chunks, req);
        return;
    }
    if (status != 0) {
        /* A 500 would hide the cause, which is the operator's disk and no fault of the program. */
        text_end_whole(req->err.msg);
        op_done(op, err_http_status(status) >= 500 ? TSR_EUNAVAILABLE : status, NULL, &req->err);
    } else {
        if (ch->event != NULL && !c->closing) {
            record_event(op, ch->event);
        }
        disks_op_list(op);
    }
    free(ch);
}

/* Asks the chunk store for the change. It refuses a disk of another host, and says whose it is.
 * `changed` then decides about an adoption, and asks again. */
static void start(struct cluster_op *op, enum disk_action action, const char *event)
{
    struct cluster *c = op->c;
    if (c->o.chunks == NULL) {
        op_fail(op, TSR_ECONFLICT, "this host is a witness, and stores no images");
        return;
    }
    struct change *ch = tsr_need(calloc(1, sizeof(*ch)));
    *ch = (struct change){.op = op, .event = event};
    ch->req = (struct chunk_disk_change){
        .loop = c->o.loop, .cb = changed, .arg = ch, .action = action, .path = path_of(op)};
    chunk_disk_change(c->o.chunks, &ch->req);
}

/* --- the methods ---------------------------------------------------------------------------- */

void disks_op_add(struct cluster_op *op)
{
    struct disk_info disk;
    start(op, DISK_ADD, find(op, &disk) ? NULL : "disk.added");
}

void disks_op_adopt(struct cluster_op *op)
{
    struct disk_info disk;
    start(op, DISK_ADOPT, find(op, &disk) ? NULL : "disk.added");
}

void disks_op_drain(struct cluster_op *op)
{
    struct disk_info disk;
    bool draining = find(op, &disk) && disk.draining;
    if (json_bool(op->args, "cancel", false)) {
        start(op, DISK_DRAIN_CANCEL, draining ? "disk.drain_canceled" : NULL);
    } else {
        start(op, DISK_DRAIN, draining ? NULL : "disk.drain_started");
    }
}

void disks_op_refetch(struct cluster_op *op)
{
    struct disk_info disk;
    start(op, DISK_REFETCH, find(op, &disk) && disk.refetching ? NULL : "disk.refetch_started");
}

/* --- removing ------------------------------------------------------------------------------- */

/* The removal of a failed disk. */
struct removal {
    struct cluster_op *op;
    bool accepted;  /* the operator gives up its data */
    uint64_t stamp; /* of the disks, when the check was asked for */
};

static uint64_t stamp_now(struct cluster *c)
{
    json_auto_t *disks = disks_describe(c);
    return failed_disks_stamp(&(struct host_report){.disks = disks});
}

/* The last step before a failed disk is removed. The check for lost images may have counted on
 * another disk of this host that has failed since. The request is then refused in the words of a
 * check that is still running, so that `tessera` asks again. */
static void pieces_forgotten(void *arg, int status)
{
    struct removal *r = arg;
    if (status != 0) {
        op_fail(r->op, TSR_EUNAVAILABLE, "the pieces of unfinished uploads cannot be checked: %s",
                err_text(status));
    } else if (!r->accepted && stamp_now(r->op->c) != r->stamp) {
        refusal_answer(
            r->op, TSR_EAGAIN, REASON_CHECKING,
            "the other hosts are still checking their replicas, because the disks of this host "
            "have changed: ask again");
    } else {
        start(r->op, DISK_REMOVE, r->accepted ? "disk.abandoned" : "disk.removed");
    }
    free(r);
}

static void loss_checked(struct cluster_op *check, int status, json_t *result,
                         const struct err *err)
{
    struct removal *r = check->arg;
    (void)result;
    if (status == 0) {
        lost_pieces_forget(r->op->c, pieces_forgotten, r);
    } else {
        op_done(r->op, status, NULL, err);
        free(r);
    }
}

static void remove_failed(struct cluster_op *op)
{
    struct cluster *c = op->c;
    struct removal *r = tsr_need(malloc(sizeof(*r)));
    *r = (struct removal){op, json_bool(op->args, "accept_data_loss", false), stamp_now(c)};
    if (r->accepted) {
        lost_pieces_forget(c, pieces_forgotten, r);
        return;
    }
    json_t *disks = json_sprintf("%llx-%llx", (unsigned long long)r->stamp,
                                 (unsigned long long)chunks_disk_changes(c->o.chunks));
    struct cluster_op *check = tsr_need(malloc(sizeof(*check)));
    *check = (struct cluster_op){.c = c,
                                 .args = json_pack("{s:o}", "disks", disks),
                                 .from = c->o.self,
                                 .done = loss_checked,
                                 .arg = r};
    calls_start(check, "disk.loss_check", true);
}

void disks_op_remove(struct cluster_op *op)
{
    struct disk_info disk;
    if (!find(op, &disk)) {
        op_fail(op, TSR_ENOENT, "this host has no disk at that path: see `tessera disk list`");
    } else if (disk.state == DISK_DRAINED) {
        start(op, DISK_REMOVE, "disk.removed");
    } else if (disk.state < DISK_MISSING) {
        op_fail(op, TSR_ECONFLICT,
                "the disk is still in use: drain it with `tessera disk drain DIR`");
    } else {
        remove_failed(op);
    }
}

/* --- volumes -------------------------------------------------------------------------------- */

void disks_op_volumes(struct cluster_op *op)
{
    struct cluster *c = op->c;
    struct err err = {0};
    const json_t *warnings = json_arr(op->args, "warnings");
    bool before = c->o.chunks != NULL && chunks_volumes_wanted(c->o.chunks);
    if (warnings != NULL && disks_set_volume_warnings(c, warnings, &err) != 0) {
        op_done(op, err.code, NULL, &err);
    } else if (json_bool(op->args, "wanted", before) != before) {
        start(op, before ? DISK_VOLUMES_UNWANTED : DISK_VOLUMES_WANTED, NULL);
    } else {
        disks_op_list(op);
    }
}
