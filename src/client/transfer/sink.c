/* The data gathers in a ring of buffers. Each full buffer goes to both threads, and is filled again
 * when both are done with it. A file is written in order, so whatever ends the command, the file
 * holds a beginning of the data. Buffers begin at multiples of their size in the file, as direct
 * I/O needs. */
#include "tessera/client/sink.h"

#include <errno.h>
#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/sparse.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/file_cache.h"
#include "tessera/sys/loop.h"

enum { BUFFERS = 4, BUFFER_BYTES = 2 * 1024 * 1024, OLD_MS = 200 };

struct batch {
    struct sink *sink;
    struct work hash, write;
    sem_t done;
    unsigned running; /* works that were submitted and not waited for */
    uint8_t *buffer, *data;
    size_t size;
    int64_t offset;
};

struct sink {
    int fd;
    bool stream;
    struct checksum_state *sum;
    struct pool *hasher, *writer;
    atomic_int error;
    uint8_t *memory;
    struct batch batches[BUFFERS];
    unsigned now;      /* the batch that is being filled */
    uint64_t begun_ms; /* when it got its first bytes */
};

static void hash_run(struct work *work)
{
    struct batch *b = container_of(work, struct batch, hash);
    checksum_add(b->sink->sum, b->data, b->size);
    (void)sem_post(&b->done);
}

int sink_write_all(int fd, const void *data, size_t size)
{
    const char *p = data;
    while (size > 0) {
        ssize_t n = write(fd, p, size);
        if (n < 0 && errno == EAGAIN) { /* the reader of a pipe has made it non-blocking */
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        } else if (n < 0 && errno != EINTR) {
            return errno;
        }
        p += n > 0 ? n : 0;
        size -= n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static int write_without_zeros(const struct batch *b)
{
    size_t at = 0, length;
    while (sparse_next(b->data, b->size, &at, &length)) {
        for (size_t end = at + length; at < end;) {
            ssize_t n =
                file_direct_write(b->sink->fd, b->data + at, end - at, b->offset + (int64_t)at);
            if (n == 0 || (n < 0 && errno != EINTR)) {
                return n == 0 ? EIO : errno;
            }
            at += n > 0 ? (size_t)n : 0;
        }
    }
    return 0;
}

static void write_run(struct work *work)
{
    struct batch *b = container_of(work, struct batch, write);
    struct sink *s = b->sink;
    if (atomic_load(&s->error) == 0) {
        atomic_store(&s->error,
                     s->stream ? sink_write_all(s->fd, b->data, b->size) : write_without_zeros(b));
    }
    (void)sem_post(&b->done);
}

static void batch_begin(struct batch *b, int64_t offset)
{
    while (b->running > 0) {
        b->running -= sem_wait(&b->done) == 0;
    }
    b->offset = offset;
    b->data = b->buffer + offset % BUFFER_BYTES;
    b->size = 0;
}

static void flush(struct sink *s)
{
    struct batch *b = &s->batches[s->now];
    if (b->size == 0) {
        return;
    }
    b->hash = (struct work){.run = hash_run};
    b->write = (struct work){.run = write_run};
    b->running = 2;
    pool_submit(s->hasher, &b->hash);
    pool_submit(s->writer, &b->write);
    s->now = (s->now + 1) % BUFFERS;
    batch_begin(&s->batches[s->now], b->offset + (int64_t)b->size);
}

int sink_add(struct sink *s, const void *data, size_t size)
{
    const uint8_t *from = data;
    while (size > 0) {
        struct batch *b = &s->batches[s->now];
        size_t room = BUFFER_BYTES - (size_t)(b->offset % BUFFER_BYTES) - b->size;
        size_t n = size < room ? size : room;
        if (b->size == 0) {
            s->begun_ms = clock_now_ms();
        }
        memcpy(b->data + b->size, from, n);
        b->size += n;
        from += n;
        size -= n;
        if (n == room) {
            flush(s);
        }
    }
    return atomic_load(&s->error);
}

void sink_flush_old(struct sink *s)
{
    if (clock_now_ms() - s->begun_ms >= OLD_MS) {
        flush(s);
    }
}

struct sink *sink_open(int fd, int64_t offset, struct checksum_state *sum)
{
    struct sink *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    s->fd = fd;
    s->stream = offset == SINK_STREAM;
    s->sum = sum;
    for (unsigned i = 0; i < BUFFERS; i++) {
        s->batches[i].sink = s;
        (void)sem_init(&s->batches[i].done, 0, 0);
    }
    s->memory = aligned_alloc(FILE_CACHE_ALIGN, (size_t)BUFFERS * BUFFER_BYTES);
    if (s->memory == NULL || thread_pool_new("hash", 1, &s->hasher) != 0 ||
        thread_pool_new("write", 1, &s->writer) != 0) {
        (void)sink_close(s);
        return NULL;
    }
    for (unsigned i = 0; i < BUFFERS; i++) {
        s->batches[i].buffer = s->memory + (size_t)i * BUFFER_BYTES;
    }
    batch_begin(&s->batches[0], s->stream ? 0 : offset);
    return s;
}

int sink_close(struct sink *s)
{
    flush(s);
    thread_pool_free(s->hasher);
    thread_pool_free(s->writer);
    int error = atomic_load(&s->error);
    for (unsigned i = 0; i < BUFFERS; i++) {
        (void)sem_destroy(&s->batches[i].done);
    }
    free(s->memory);
    free(s);
    return error;
}
