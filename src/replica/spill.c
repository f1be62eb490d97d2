#include "replica/spill.h"

#include <stdio.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/chunk/disks.h"
#include "tessera/sys/fs.h"

/* Only the loop changes what the loop reads. */
static void added(struct work *work)
{
    struct spill *s = container_of(work, struct spill, work);
    s->size += s->status == 0 ? s->data_size : 0;
    s->cb(s->arg, s->status);
}

static void taken(struct work *work)
{
    struct spill *s = container_of(work, struct spill, work);
    s->size = 0;
    s->cb(s->arg, s->status);
}

static void start(struct spill *s, struct replica_ctx *ctx, void (*run)(struct work *work),
                  void (*done)(struct work *work))
{
    s->place = &ctx->spill;
    s->work = (struct work){.loop = ctx->loop, .run = run, .done = done};
    pool_submit(ctx->spill.pool, &s->work);
}

/* On a disk that is nearly full, the free space belongs to the log and the metadata. */
bool spill_is_possible(const struct replica_ctx *ctx)
{
    return ctx->spill.fs != NULL &&
           (ctx->chunks == NULL || chunks_room(ctx->chunks) >= ctx->chunk_bytes);
}

const char *spill_dir(const struct replica_ctx *ctx)
{
    const char *dir = ctx->chunks != NULL ? chunks_scratch_dir(ctx->chunks) : NULL;
    return dir != NULL ? dir : ctx->spill.dir;
}

int spill_make_file(struct fs *fs, const char *dir, const char *name, struct fs_file **out)
{
    char path[1400];
    int n = snprintf(path, sizeof(path), "%s/%s", dir, name);
    if (n < 0 || (size_t)n >= sizeof(path)) {
        return TSR_EINVAL;
    }
    int rv = fs_open(fs, path, FS_WRITE | FS_CREATE | FS_EXCL, out);
    if (rv == 0 && (rv = fs_unlink(fs, path)) != 0) {
        fs_close(fs, *out);
        *out = NULL;
    }
    return rv;
}

int spill_read_file(struct fs *fs, struct fs_file *file, void *buffer, size_t size, uint32_t crc)
{
    long n = fs_pread(fs, file, buffer, size, 0);
    if (n < 0) {
        return (int)n;
    }
    return (size_t)n == size && crc32c(0, buffer, size) == crc ? 0 : TSR_EIO;
}

static void add_run(struct work *work)
{
    struct spill *s = container_of(work, struct spill, work);
    s->status = s->file == NULL ? spill_make_file(s->place->fs, s->dir, s->name, &s->file) : 0;
    if (s->status == 0) {
        s->status = fs_pwrite(s->place->fs, s->file, s->data, s->data_size, (int64_t)s->size);
        if (s->status == 0) {
            s->crc = crc32c(s->size > 0 ? s->crc : 0, s->data, s->data_size);
        } else if (s->size == 0) {
            fs_close(s->place->fs, s->file);
            s->file = NULL;
        }
    }
}

void spill_add(struct spill *s, struct replica_ctx *ctx, const void *data, size_t size,
               void (*cb)(void *arg, int status), void *arg)
{
    union {
        const void *in;
        void *out; /* it is only read */
    } u = {.in = data};
    s->data = u.out;
    s->data_size = size;
    s->cb = cb;
    s->arg = arg;
    if (s->file == NULL) {
        s->dir = spill_dir(ctx);
        (void)snprintf(s->name, sizeof(s->name), "spill-%016llx",
                       (unsigned long long)loop_random_u64(ctx->loop));
    }
    start(s, ctx, add_run, added);
}

static void take_run(struct work *work)
{
    struct spill *s = container_of(work, struct spill, work);
    s->status = 0;
    if (s->data != NULL) {
        s->status = spill_read_file(s->place->fs, s->file, s->data, s->size, s->crc);
    }
    fs_close(s->place->fs, s->file);
    s->file = NULL;
}

void spill_take(struct spill *s, struct replica_ctx *ctx, void *buffer,
                void (*cb)(void *arg, int status), void *arg)
{
    tsr_assert(s->file != NULL);
    s->data = buffer;
    s->cb = cb;
    s->arg = arg;
    start(s, ctx, take_run, taken);
}
