/* GET /v1/backup: what the cluster knows, as a file.
 *
 * A thread writes the backup into an unnamed file, which is then sent piece by piece. So a slow
 * client keeps no transaction open, the client learns about a full disk before the first byte, and
 * nothing is ever left behind. When the client disconnects, the thread first ends its step.
 *
 * A backup is current only if a majority confirmed this host's state after the request arrived.
 * Otherwise its head says that it may be stale, and a host that was removed writes none. A
 * superseded host is its own majority, but its backups must not displace those of the other one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "api/v1/refill.h"
#include "api/v1/runs.h"
#include "tessera/base/assert.h"
#include "tessera/identity/asker.h"
#include "tessera/identity/backup.h"
#include "tessera/meta/kinds.h"
#include "tessera/sys/expiry.h"

enum { SEND_PIECE = 256 * 1024 };

struct backup {
    struct api_req *r;
    struct identity *identity;
    const char *dir;
    const struct config *config;
    bool secrets, stale, busy; /* busy: a thread or another part is working */
    bool time_in_doubt;
    int64_t made_at, size, at;
    long got; /* the result of the step: a code, or the size of a piece */
    struct fs_file *file;
    struct work work;
    struct meta_barrier barrier;
    struct cluster_call belongs;
    struct meta_submit note;
    uint64_t reported_ms; /* when the list of jobs last heard of it */
    char piece[SEND_PIECE];
};

static void backup_free(struct backup *b)
{
    fs_close(fs_real(), b->file);
    free(b);
}

static void backup_step(struct backup *b, void (*run)(struct work *), void (*done)(struct work *))
{
    b->busy = true;
    b->work = (struct work){.loop = b->r->o->loop, .run = run, .done = done};
    api_hold(b->r);
    pool_submit(b->r->o->image->spool_pool, &b->work);
}

/* False: the client is gone, and everything is freed. */
static bool backup_stepped(struct backup *b)
{
    b->busy = false;
    if (api_release(b->r)) {
        backup_free(b);
        return false;
    }
    return true;
}

/* --- the list of jobs ------------------------------------------------------------------------ */

static void reported_cb(struct cluster_call *call, int status, json_t *result,
                        const struct err *err)
{
    (void)status;
    (void)result;
    (void)err;
    free(call);
}

/* Once a second and at the end, without waiting for an answer. */
static void tell_jobs(struct backup *b, bool ended)
{
    uint64_t now = loop_now_ms(b->r->o->loop);
    struct cluster_call *call = b->reported_ms == 0 || ended || now - b->reported_ms >= 1000
                                    ? calloc(1, sizeof(*call))
                                    : NULL;
    char id[40];
    if (call == NULL) {
        return;
    }
    b->reported_ms = now;
    (void)snprintf(id, sizeof(id), "backup-%llx", (unsigned long long)b->made_at);
    json_t *args = json_pack("{s:{s:s,s:s,s:s,s:I,s:I,s:b}}", "job", "id", id, "kind", "backup",
                             "subject", "metadata", "bytes_done", (json_int_t)b->at, "bytes_total",
                             (json_int_t)(b->size > 0 ? b->size : -1), "ended", ended);
    asker_sign(&b->r->caller, args);
    *call = (struct cluster_call){
        .loop = b->r->o->loop, .method = "job.note", .args = args, .cb = reported_cb};
    cluster_call(b->r->o->cluster, call);
}

static void backup_dead(struct api_req *r)
{
    struct backup *b = r->state;
    tell_jobs(b, true);
    if (!b->busy) {
        backup_free(b);
    }
}

/* The request ends here. */
static struct api_req *backup_end(struct backup *b)
{
    struct api_req *r = b->r;
    tell_jobs(b, true);
    r->state = NULL;
    r->on_dead = NULL;
    backup_free(b);
    return r;
}

/* --- sending -------------------------------------------------------------------------------- */

static void send_next(struct backup *b);

static void sent_cb(struct http_req *http, int status)
{
    struct api_req *r = http_data(http);
    if (status == 0) { /* otherwise the connection is gone, and backup_dead follows */
        send_next(r->state);
    }
}

static void piece_run(struct work *work)
{
    struct backup *b = container_of(work, struct backup, work);
    b->got = fs_pread(fs_real(), b->file, b->piece, sizeof(b->piece), b->at);
}

static void write_piece(struct backup *b)
{
    b->at += b->got;
    http_write(b->r->http, b->piece, (size_t)b->got, sent_cb);
}

static void noted(struct meta_submit *note, int status, json_t *result, const struct err *err)
{
    struct backup *b = note->arg;
    (void)status; /* the backup is of use all the same */
    (void)result;
    (void)err;
    if (backup_stepped(b)) {
        write_piece(b);
    }
}

