/* There are two buffers. All threads append lines to one, while the writer empties the other. */
#include "base/log_queue.h"

#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <time.h>

#include "tessera/base/err.h"
#include "tessera/base/str.h"

enum { BUFFER_BYTES = 512 << 10, URGENT_BYTES = 64 << 10, FLUSH_S = 2, STUCK_S = 10 };
enum { GATHER_NS = 20000000, GATHER_BYTES = 64 << 10, SECOND_NS = 1000000000 };

struct batch {
    char lines[BUFFER_BYTES];
    size_t size;
    unsigned lost;
    bool has_bulk, is_due, reopens;
    char follow[PATH_MAX], reopen[PATH_MAX];
};

static struct batch batches[2];
static struct {
    pthread_mutex_t lock;
    pthread_cond_t work, idle;
    const struct log_queue_ops *ops; /* NULL: there is no thread */
    struct batch *filling;
    bool writing, gathering;
    time_t writing_since;
} queue = {.lock = PTHREAD_MUTEX_INITIALIZER,
           .work = PTHREAD_COND_INITIALIZER,
           .idle = PTHREAD_COND_INITIALIZER,
           .filling = &batches[0]};

static struct timespec now(void)
{
    struct timespec ts;
    (void)clock_gettime(CLOCK_MONOTONIC, &ts);
    return ts;
}

static bool has_work(void)
{
    return queue.filling->size > 0 || queue.filling->follow[0] != '\0' || queue.filling->reopens;
}

static bool is_stuck(void)
{
    return queue.writing && now().tv_sec - queue.writing_since > STUCK_S;
}

/* Waking this thread costs more than making a line, so a stream of bulk lines does not wake it. */
static void gather(void)
{
    struct timespec end = now();
    end.tv_sec += (end.tv_nsec + GATHER_NS) / SECOND_NS;
    end.tv_nsec = (end.tv_nsec + GATHER_NS) % SECOND_NS;
    pthread_cond_broadcast(&queue.idle);
    queue.gathering = true;
    while (!queue.filling->is_due &&
           pthread_cond_clockwait(&queue.work, &queue.lock, CLOCK_MONOTONIC, &end) == 0) {
    }
    queue.gathering = false;
}

static struct batch *await_batch(bool after_bulk)
{
    pthread_mutex_lock(&queue.lock);
    queue.writing = false;
    if (after_bulk) {
        gather();
    }
    while (!has_work()) {
        pthread_cond_broadcast(&queue.idle);
        pthread_cond_wait(&queue.work, &queue.lock);
    }
    struct batch *full = queue.filling;
    queue.filling = full == &batches[0] ? &batches[1] : &batches[0];
    queue.writing = true;
    queue.writing_since = now().tv_sec;
    pthread_mutex_unlock(&queue.lock);
    return full;
}

static void *write_batches(void *arg)
{
    (void)pthread_setname_np(pthread_self(), "logger");
    bool after_bulk = false;
    for (;;) {
        struct batch *batch = await_batch(after_bulk);
        after_bulk = batch->has_bulk;
        if (batch->reopens) {
            queue.ops->reopen(batch->reopen);
        }
        if (batch->size > 0) {
            queue.ops->write(batch->lines, batch->size);
        }
        if (batch->lost > 0) {
            queue.ops->lost(batch->lost);
        }
        if (batch->follow[0] != '\0') {
            queue.ops->follow(batch->follow);
        }
        batch->size = 0;
        batch->lost = 0;
        batch->has_bulk = batch->is_due = batch->reopens = false;
        batch->follow[0] = '\0';
    }
    return arg;
}

int log_queue_start(const struct log_queue_ops *ops)
{
    pthread_t thread;
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(&thread, NULL, write_batches, NULL);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failed != 0) {
        return err_from_errno(failed);
    }
    (void)pthread_detach(thread);
    queue.ops = ops;
    return 0;
}

bool log_queue_push(const char *line, size_t size, enum log_queue_rank rank)
{
    if (queue.ops == NULL) {
        return false;
    }
    size_t limit = rank == LOG_QUEUE_URGENT ? BUFFER_BYTES : BUFFER_BYTES - URGENT_BYTES;
    pthread_mutex_lock(&queue.lock);
    struct batch *batch = queue.filling;
    if (batch->size + size <= limit) {
        memcpy(batch->lines + batch->size, line, size);
        batch->size += size;
    } else {
        batch->lost++;
    }
    batch->has_bulk |= rank == LOG_QUEUE_BULK;
    batch->is_due |= rank != LOG_QUEUE_BULK || batch->size > GATHER_BYTES;
    bool wakes = batch->is_due || !queue.gathering;
    pthread_mutex_unlock(&queue.lock);
    if (wakes) {
        pthread_cond_signal(&queue.work);
    }
    return true;
}

bool log_queue_follow(const char *path)
{
    if (queue.ops == NULL) {
        return false;
    }
    pthread_mutex_lock(&queue.lock);
    (void)str_copy(queue.filling->follow, sizeof(queue.filling->follow), path);
    queue.filling->is_due = true;
    pthread_mutex_unlock(&queue.lock);
    pthread_cond_signal(&queue.work);
    return true;
}

bool log_queue_reopen(const char *path)
{
    if (queue.ops == NULL) {
        return false;
    }
    pthread_mutex_lock(&queue.lock);
    (void)str_copy(queue.filling->reopen, sizeof(queue.filling->reopen), path);
    queue.filling->follow[0] = '\0'; /* it may name the former file */
    queue.filling->reopens = queue.filling->is_due = true;
    pthread_mutex_unlock(&queue.lock);
    pthread_cond_signal(&queue.work);
    return true;
}

void log_queue_flush(void)
{
    struct timespec end = now();
    end.tv_sec += FLUSH_S;
    pthread_mutex_lock(&queue.lock);
    while ((has_work() || queue.writing) && !is_stuck() &&
           pthread_cond_clockwait(&queue.idle, &queue.lock, CLOCK_MONOTONIC, &end) == 0) {
    }
    pthread_mutex_unlock(&queue.lock);
}

bool log_queue_stuck(void)
{
    pthread_mutex_lock(&queue.lock);
    bool stuck = is_stuck();
    pthread_mutex_unlock(&queue.lock);
    return stuck;
}
