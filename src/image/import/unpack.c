/* Unpacks data (sys/unpack.h) while it arrives, if the request or the operator wants that. The pool
 * unpacks at most a MiB in each step, and each result is stored before the next step. The source
 * waits meanwhile. Against decompression bombs, the result is compared with the size limit and the
 * quota as it grows. The part of it that takes room on disks is also compared with the input.
 *
 * Signed data is stored as it is, because the signature is for these bytes. */
#include <stdlib.h>
#include <string.h>

#include "image/import/job.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/chunk.h"

enum { STEP_BYTES = 1 << 20, BLOCK_BYTES = 4096 };
#define FREE_BYTES (UINT64_C(64) << 20) /* any data may unpack to this much */

int import_unpack_decide(struct import_job *job, struct err *err)
{
    const struct import_rules *rules = job->ctx->import;
    enum unpack_kind kind = unpack_detect(job->packed.data, job->packed.size);
    if (kind == UNPACK_NONE || !json_bool(job->method, "unpack", rules->decompress)) {
        return 0;
    }
    if (job->signature != NULL || strcmp(job->container_format, "bare") != 0) {
        return json_bool(job->method, "unpack", false)
                   ? err_set(err, TSR_EINVAL, "The data cannot be unpacked, because %s.",
                             job->signature != NULL ? "the image is signed"
                                                    : "the container_format is not bare")
                   : 0;
    }
    log_info("image", "import of image=%s task=%s unpacks %s", job->id, job->task,
             unpack_name(kind));
    job->unpacked = malloc(STEP_BYTES);
    int rv = job->unpacked != NULL ? unpack_new(kind, &job->unpack) : TSR_ENOMEM;
    return rv == 0 ? import_data_rewrite(job, err) : rv;
}

struct inspect_hardware import_unpack_hardware(const struct import_job *job)
{
    struct inspect_hardware found = unpack_hardware(job->unpack);
    const json_t *has = json_obj(job->image, "props");
    found.firmware = json_str(has, "hw_firmware_type") == NULL ? found.firmware : NULL;
    found.disk_bus = json_str(has, "hw_disk_bus") == NULL ? found.disk_bus : NULL;
    return found;
}

/* How many of the bytes take room on a disk. Blocks of zeros do not. */
static size_t stored_size(const uint8_t *data, size_t size)
{
    size_t stored = 0;
    for (size_t at = 0; at < size; at += BLOCK_BYTES) {
        size_t n = size - at < BLOCK_BYTES ? size - at : BLOCK_BYTES;
        stored += chunk_data_is_zero(data + at, n) ? 0 : n;
    }
    return stored;
}

static void step_run(struct work *work)
{
    struct import_job *job = container_of(work, struct import_job, unpack_work);
    size_t size = job->packed.size - job->packed_at;
    const void *in = job->packed.size > 0 ? job->packed.data + job->packed_at : "";
    size_t left = size;
    job->unpacked_size = STEP_BYTES;
    job->unpack_status = unpack_step(job->unpack, &in, &left, job->unpack_last, job->unpacked,
                                     &job->unpacked_size, &job->unpack_err);
    job->packed_at += size - left;
    job->unpack_moved = left != size || job->unpacked_size > 0;
    if (job->unpack_status == 0) {
        job->unpacked_data += stored_size(job->unpacked, job->unpacked_size);
    }
}

static bool bomb(const struct import_job *job)
{
    uint64_t size = job->unpacked_data;
    return size > FREE_BYTES && size / job->ctx->import->decompress_max > job->came;
}

/* The step used nothing and produced nothing. It needs more data, or this is the end. */
static void starved(struct import_job *job)
{
    buf_clear(&job->packed);
    job->packed_at = 0;
    if (job->unpack_last) {
        import_data_finish(job);
    } else if (job->all_came) {
        import_unpack_go(job);
    } else {
        import_source_resume(job);
    }
}

static void step_done(struct work *work)
{
    struct import_job *job = container_of(work, struct import_job, unpack_work);
    struct err err = {0};
    job->unpacking = false;
    if (job->state != JOB_RUNNING || job->status != 0) {
        import_job_maybe_free(job);
        return;
    }
    if (job->unpack_status != 0) {
        import_job_fail(job, job->unpack_status, &job->unpack_err);
        return;
    }
    if (bomb(job)) {
        (void)err_set(&err, TSR_ETOOBIG,
                      "The packed data unpacks to more than %llu times its size.",
                      (unsigned long long)job->ctx->import->decompress_max);
        import_job_fail(job, TSR_ETOOBIG, &err);
        return;
    }
    if (job->unpacked_size > 0 && !import_data_store(job, job->unpacked, job->unpacked_size)) {
        return; /* until more can be stored */
    }
    if (job->unpack_moved) {
        import_unpack_go(job);
    } else {
        starved(job);
    }
}

void import_unpack_go(struct import_job *job)
{
    if (job->unpacking || !import_data_ready(job)) {
        return;
    }
    job->unpacking = true;
    job->unpack_last = job->all_came;
    job->unpack_work = (struct work){.loop = job->ctx->loop, .run = step_run, .done = step_done};
    pool_submit(job->ctx->replica->cpu_pool, &job->unpack_work);
}
