/* The queue through which threads share batches of SHA-256.
 *
 * It has no thread of its own. Each caller adds its chunks. Then it either hashes the chunks that
 * are waiting, or sleeps until another caller has done so. Nobody waits for a batch to fill.
 * Batches form because callers bring several chunks, and because chunks gather while the ones
 * before them are hashed.
 *
 * For the latter, few callers may hash at the same time. But a small image is done sooner if each
 * of its chunks has a core. So after a pause, the first four chunks may be hashed side by side.
 * From then on only one caller hashes, except that a full batch always begins at once.
 *
 * While chunks are waiting, some caller is hashing or has been woken. */
#include <pthread.h>
#include <time.h>

#include "base/multi_buffer.h"
#include "tessera/base/assert.h"
#include "tessera/base/cores.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/list.h"

enum {
    SMALL_BYTES = 256 * 1024, /* such data is hashed sooner than a batch ends */
    FEW = 4,                  /* chunks of a small image, or of a download's window */
    PAUSE_MS = 100, /* without a chunk; a transfer with such gaps forms no batches anyway */
};

/* A call of digest_batch_queue. It lives on the stack, with its jobs. */
struct caller {
    size_t waiting, unfinished; /* how many of its jobs are */
    pthread_cond_t wake;
};

struct job {
    struct list node;
    struct digest_input input;
    struct caller *caller;
};

static struct {
    pthread_mutex_t lock;
    struct list waiting; /* oldest first */
    size_t waiting_count;
    size_t hashing;   /* how many callers do */
    size_t streak;    /* how many chunks have come since the last pause */
    uint64_t done_ms; /* when a chunk was last finished */
} queue = {.lock = PTHREAD_MUTEX_INITIALIZER, .waiting = {&queue.waiting, &queue.waiting}};

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static bool may_hash(void)
{
    size_t most = queue.streak > FEW ? 1 : cores_usable() < FEW ? cores_usable() : FEW;
    return queue.hashing < most || queue.waiting_count >= multi_buffer_width();
}

static struct job *oldest(void)
{
    return container_of(queue.waiting.next, struct job, node);
}

static void wake_next(void)
{
    if (queue.waiting_count > 0 && may_hash()) {
        pthread_cond_signal(&oldest()->caller->wake);
    }
}

static void add(struct job *job)
{
    bool idle = queue.hashing == 0 && queue.waiting_count == 0;
    queue.streak = idle && now_ms() - queue.done_ms >= PAUSE_MS ? 1 : queue.streak + 1;
    list_push(&queue.waiting, &job->node);
    queue.waiting_count++;
}

static struct job *take_oldest(void)
{
    struct job *job = oldest();
    list_remove(&job->node);
    queue.waiting_count--;
    job->caller->waiting--;
    return job;
}

/* Hashes the oldest chunks, or only one if they are too few for a batch. Called with the lock,
 * which it releases meanwhile. */
static void hash_waiting(void)
{
    struct job *jobs[DIGEST_BATCH_WIDEST];
    struct digest_input inputs[DIGEST_BATCH_WIDEST];
    size_t count = 0, most = queue.waiting_count >= DIGEST_BATCH_MIN ? multi_buffer_width() : 1;
    for (; count < most && queue.waiting_count > 0; count++) {
        jobs[count] = take_oldest();
        inputs[count] = jobs[count]->input;
    }
    queue.hashing++;
    wake_next();
    pthread_mutex_unlock(&queue.lock);
    digest_batch_of_all(inputs, count);
    pthread_mutex_lock(&queue.lock);
    queue.hashing--;
    queue.done_ms = now_ms();
    for (size_t i = 0; i < count; i++) {
        if (--jobs[i]->caller->unfinished == 0) {
            pthread_cond_signal(&jobs[i]->caller->wake);
        }
    }
    wake_next();
}

void digest_batch_queue(const struct digest_input *inputs, size_t count)
{
    struct job jobs[DIGEST_BATCH];
    struct caller caller = {.waiting = count, .unfinished = count};
    tsr_assert(count <= DIGEST_BATCH);
    if (!digest_batch_is_on() || count == 0 || inputs[0].size < SMALL_BYTES) {
        digest_batch_of_all(inputs, count);
        return;
    }
    (void)pthread_cond_init(&caller.wake, NULL);
    pthread_mutex_lock(&queue.lock);
    for (size_t i = 0; i < count; i++) {
        jobs[i] = (struct job){.input = inputs[i], .caller = &caller};
        add(&jobs[i]);
    }
    while (caller.unfinished > 0) {
        if (caller.waiting > 0 && may_hash()) {
            hash_waiting();
        } else {
            pthread_cond_wait(&caller.wake, &queue.lock);
        }
    }
    pthread_mutex_unlock(&queue.lock);
    (void)pthread_cond_destroy(&caller.wake);
}

void digest_batch_of_few(const void *data, size_t size, uint8_t out[32])
{
    if (digest_batch_is_on() && cores_usable() < FEW) {
        digest_batch_queue(&(struct digest_input){data, size, out}, 1);
    } else {
        digest_of(DIGEST_SHA256, data, size, out);
    }
}
