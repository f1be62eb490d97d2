#include "image/compare/backlog.h"

#include <string.h>

#include "tessera/base/assert.h"

enum {
    GATHER_PART = 64, /* less than this part of a chunk is not worth a write */
    REST_PARTS = 4,   /* how many of these may wait in memory */
};

static size_t gather_bytes(const struct backlog *b)
{
    return b->ctx->chunk_bytes / GATHER_PART;
}

/* The lists of a comparison that can take megabytes. */
static struct buf *list_at(const struct backlog *b, unsigned n)
{
    struct comparison *c = b->comparison;
    struct buf *lists[BACKLOG_LISTS] = {&c->builder.tail, &c->builder.pages, &c->tables.clusters};
    return lists[n];
}

size_t backlog_size(const struct backlog *b)
{
    return b->filling.size + b->window_file.size + b->leaving.size + b->rest.size;
}

bool backlog_is_full(const struct backlog *b)
{
    return b->rest.size >= REST_PARTS * gather_bytes(b) || backlog_size(b) >= b->ctx->chunk_bytes;
}

bool backlog_has_files(const struct backlog *b)
{
    return !b->write_failed && spill_is_possible(b->ctx);
}

/* --- files ---------------------------------------------------------------------------------- */

static void write_file(struct backlog *b, struct spill *file, const void *data, size_t size,
                       void (*cb)(void *arg, int status))
{
    b->busy = true;
    spill_add(file, b->ctx, data, size, cb, b);
}

static void written(struct backlog *b, int status)
{
    b->busy = false;
    b->write_failed = status != 0;
    b->on_done(b->arg);
}

static void read_file(struct backlog *b, struct spill *file, void *buffer,
                      void (*cb)(void *arg, int status))
{
    b->busy = true;
    b->loading = file->size;
    spill_take(file, b->ctx, buffer, cb, b);
}

static void was_read(void *arg, int status)
{
    struct backlog *b = arg;
    b->busy = false;
    b->status = status != 0 ? TSR_EIO : b->status;
    b->on_done(b->arg);
}

/* --- the client's bytes --------------------------------------------------------------------- */

/* Returns how many of the bytes the window has taken. */
static size_t fill(struct backlog *b, const void *data, size_t size)
{
    size_t room = b->filling.data != NULL && !b->busy ? b->ctx->chunk_bytes - b->filling.size : 0;
    size = size < room ? size : room;
    if (size > 0) {
        memcpy(b->filling.data + b->filling.size, data, size);
        b->filling.size += size;
    }
    return size;
}

bool backlog_add(struct backlog *b, const void *data, size_t size)
{
    b->filling.named = b->filling.named && backlog_size(b) + size >= b->ctx->chunk_bytes;
    size_t taken = b->rest.size == 0 ? fill(b, data, size) : 0;
    if (taken < size && buf_append(&b->rest, (const char *)data + taken, size - taken) != 0) {
        b->status = TSR_ENOMEM;
    }
    return b->rest.size >= gather_bytes(b);
}

static void rest_written(void *arg, int status)
{
    struct backlog *b = arg;
    if (status != 0) { /* the bytes return to their place before the newer ones */
        if (buf_append(&b->leaving, b->rest.data, b->rest.size) != 0) {
            b->status = TSR_ENOMEM;
        }
        buf_free(&b->rest);
        b->rest = b->leaving;
        buf_init(&b->leaving);
    }
    buf_free(&b->leaving);
    written(b, status);
}

void backlog_gather(struct backlog *b, bool to_file)
{
    buf_consume(&b->rest, fill(b, b->rest.data, b->rest.size));
    if (b->rest.size == 0) {
        buf_free(&b->rest);
    }
    if (to_file && !b->busy && b->filling.data == NULL && b->rest.size >= gather_bytes(b) &&
        backlog_size(b) < b->ctx->chunk_bytes && backlog_has_files(b)) {
        b->leaving = b->rest;
        buf_init(&b->rest);
        write_file(b, &b->window_file, b->leaving.data, b->leaving.size, rest_written);
    }
}