/* The cluster remembers its last current backup, which makes an event of it. That comes before the
 * last piece is sent, so a client that has everything finds the event, and one that gives up early
 * leaves none. Whether the client could store the backup, only the client knows. */
static void note_backup(struct backup *b)
{
    enum { NOTE_MS = 2000 };
    json_t *command =
        json_pack("{s:s,s:s,s:s,s:{s:I,s:b}}", "op", "dir.put", "kind", dir_kind_name(DIR_BACKUP),
                  "id", "last", "value", "at", (json_int_t)b->made_at, "secrets", b->secrets);
    asker_sign(&b->r->caller, command);
    b->note = (struct meta_submit){
        .loop = b->r->o->loop, .command = command, .timeout_ms = NOTE_MS, .cb = noted, .arg = b};
    b->busy = true;
    api_hold(b->r);
    meta_submit(b->r->o->meta, &b->note);
}

static void piece_done(struct work *work)
{
    struct backup *b = container_of(work, struct backup, work);
    if (!backup_stepped(b)) {
        return;
    }
    if (b->got <= 0) { /* the client must not take it for complete */
        struct api_req *r = backup_end(b);
        http_note_cause(r->http, "The backup could not be read.");
        http_cut(r->http);
        api_replied(r);
    } else if (b->at + b->got < b->size || b->stale) {
        write_piece(b);
    } else {
        note_backup(b);
    }
}

static void send_next(struct backup *b)
{
    tell_jobs(b, false);
    if (b->at < b->size) {
        backup_step(b, piece_run, piece_done);
        return;
    }
    struct api_req *r = backup_end(b);
    http_end(r->http);
    api_replied(r);
}

/* --- writing -------------------------------------------------------------------------------- */

static void write_run(struct work *work)
{
    struct backup *b = container_of(work, struct backup, work);
    char path[1400];
    (void)snprintf(path, sizeof(path), "%s/backup-%p", b->dir, (void *)b);
    int rv = fs_mkdirs(fs_real(), b->dir);
    if (rv == 0) {
        rv = fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_TRUNC, &b->file);
    }
    if (rv == 0) {
        rv = fs_unlink(fs_real(), path);
    }
    if (rv == 0) {
        struct backup_making making = {.made_at_us = b->made_at,
                                       .secrets = b->secrets,
                                       .stale = b->stale,
                                       .time_in_doubt = b->time_in_doubt};
        rv = identity_backup(b->identity, b->config, making, fs_real(), b->file, &b->size);
    }
    b->got = rv;
}

static void write_done(struct work *work)
{
    struct backup *b = container_of(work, struct backup, work);
    if (!backup_stepped(b)) {
        return;
    }
    if (b->got != 0) {
        int rv = (int)b->got;
        struct api_req *r = backup_end(b);
        api_errorf(r, rv == TSR_ENOSPC ? TSR_EUNAVAILABLE : rv,
                   rv == TSR_ENOSPC ? "This host has no room to write the backup." : "%s",
                   err_text(rv));
        return;
    }
    api_set_stale(b->r);
    http_begin(b->r->http, 200, "application/octet-stream", b->size);
    send_next(b);
}

static void belongs_done(struct cluster_call *call, int status, json_t *result,
                         const struct err *err)
{
    struct backup *b = container_of(call, struct backup, belongs);
    if (!backup_stepped(b)) {
        return;
    }
    if (status != 0) {
        api_error(backup_end(b), status, err);
    } else if (json_bool(result, "removed", false)) {
        api_errorf(backup_end(b), TSR_EUNAVAILABLE,
                   "This host was removed from the cluster, so what it knows is out of date: make "
                   "the backup on another host.");
    } else {
        backup_step(b, write_run, write_done);
    }
}

static void write_if_member(struct backup *b)
{
    struct cluster_health health = {.superseded = false};
    if (b->r->o->cluster != NULL) {
        cluster_health(b->r->o->cluster, &health);
    }
    b->stale = b->stale || health.superseded;
    if (!b->stale) {
        backup_step(b, write_run, write_done);
        return;
    }
    b->r->stale = b->busy = true;
    b->belongs =
        (struct cluster_call){.loop = b->r->o->loop, .method = "host.belongs", .cb = belongs_done};
    api_hold(b->r);
    cluster_call(b->r->o->cluster, &b->belongs);
}

static void barrier_done(struct meta_barrier *barrier, int status)
{
    struct backup *b = barrier->arg;
    b->stale = status != 0;
    if (backup_stepped(b)) {
        write_if_member(b);
    }
}

