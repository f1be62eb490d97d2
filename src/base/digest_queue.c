/* The queue through which threads share batches of SHA-256.
 *
 * It has no thread of its own. Each caller adds its chunk. Then it either hashes that chunk and all
 * others that are waiting, or sleeps until another caller has done so. Nobody waits for a batch to
 * fill. Batches form because chunks gather while the ones before them are hashed.
 *
 * For that, few callers may hash at the same time. But a small image is done sooner if each of its
 * chunks has a core. So up to four callers hash until the first batch has formed, and one from then
 * on, for as long as batches keep forming. A full batch always begins at once.
 *
 * While chunks are waiting, some caller is hashing or has been woken. */
#include <pthread.h>
#include <time.h>
#include <unistd.h>

#include "base/multi_buffer.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/list.h"

enum {
    SMALL_BYTES = 256 * 1024, /* such data is hashed sooner than a batch ends */
    FEW = 4,                  /* chunks of a small image, or of a download's window */
    BUSY_MS = 500,            /* how long after a batch another one is expected */
};

/* It lives on the stack of its caller. */
struct job {
    struct list node;
    struct digest_input input;
    enum { JOB_WAITING, JOB_TAKEN, JOB_DONE } state;
    pthread_cond_t wake;
};

static struct {
    pthread_mutex_t lock;
    struct list waiting; /* oldest first */
    size_t waiting_count;
    size_t hashing; /* how many callers do */
    uint64_t busy_until_ms;
} queue = {.lock = PTHREAD_MUTEX_INITIALIZER, .waiting = {&queue.waiting, &queue.waiting}};

static size_t core_count;

static void count_cores(void)
{
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    core_count = online > 1 ? (size_t)online : 1;
}

static size_t cores(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, count_cores);
    return core_count;
}

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static bool may_hash(void)
{
    size_t most = now_ms() < queue.busy_until_ms ? 1 : cores() < FEW ? cores() : FEW;
    return queue.hashing < most || queue.waiting_count >= multi_buffer_width();
}

static struct job *oldest(void)
{
    return container_of(queue.waiting.next, struct job, node);
}

static void wake_next(void)
{
    if (queue.waiting_count > 0 && may_hash()) {
        pthread_cond_signal(&oldest()->wake);
    }
}

static struct job *take(struct job *job)
{
    list_remove(&job->node);
    queue.waiting_count--;
    job->state = JOB_TAKEN;
    return job;
}

/* Hashes @own, and the oldest other chunks if they are enough for a batch. Called with the lock,
 * which it releases meanwhile. */
static void hash_waiting(struct job *own)
{
    struct job *jobs[DIGEST_BATCH_WIDEST];
    struct digest_input inputs[DIGEST_BATCH_WIDEST];
    size_t count = 0, most = queue.waiting_count >= DIGEST_BATCH_MIN ? multi_buffer_width() : 1;
    for (; count < most && queue.waiting_count > 0; count++) {
        jobs[count] = take(count == 0 ? own : oldest());
        inputs[count] = jobs[count]->input;
    }
    queue.hashing++;
    if (count > 1) {
        queue.busy_until_ms = now_ms() + BUSY_MS;
    }
    wake_next();
    pthread_mutex_unlock(&queue.lock);
    digest_batch_of_all(inputs, count);
    pthread_mutex_lock(&queue.lock);
    queue.hashing--;
    for (size_t i = 0; i < count; i++) {
        jobs[i]->state = JOB_DONE;
        pthread_cond_signal(&jobs[i]->wake);
    }
    wake_next();
}

void digest_batch_of(const void *data, size_t size, uint8_t out[32])
{
    if (!digest_batch_is_on() || size < SMALL_BYTES) {
        digest_of(DIGEST_SHA256, data, size, out);
        return;
    }
    struct job job = {.input = {data, size, out}, .state = JOB_WAITING};
    (void)pthread_cond_init(&job.wake, NULL);
    pthread_mutex_lock(&queue.lock);
    list_push(&queue.waiting, &job.node);
    queue.waiting_count++;
    while (job.state != JOB_DONE) {
        if (job.state == JOB_WAITING && may_hash()) {
            hash_waiting(&job);
        } else {
            pthread_cond_wait(&job.wake, &queue.lock);
        }
    }
    pthread_mutex_unlock(&queue.lock);
    (void)pthread_cond_destroy(&job.wake);
}

void digest_batch_of_few(const void *data, size_t size, uint8_t out[32])
{
    if (digest_batch_is_on() && cores() < FEW) {
        digest_batch_of(data, size, out);
    } else {
        digest_of(DIGEST_SHA256, data, size, out);
    }
}