static void window_read(void *arg, int status)
{
    struct backlog *b = arg;
    b->filling.size = b->loading;
    was_read(b, status);
}

void backlog_use_buffer(struct backlog *b, uint8_t *buffer)
{
    tsr_assert(!b->busy && b->filling.data == NULL);
    b->filling.data = buffer;
    if (b->window_file.size > 0) {
        read_file(b, &b->window_file, buffer, window_read);
    }
}

struct window backlog_take_window(struct backlog *b)
{
    struct window full = b->filling;
    b->filling = (struct window){0};
    b->write_failed = false;
    return full;
}

/* --- between two steps ---------------------------------------------------------------------- */

static void window_written(void *arg, int status)
{
    struct backlog *b = arg;
    if (status == 0) {
        b->filling.size = 0;
        step_buffers_give(b->buffers, &b->filling.data);
    }
    written(b, status);
}

static void fresh_written(void *arg, int status)
{
    struct backlog *b = arg;
    if (status == 0) {
        step_buffers_give(b->buffers, &b->comparison->builder.fresh);
    }
    written(b, status);
}

static void list_written(void *arg, int status)
{
    struct backlog *b = arg;
    if (status == 0) {
        buf_free(list_at(b, b->list));
    }
    written(b, status);
}

/* The unfinished chunk goes last. If a write fails, the upload then still has that buffer. */
bool backlog_put_away(struct backlog *b)
{
    const struct map_builder *builder = &b->comparison->builder;
    if (b->busy) {
        return false;
    }
    if (b->filling.size == 0) {
        step_buffers_give(b->buffers, &b->filling.data);
    }
    if (!backlog_has_files(b)) {
        return true;
    }
    for (b->list = 0; b->list < BACKLOG_LISTS; b->list++) {
        const struct buf *list = list_at(b, b->list);
        if (list->size >= REST_PARTS * gather_bytes(b)) {
            write_file(b, &b->list_files[b->list], list->data, list->size, list_written);
            return false;
        }
    }
    if (b->filling.data != NULL) {
        write_file(b, &b->window_file, b->filling.data, b->filling.size, window_written);
    } else if (builder->fresh != NULL) {
        write_file(b, &b->fresh_file, builder->fresh, builder->fresh_size, fresh_written);
    }
    return !b->busy;
}

bool backlog_is_away(const struct backlog *b)
{
    return b->filling.data == NULL && b->comparison->builder.fresh == NULL;
}

static void list_read(void *arg, int status)
{
    struct backlog *b = arg;
    struct buf *list = list_at(b, b->list);
    list->size = b->loading;
    list->data[list->size] = '\0';
    was_read(b, status);
}

bool backlog_bring_back(struct backlog *b)
{
    struct map_builder *builder = &b->comparison->builder;
    if (b->busy) {
        return false;
    }
    for (b->list = 0; b->list < BACKLOG_LISTS; b->list++) {
        struct spill *file = &b->list_files[b->list];
        struct buf *list = list_at(b, b->list);
        if (file->size == 0) {
            continue;
        }
        if (buf_reserve(list, file->size) != 0) {
            b->status = TSR_ENOMEM;
        } else {
            read_file(b, file, list->data, list_read);
        }
        return false;
    }
    if (b->fresh_file.size > 0) {
        builder->fresh = step_buffers_take(b->buffers);
        tsr_assert(builder->fresh != NULL); /* it is the first that a step takes */
        read_file(b, &b->fresh_file, builder->fresh, was_read);
    }
    return !b->busy;
}

static void close_file(struct backlog *b, struct spill *file)
{
    if (!b->busy && file->size > 0) {
        read_file(b, file, NULL, was_read);
    }
}

bool backlog_close(struct backlog *b)
{
    if (b->busy) {
        return false;
    }
    buf_free(&b->rest);
    step_buffers_give(b->buffers, &b->filling.data);
    step_buffers_give(b->buffers, &b->comparison->builder.fresh);
    close_file(b, &b->window_file);
    close_file(b, &b->fresh_file);
    for (unsigned n = 0; n < BACKLOG_LISTS; n++) {
        close_file(b, &b->list_files[n]);
    }
    return !b->busy;
}
