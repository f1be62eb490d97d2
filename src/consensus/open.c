/* What is on disk at the start: vote, marker, an interrupted install, and the log. This file checks
 * that they agree with each other and with the state machine. It also makes the first log of a new
 * cluster. Blocking. */
#include "consensus/host.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/log.h"

/* The first segment is as small as can be. A second one of the usual size costs several syncs, and
 * so is made while the cluster forms, before clients would wait for it. */
enum { BOOTSTRAP_SEGMENT = 8 * 1024 };

static void core_send(void *arg, uint64_t to, const struct message *m)
{
    host_send(arg, to, m);
}

static void core_need_snapshot(void *arg, uint64_t to)
{
    snapshot_send_want(arg, to);
}

static int load_entry(void *arg, const struct disklog_entry *e)
{
    struct consensus *c = arg;
    uint64_t trailing = c->options.snapshot_trailing;
    if (e->index + trailing <= c->marker.index) {
        return 0;
    }
    return core_load_entry(c->core, e->index, e->term, e->type, e->data, e->size);
}

static int open_core(struct consensus *c)
{
    struct core_options options = {.self = c->options.self,
                                   .address = c->address,
                                   .election_ms = c->options.election_ms,
                                   .heartbeat_ms = c->options.heartbeat_ms,
                                   .window_bytes = c->options.window_bytes,
                                   .trailing_count = c->options.snapshot_trailing,
                                   .trailing_bytes = TRAILING_BYTES,
                                   .send = core_send,
                                   .need_snapshot = core_need_snapshot,
                                   .arg = c};
    loop_random(c->options.loop, &options.seed, sizeof options.seed);
    return core_new(&options, &c->core);
}

/* Makes the core and the log from marker and disk. After a failure neither exists. */
static int open_log(struct consensus *c, struct err *err)
{
    int rv = open_core(c);
    if (rv == 0) {
        rv = core_load_marker(c->core, &c->marker);
    }
    if (rv == 0) {
        rv = disklog_open(c->options.fs, c->dir, c->options.segment_bytes, c->marker.index,
                          c->marker.term, load_entry, c, &c->log, err);
    }
    if (rv) {
        c->log = NULL;
        core_free(c->core);
        c->core = NULL;
    }
    return rv;
}

static void close_log(struct consensus *c)
{
    if (c->log) {
        disklog_close(c->log);
        c->log = NULL;
    }
    core_free(c->core);
    c->core = NULL;
}

static int open_import(struct consensus *c, struct stage_head *head, const char *path,
                       struct err *err)
{
    struct fsm *fsm = c->options.fsm;
    struct fsm_point point;
    int rv = fsm->ops->point(fsm, &point);
    if (rv == 0 && point.index < head->marker.index) {
        rv = fsm->ops->import_file(fsm, c->options.fs, path, &point);
        if (rv == 0 && point.index != head->marker.index) {
            rv = TSR_ECORRUPT;
        }
    }
    if (rv == 0) {
        rv = marker_store(c->options.fs, c->dir, &head->marker);
    }
    if (rv == 0) {
        rv = disklog_recreate(c->options.fs, c->dir, c->options.segment_bytes, head->marker.index,
                              head->marker.term);
    }
    if (rv) {
        return err_set(err, rv,
                       rv == TSR_ENOTSUP ? "the received snapshot was written by a newer version"
                                         : "a received snapshot could not be installed");
    }
    marker_free(&c->marker);
    c->marker = head->marker;
    memset(&head->marker, 0, sizeof head->marker);
    return 0;
}

/* Opens the log, and finishes an install that a crash interrupted.
 *
 * libraft may have refused the install because the log had all its entries. Such a log may also
 * have newer entries that were acknowledged, so it must not be emptied. Therefore we open the log
 * first. The install is no longer needed if the log continues from the marker and knows the
 * install's last entry, or if the marker is already the install's. A log may contradict the marker
 * in one case only: the marker is the install's, and the log has not been emptied yet. */
static int open_installed(struct consensus *c, struct err *err)
{
    struct stage_head head = {0};
    char path[512];
    int have = install_load(c->options.fs, c->dir, &head, path, sizeof path, err);
    if (have != 0 && have != TSR_ENOENT) {
        return have;
    }
    int rv = open_log(c, err);
    if (have == TSR_ENOENT) {
        return rv;
    }
    uint64_t index = head.marker.index;
    bool over =
        rv == 0 && (c->marker.index >= index || core_term_of(c->core, index) == head.marker.term);
    if (rv == 0 || (rv == TSR_ECORRUPT && c->marker.index == index)) {
        rv = 0;
        if (!over) {
            close_log(c);
            rv = open_import(c, &head, path, err);
        }
        if (rv == 0) {
            rv = install_remove(c->options.fs, c->dir);
        }
        if (rv == 0 && !over) {
            rv = open_log(c, err);
        }
    }
    marker_free(&head.marker);
    return rv;
}

/* A store that is behind the marker has lost something that was durable. The marker leaves the
 * newest entries in the log, and all of them are committed. If they continue from the store's
 * state, we apply them again. */
static bool open_replays(struct consensus *c, const struct fsm_point *point)
{
    uint64_t next = point->index + 1;
    if (!core_entry(c->core, next) || core_term_of(c->core, point->index) != point->term) {
        return false;
    }
    log_warn("consensus",
             "the metadata store lost its newest changes: it holds %llu, the snapshot marker says "
             "%llu; the log still has them, and they are applied again",
             (unsigned long long)point->index, (unsigned long long)c->marker.index);
    return true;
}