/* With read_consistency = local no barrier has run, and an election may outlast the first one. */
static void confirm_state(struct backup *b)
{
    enum { CONFIRM_MS = 2000 };
    if (b->r->confirmed) {
        write_if_member(b);
        return;
    }
    b->r->stale = false;
    b->busy = true;
    b->barrier = (struct meta_barrier){
        .loop = b->r->o->loop, .timeout_ms = CONFIRM_MS, .cb = barrier_done, .arg = b};
    api_hold(b->r);
    meta_barrier(b->r->o->meta, &b->barrier);
}

static void backup_get(struct api_req *r)
{
    const char *secrets = api_param(r, "secrets");
    bool with = secrets != NULL && strcmp(secrets, "true") == 0;
    if (with && !r->local) {
        api_errorf(r, TSR_EFORBIDDEN,
                   "A backup with secrets is made on a host, over its local socket.");
        return;
    }
    struct backup *b = calloc(1, sizeof(*b));
    if (b == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    b->r = r;
    b->identity = r->o->identity;
    b->config = r->o->config;
    b->dir = r->o->image->convert_dir;
    b->secrets = with;
    b->made_at = loop_wall_us(r->o->loop);
    b->time_in_doubt = expiry_in_doubt(r->o->loop);
    r->state = b;
    r->on_dead = backup_dead;
    tell_jobs(b, false);
    confirm_state(b);
}

/* --- back again ----------------------------------------------------------------------------- */

/* The host has nothing else to do meanwhile, so this may block. */
struct restore {
    struct fs_file *file;
    int64_t size;
    int status;
    bool drill;
};

static void restore_free(struct api_req *r)
{
    struct restore *t = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    fs_close(fs_real(), t->file);
    free(t);
}

static void restore_body_cb(struct http_req *http, int status, const char *data, size_t size)
{
    struct api_req *r = http_data(http);
    struct restore *t = r->state;
    char path[40];
    if (status == TSR_EEOF) {
        return; /* the abort callback follows */
    }
    if (status == 0 && size > 0) {
        t->status = t->status == 0 ? fs_pwrite(fs_real(), t->file, data, size, t->size) : t->status;
        t->size += (int64_t)size;
        return;
    }
    status = status != 0 ? status : t->status;
    if (status != 0) {
        restore_free(r);
        api_errorf(r, status, "The backup could not be stored on this host: %s", err_text(status));
        return;
    }
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fs_fd(fs_real(), t->file));
    api_form(r, "restore", json_pack("{s:s,s:b}", "path", path, "drill", t->drill));
    restore_free(r);
}

static int restore_open(const char *dir, struct fs_file **out)
{
    char path[1300];
    (void)snprintf(path, sizeof(path), "%s/restore.tmp", dir);
    int rv = fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_TRUNC, out);
    return rv == 0 ? fs_unlink(fs_real(), path) : rv; /* nothing of it stays */
}

static void restore_begin(struct api_req *r, bool drill)
{
    http_body_hear_out(r->http);
    if (r->o->meta != NULL || r->o->form == NULL) {
        api_errorf(
            r, TSR_EEXIST,
            "This host is part of a cluster already. Single images come back with `backup "
            "extract`. Only to replace the whole cluster, run `tessera host reset` on all hosts, "
            "which keeps their images, and then `tessera restore FILE` on one of them.");
        return;
    }
    struct restore *t = calloc(1, sizeof(*t));
    int rv = t == NULL ? TSR_ENOMEM : restore_open(r->o->data_dir, &t->file);
    if (rv != 0) {
        free(t);
        api_errorf(r, rv, "The backup could not be stored on this host: %s", err_text(rv));
        return;
    }
    t->drill = drill;
    r->state = t;
    r->on_dead = restore_free;
    http_body_stream(r->http, restore_body_cb);
}

static void restore_post(struct api_req *r)
{
    restore_begin(r, false);
}

static void drill_post(struct api_req *r)
{
    restore_begin(r, true);
}

const struct api_route api_backup_routes[] = {
    {HTTP_METHOD_GET, "/v1/backup", backup_get, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/restore", restore_post, API_LOCAL | API_UNFORMED},
    {HTTP_METHOD_POST, "/v1/restore/drill", drill_post, API_LOCAL | API_UNFORMED},
    {HTTP_METHOD_PUT, "/v1/images/{}/data", api_refill_put, API_ADMIN | API_READ},
    {HTTP_METHOD_POST, "/v1/runs", api_runs_post, API_ADMIN | API_READ | API_JSON},
    {HTTP_METHOD_DELETE, "/v1/runs/{}", api_runs_delete, API_ADMIN | API_READ | API_NO_BODY},
    {0},
};
