/* An import's use of the host's budget (import_turns.h).
 *
 * Staged data comes as fast as the disks can read it, and takes buffers that downloads need too. So
 * only a few imports read it at a time, and the others wait before they open anything. A job has
 * one turn: when it asks for memory, it gives back its place among those that read.
 *
 * Only the data tells how much memory it needs. So unpacking begins with a small turn, which grows
 * after the step that has allocated more. That step has touched little of it. If the turn cannot
 * grow, or is recalled, the import pauses: it stops its source and frees the unpacker, but keeps
 * its pipeline. With its next turn it reads the source from the beginning (replay.c). So an import
 * that waits has no connection that could time out, and no thread.
 *
 * The unpacking and the hashing of its result run on a pool of their own, where projects alternate.
 * Its threads have a lower priority than those that hash uploads. */
#include "image/import/job.h"
#include "tessera/base/log.h"
#include "tessera/sys/loop.h"

/* Memory, in MiB. */
enum {
    FLOW = 40,         /* the buffers between the source and the disks */
    FIRST = FLOW + 12, /* enough for gzip, bzip2, and the usual levels of xz and zstd */
    BUDGET = 384,      /* the largest turn has two windows of 128, and leaves room for a FIRST */
};
/* Each import that reads has at least two of the 32 relay buffers that a host has by default. */
enum { READS = 8, READS_SPARE = 4 };
enum { POLL_MS = 250, CRAWL_BYTES = 1 << 20 /* within SHARE_PATIENCE_MS */ };

/* --- the budget ----------------------------------------------------------------------------- */

int import_budget_open(struct import_budget *budget, unsigned cores, unsigned conversions)
{
    /* A single project can run as many conversions as the operator wants. */
    unsigned more = (conversions - 1) * (CONVERT_MIB + CONVERT_MIB / 3 + 1);
    budget->reads = shares_new((struct share_limits){.units = READS, .spare = READS_SPARE});
    budget->memory =
        shares_new((struct share_limits){.units = BUDGET + more, .programs = conversions});
    if (budget->reads == NULL || budget->memory == NULL) {
        return TSR_ENOMEM;
    }
    return thread_pool_new_background("unpack", cores > 1 ? cores / 2 : 1, &budget->pool);
}

void import_budget_close(struct import_budget *budget)
{
    thread_pool_free(budget->pool);
    shares_free(budget->reads);
    shares_free(budget->memory);
    *budget = (struct import_budget){0};
}

void image_importer_limit(struct image_importer *i, const struct import_budget *budget)
{
    i->budget = *budget;
}

static struct shares *shares(const struct import_job *job)
{
    return job->ctx->importer->budget.memory;
}

struct pool *import_turn_pool(const struct import_job *job)
{
    struct pool *pool = job->ctx->importer->budget.pool;
    return thread_pool_lane(pool != NULL ? pool : job->ctx->replica->cpu_pool, job->image.owner);
}

/* --- waiting -------------------------------------------------------------------------------- */

static uint64_t bytes_moved(const struct import_job *job)
{
    return job->received + job->replay.made;
}

static void note_motion(struct import_job *job)
{
    job->turn.moved = bytes_moved(job);
    job->turn.moved_ms = loop_now_ms(job->ctx->loop);
}

/* True: the job has its turn. Otherwise @granted runs when it has. */
static bool ask(struct import_job *job, unsigned mib, enum share_use use, import_step *granted)
{
    struct import_turn_of_job *t = &job->turn;
    t->mib = mib;
    t->use = use;
    t->recalled = false;
    if (shares(job) == NULL) {
        return true;
    }
    note_motion(job);
    timer_start(&t->poll, POLL_MS);
    if (turn_queue(t->share, shares(job), job->image.owner, mib, use)) {
        return true;
    }
    log_info("image", "import of image=%s task=%s waits for %u MiB of memory", job->id, job->task,
             mib);
    t->granted = granted;
    return false;
}

static void on_poll(struct timer *timer)
{
    struct import_job *job = container_of(timer, struct import_job, turn.poll);
    struct import_turn_of_job *t = &job->turn;
    uint64_t now = loop_now_ms(job->ctx->loop);
    if (t->granted != NULL || bytes_moved(job) - t->moved >= CRAWL_BYTES) {
        note_motion(job);
    }
    bool crawls = now - t->moved_ms >= SHARE_PATIENCE_MS;
    enum share_state state = turn_poll(t->share, crawls);
    if (t->mib > 0) { /* a turn to read is never recalled */
        timer_start(timer, POLL_MS);
    }
    t->recalled = state == SHARE_RECALLED;
    if (t->granted == NULL) {
        if (t->recalled && job->blocking == NULL) { /* otherwise the end of the work notices it */
            (void)import_turn_keep(job);
        }
    } else if (state != SHARE_WAITING &&
               job->download.fetch == NULL) { /* a stopped one has ended */
        import_step *granted = t->granted;
        t->granted = NULL;
        import_job_run(job, granted);
    }
}