static int open_check(struct consensus *c, struct err *err)
{
    struct fsm_point point;
    int rv = c->options.fsm->ops->point(c->options.fsm, &point);
    if (rv) {
        return err_set(err, rv, "the metadata store cannot be read");
    }
    uint64_t last = disklog_last_index(c->log);
    if (last < c->marker.index) {
        last = c->marker.index;
    }
#ifndef TSR_BREAK_APPLIED_INDEX
    if (point.index > last) {
        return err_set(err, TSR_ECORRUPT,
                       "the log lost acknowledged data: it ends at %llu, the "
                       "store holds %llu",
                       (unsigned long long)last, (unsigned long long)point.index);
    }
#endif
    if (point.index < c->marker.index && !open_replays(c, &point)) {
        return err_set(err, TSR_ECORRUPT,
                       "the metadata store lost data: it holds %llu, the "
                       "snapshot marker says %llu",
                       (unsigned long long)point.index, (unsigned long long)c->marker.index);
    }
    uint64_t term = core_term_of(c->core, point.index);
    if (point.index && term && point.term != term) {
        return err_set(err, TSR_ECORRUPT, "log and metadata store disagree at %llu",
                       (unsigned long long)point.index);
    }
    uint64_t newest = disklog_last_term(c->log);
    if (newest < c->marker.term) {
        newest = c->marker.term;
    }
    if (c->vote.term < newest) {
        return err_set(err, TSR_ECORRUPT, "the term and vote record is older than the log");
    }
    c->applied = point.index;
    atomic_store(&c->applied_shared, c->applied);
    return 0;
}

/* R2: a sole voter leads at once, in a term in which nobody has led. */
static int open_vote(struct consensus *c, struct err *err)
{
#ifdef TSR_BREAK_GUARD_R2
    return 0;
#endif
    if (!conf_sole_voter(core_conf(c->core), c->options.self)) {
        return 0;
    }
    c->vote.term++;
    c->vote.voted_for = c->options.self;
    int rv = vote_store(c->options.fs, c->dir, &c->vote);
    return rv ? err_set(err, rv, "term and vote could not be made durable") : 0;
}

int host_open_disk(struct consensus *c, struct err *err)
{
    struct fs *fs = c->options.fs;
    int rv = fs_mkdirs(fs, c->dir);
    if (rv) {
        return err_set(err, rv, "cannot create the consensus directory");
    }
    rv = vote_load(fs, c->dir, &c->vote, err);
    c->offer = c->vote.offer;
    c->superseded = c->vote.superseded;
    c->rollback.alone_after = c->rollback.stored = c->vote.alone_after;
    if (rv == 0) {
        rv = marker_load(fs, c->dir, &c->marker, err);
        rv = rv == TSR_ENOENT ? 0 : rv;
    }
    if (rv == 0) {
        rv = open_installed(c, err);
    }
    if (rv == 0) {
        rv = open_check(c, err);
    }
    return rv ? rv : open_vote(c, err);
}

uint64_t consensus_last_term(const struct consensus *c)
{
    uint64_t term = core_term_of(c->core, core_last_index(c->core));
    return term > c->marker.term ? term : c->marker.term;
}

bool consensus_exists(struct fs *fs, const char *dir)
{
    return disklog_exists(fs, dir) || marker_exists(fs, dir);
}

int consensus_prepare(struct fs *fs, const char *dir)
{
    struct vote vote;
    int rv = fs_mkdirs(fs, dir);
    if (rv == 0) {
        rv = vote_load(fs, dir, &vote, NULL);
    }
    return rv != 0 || vote.generation > 0 ? rv : vote_store(fs, dir, &vote);
}

int consensus_mark_forked(struct fs *fs, const char *dir)
{
    struct vote vote = {0};
    int rv = fs_mkdirs(fs, dir);
    if (rv == 0) {
        rv = vote_load(fs, dir, &vote, NULL);
    }
    vote.features |= VOTE_FORKED;
    return rv == 0 ? vote_store(fs, dir, &vote) : rv;
}

int consensus_begin(struct fs *fs, const char *dir, uint64_t *starts_out)
{
    struct vote vote;
    int rv = vote_load(fs, dir, &vote, NULL);
    if (rv == 0) {
        rv = vote_store(fs, dir, &vote);
    }
    *starts_out = rv == 0 ? vote.generation : 0;
    return rv;
}

bool consensus_prepared(struct fs *fs, const char *dir)
{
    return vote_exists(fs, dir);
}

int consensus_bootstrap(struct fs *fs, const char *dir, uint64_t self, const char *address)
{
    if (consensus_exists(fs, dir)) {
        return TSR_EEXIST;
    }
    struct conf none = {0}, conf;
    int rv = conf_add(&none, self, address, &conf);
    if (rv) {
        return rv;
    }
    conf.members[0].role = CONSENSUS_VOTER;
    struct buf bytes;
    struct vote vote;
    struct disklog *log = NULL;
    buf_init(&bytes);
    rv = conf_encode(&conf, &bytes);
    if (rv == 0) {
        rv = fs_mkdirs(fs, dir);
    }
    if (rv == 0) {
        rv = vote_load(fs, dir, &vote, NULL);
    }
    if (rv == 0) { /* write the vote first, because a log without a vote counts as damage */
        vote.term = vote.term ? vote.term : 1;
        rv = vote_store(fs, dir, &vote);
    }
    if (rv == 0) {
        rv = disklog_open(fs, dir, BOOTSTRAP_SEGMENT, 0, 0, NULL, NULL, &log, NULL);
    }
    if (rv == 0) {
        struct disklog_entry entry = {
            .index = 1, .term = 1, .type = ENTRY_CHANGE, .data = bytes.data, .size = bytes.size};
        rv = disklog_append(log, &entry, 1);
        disklog_close(log);
    }
    buf_free(&bytes);
    return rv;
}
