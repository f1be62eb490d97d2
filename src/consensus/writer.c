/* Writes log and vote to disk, both on the log pool and so in the order in which the writes began.
 * While one write is under way, all new entries gather for the next one. A failed write or sync is
 * fatal and never repeated. The only exception is a full disk: the same write waits for room and is
 * acknowledged when it is done. */
#include "consensus/host.h"

enum {
    SYNC_KNOWN_MS = 60000, /* how long a measured write says something about the disk */
    ROOM_MS = 500,         /* between two attempts of a write that finds no room */
};

/* Whether the job found no room in its last run and must run again with the same data. */
static bool wants_room(const struct job *job)
{
    return !job->busy && job->rv == TSR_ENOSPC;
}

/* Whether a write that ended with @rv has now got the room of the spare segment. */
static bool made_room(struct consensus *c, int rv)
{
    return rv == TSR_ENOSPC && atomic_load(&c->space.spare_may_go) && disklog_drop_spare(c->log);
}

static int write_entries(struct consensus *c)
{
    const struct core_write *w = &c->writer.write;
    int rv = w->truncate ? disklog_truncate(c->log, w->truncate) : 0;
    return rv == 0 && w->count ? disklog_append(c->log, w->entries, w->count) : rv;
}

static void log_run(struct job *job)
{
    struct consensus *c = job->c;
    job->rv = write_entries(c);
    if (made_room(c, job->rv)) {
        job->rv = write_entries(c);
    }
    c->writer.spare = disklog_spare(c->log);
}

static void log_done(struct job *job)
{
    struct consensus *c = job->c;
    struct writer *w = &c->writer;
    w->ended_ms = host_now(c);
    w->took_ms = (3 * w->took_ms + (w->ended_ms - w->began_ms)) / 4;
    if (job->rv == TSR_ENOSPC && !c->closing && !c->fatal) {
        disk_full_log(c, false);
        return;
    }
    if (c->closing || c->fatal || job->rv) {
        core_write_free(&c->writer.write);
        if (job->rv) {
            host_fatal(c, job->rv, "a write to the consensus log failed");
        }
        return;
    }
    disk_full_log(c, c->writer.spare);
    host_ok(c, core_write_done(c->core, host_now(c), &c->writer.write));
}

static void vote_run(struct job *job)
{
    struct consensus *c = job->c;
    job->rv = vote_store(c->options.fs, c->dir, &c->vote);
    c->space.spare_went = made_room(c, job->rv);
    if (c->space.spare_went) {
        job->rv = vote_store(c->options.fs, c->dir, &c->vote);
    }
    disklog_hold(c->log, job->rv != 0); /* a log write may wait behind this one */
}

static void vote_done(struct job *job)
{
    struct consensus *c = job->c;
    if (job->rv == 0) {
        c->rollback.stored = c->vote.alone_after;
    }
    if (c->space.spare_went) {
        disk_full_log(c, false);
    }
    if (job->rv == TSR_ENOSPC) {
        c->writer.ended_ms = host_now(c);
        disk_full_log(c, false);
    } else if (job->rv) {
        host_fatal(c, job->rv, "term and vote could not be made durable");
    } else if (!c->closing && !c->fatal && !c->writer.noting) {
        host_ok(c, core_vote_done(c->core, host_now(c)));
    }
}

static void cut_run(struct job *job)
{
    job->rv = disklog_cut(job->c->log, job->c->writer.cut_wanted);
}

static void cut_done(struct job *job)
{
    if (job->rv) {
        host_fatal(job->c, job->rv, "the consensus log could not be truncated");
    }
}

static bool offer_is_new(const struct consensus *c)
{
    return c->offer.term != c->vote.offer.term || c->offer.membership != c->vote.offer.membership;
}

static bool notes_are_new(const struct consensus *c)
{
    return offer_is_new(c) || c->rollback.alone_after != c->vote.alone_after ||
           c->superseded.by != c->vote.superseded.by ||
           c->superseded.takeover != c->vote.superseded.takeover;
}

bool writer_has_offer(const struct consensus *c)
{
    return !offer_is_new(c) && !c->writer.vote_job.busy && c->writer.vote_job.rv == 0;
}

static void vote_pump(struct consensus *c, bool again)
{
    struct writer *w = &c->writer;
    uint64_t term, voted_for;
    if (wants_room(&w->vote_job)) {
        if (again) {
            job_start(c, &w->vote_job, c->options.log_pool, vote_run, vote_done);
        }
    } else if (!w->vote_job.busy && core_vote_wanted(c->core, &term, &voted_for)) {
        c->vote.term = term;
        c->vote.voted_for = voted_for;
        w->noting = false;
        job_start(c, &w->vote_job, c->options.log_pool, vote_run, vote_done);
    } else if (!w->vote_job.busy && notes_are_new(c)) {
        c->vote.superseded = c->superseded;
        c->vote.offer = c->offer;
        c->vote.alone_after = c->rollback.alone_after;
        w->noting = true;
        job_start(c, &w->vote_job, c->options.log_pool, vote_run, vote_done);
    }
}

static void log_pump(struct consensus *c, bool again)
{
    struct writer *w = &c->writer;
    if (wants_room(&w->log_job) && core_installing(c->core)) { /* the log will be emptied anyway */
        w->log_job.rv = 0;
        host_ok(c, core_write_done(c->core, host_now(c), &w->write));
    }
    bool due =
        wants_room(&w->log_job) ? again : !w->log_job.busy && core_write_next(c->core, &w->write);
    if (due) {
        w->began_ms = host_now(c);
        job_start(c, &w->log_job, c->options.log_pool, log_run, log_done);
    }
}

void writer_pump(struct consensus *c)
{
    struct writer *w = &c->writer;
    bool again = host_now(c) - w->ended_ms >= ROOM_MS;
    /* Entries of a term wait until that term is written. One pool thread keeps the order, and no
     * entry is written while a vote waits for room or behind an offer or a note. */
    vote_pump(c, again);
    if (!wants_room(&w->vote_job) && !(w->vote_job.busy && w->noting)) {
        log_pump(c, again);
    }
    uint64_t keep = core_first_index(c->core);
    uint64_t snapshot = core_snapshot_index(c->core);
    uint64_t cut = keep - 1 < snapshot ? keep - 1 : snapshot;
    if (!w->cut_job.busy && cut > w->cut && !core_installing(c->core)) {
        w->cut = w->cut_wanted = cut;
        job_start(c, &w->cut_job, c->options.log_pool, cut_run, cut_done);
    }
}

uint64_t writer_sync_ms(const struct consensus *c, uint64_t now_ms)
{
    const struct writer *w = &c->writer;
    uint64_t so_far = w->log_job.busy ? now_ms - w->began_ms : 0;
    uint64_t lately = now_ms - w->ended_ms < SYNC_KNOWN_MS ? w->took_ms : 0;
    return so_far > lately ? so_far : lately;
}

bool writer_idle(const struct consensus *c)
{
    const struct writer *w = &c->writer;
    return !w->log_job.busy && !w->vote_job.busy && !w->cut_job.busy && !wants_room(&w->log_job) &&
           !wants_room(&w->vote_job);
}

void writer_free(struct consensus *c)
{
    core_write_free(&c->writer.write);
}