static void on_granted(void *arg)
{
    struct import_job *job = arg;
    if (job->state == JOB_RUNNING && import_turn_waits(job)) {
        timer_start(&job->turn.poll, 0);
    }
}

int import_turn_init(struct import_job *job)
{
    timer_init(&job->turn.poll, job->ctx->loop, on_poll);
    job->turn.share = turn_new(job->ctx->loop, on_granted, job);
    return job->turn.share != NULL ? 0 : TSR_ENOMEM;
}

bool import_turn_waits(const struct import_job *job)
{
    return job->turn.granted != NULL;
}

void import_turn_end(struct import_job *job)
{
    struct import_turn_of_job *t = &job->turn;
    timer_stop(&t->poll);
    unpack_free(t->opened);
    t->opened = NULL;
    t->mib = 0;
    turn_leave(t->share);
}

static bool resize(struct import_job *job, unsigned mib, enum share_use use)
{
    if (shares(job) != NULL && !turn_resize(job->turn.share, mib, use)) {
        return false;
    }
    job->turn.mib = mib;
    job->turn.use = use;
    return true;
}

void import_turn_finish(struct import_job *job)
{
    (void)resize(job, FLOW, SHARE_KEPT);
}

/* --- reading -------------------------------------------------------------------------------- */

int import_turn_read(struct import_job *job, import_step *read, struct err *err)
{
    struct shares *reads = job->ctx->importer->budget.reads;
    tsr_assert(job->turn.mib == 0);
    if (reads == NULL || turn_queue(job->turn.share, reads, job->image.owner, 1, SHARE_KEPT)) {
        return read(job, err);
    }
    log_info("image", "import of image=%s task=%s waits for others to read their data", job->id,
             job->task);
    job->turn.granted = read;
    return 0;
}

/* --- unpacking ------------------------------------------------------------------------------ */

/* Blocking, because a thread that the unpacker starts inherits the priority of this one. */
static int open_unpacker(struct import_job *job, struct err *err)
{
    (void)err;
    return import_unpack_open(job, &job->turn.opened);
}

static int use_unpacker(struct import_job *job, struct err *err)
{
    bool paused = job->turn.paused;
    job->unpack.stream = job->turn.opened;
    job->turn.opened = NULL;
    job->turn.paused = false;
    return paused ? job->source->again(job, err) : import_data_continue(job, err);
}

static int unpack_begin(struct import_job *job, struct err *err)
{
    (void)err;
    import_job_work(job, import_turn_pool(job), open_unpacker, use_unpacker);
    return 0;
}

static void pause_unpacking(struct import_job *job)
{
    struct import_unpack *u = &job->unpack;
    struct err err = {0};
    job->turn.paused = true;
    timer_stop(&job->delay);
    job->source->stop(job);
    int rv = import_replay_rewind(job, &err);
    unpack_free(u->stream);
    u->stream = NULL;
    buf_free(&u->in);
    buf_free(&u->out);
    pipeline_rest(job->pipeline);
    u->consumed = u->nonzero = job->received = 0;
    u->last = job->eof = false;
    import_job_check_data(job, rv, &err);
}

int import_turn_unpack(struct import_job *job, struct err *err)
{
    int rv = import_replay_open(&job->replay);
    if (rv != 0) {
        return rv;
    }
    pipeline_hash_on(job->pipeline, import_turn_pool(job));
    if (ask(job, FIRST, SHARE_RECALLABLE, unpack_begin)) {
        return unpack_begin(job, err);
    }
    pause_unpacking(job);
    note_motion(job);
    return 0;
}

int import_turn_repeat(struct import_job *job, struct err *err)
{
    pause_unpacking(job);
    return job->state == JOB_RUNNING ? unpack_begin(job, err) : 0;
}

bool import_turn_keep(struct import_job *job)
{
    struct import_turn_of_job *t = &job->turn;
    if (t->mib == 0 || t->use != SHARE_RECALLABLE) {
        return true;
    }
    if (job->unpack.stream == NULL) { /* all is unpacked */
        import_turn_finish(job);
        return true;
    }
    unsigned need = FLOW + (unsigned)(unpack_memory(job->unpack.stream) >> 20) + 1;
    if (!t->recalled && (need <= t->mib || resize(job, need, SHARE_RECALLABLE))) {
        return true;
    }
    pause_unpacking(job);
    if (job->state == JOB_RUNNING) {
        (void)ask(job, need > t->mib ? need : t->mib, SHARE_RECALLABLE, unpack_begin);
        t->granted = unpack_begin; /* in any case, the stopped source must end first */
    }
    return false;
}

/* --- conversion ----------------------------------------------------------------------------- */

int import_turn_convert(struct import_job *job, import_step *convert, struct err *err)
{
    return ask(job, CONVERT_MIB, SHARE_PROGRAM, convert) ? convert(job, err) : 0;
}
