/* Unpacks data (archive/unpack.h) while it arrives, if the request or the operator wants that. The
 * pool unpacks at most a MiB in each step, and each result is stored before the next step. The
 * source waits meanwhile. Against decompression bombs, the result is compared with the size limit
 * and the quota as it grows. The part of it that takes room on disks is also compared with the
 * input.
 *
 * Signed data is stored as it is, because the signature is for these bytes. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/import/job.h"
#include "tessera/base/log.h"
#include "tessera/chunk.h"
#include "tessera/sys/fs.h"

enum { STEP_BYTES = 1 << 20, BLOCK_BYTES = 4096 };
#define FREE_BYTES (UINT64_C(64) << 20) /* any data may unpack to this much */

int import_unpack_pass(struct import_job *job, const void *data, size_t size, struct err *err)
{
    int rv = job->unpack.plain != NULL ? plain_write(job->unpack.plain, data, size, err) : 0;
    return rv != 0 ? rv : import_data_store(job, data, size);
}

/* Staged data is simply read twice. A URL may work only once, and so its VMDK waits in a temporary
 * file as long as there is room for that.
 *
 * Nothing is rewritten that qemu-img will convert, or that its owner has declared as something
 * else. A signature forbids it even if this cluster verifies none, because Nova may. */
static int plan_rewrite(struct import_job *job)
{
    struct import_unpack *u = &job->unpack;
    const struct declared *declared = &pipeline_result(job->pipeline)->inspection.declared;
    json_auto_t *record = NULL;
    int rv = change_read(job->ctx, job->id, &record);
    u->rewrites = !job->spooling && json_str(json_obj(record, "props"), "img_signature") == NULL &&
                  (declared->guessed || strcmp(declared->disk_format, "vmdk") == 0);
    u->rewrite = (struct unpack_rewrite){
        .scratch_dir = job->kind == IMPORT_DIRECT ? NULL : job->ctx->convert_dir,
        .keep_free = IMPORT_KEEP_FREE,
        .can_repeat = true};
    return rv;
}

int import_unpack_detect(struct import_job *job, struct err *err)
{
    struct import_unpack *u = &job->unpack;
    const struct pipeline_image *image = &job->image;
    enum unpack_kind kind = unpack_detect(u->in.data, u->in.size);
    bool is_signed = image->signature.size > 0;
    bool possible = !is_signed && strcmp(image->declared.container_format, "bare") == 0;
    bool wanted = u->required || (possible && !u->forbidden && job->rules->decompress);
    int rv = import_data_settle(job, err);
    if (rv != 0) {
        return rv;
    }
    u->detected = true;
    free(u->plain);
    u->plain = NULL;
    if (kind == UNPACK_NONE && unpack_check_sole(u->disk, err) != 0) {
        return err->code;
    }
    if (kind == UNPACK_NONE && u->required && (u->plain = calloc(1, sizeof(*u->plain))) == NULL) {
        return TSR_ENOMEM;
    }
    if (kind == UNPACK_NONE || !wanted) {
        rv = import_unpack_pass(job, u->in.data, u->in.size, err);
        buf_free(&u->in);
        return rv;
    }
    if (!possible) {
        return err_set(err, TSR_EINVAL, "The data cannot be unpacked, because %s.",
                       is_signed ? "the image is signed" : "the container_format is not bare");
    }
    log_info("image", "import of image=%s task=%s unpacks %s", job->id, job->task,
             unpack_name(kind));
    rv = job->in_place ? pipeline_place(job->pipeline, image, -1, err) : 0;
    job->in_place = false;
    if (rv != 0) {
        return rv;
    }
    u->kind = kind;
    rv = plan_rewrite(job);
    return rv != 0 ? rv : import_turn_unpack(job, err);
}

int import_unpack_open(struct import_job *job, struct unpack **out)
{
    int rv = buf_reserve(&job->unpack.out, STEP_BYTES);
    if (rv != 0) {
        return rv;
    }
    rv = unpack_new(job->unpack.kind, out);
    if (rv != 0) {
        return rv;
    }
    int64_t cap = job->spooling ? upload_cap_as_set(job->ctx) : job->ctx->limits->image_size_cap;
    unpack_limit(*out, (uint64_t)cap);
    unpack_choose(*out, job->unpack.disk);
    if (job->unpack.required) {
        unpack_demand_plain(*out);
    }
    if (!job->unpack.rewrites) {
        return 0;
    }
    if (job->unpack.rewrite.scratch_dir != NULL) {
        (void)fs_mkdirs(fs_real(), job->unpack.rewrite.scratch_dir); /* else it is read twice */
    }
    return unpack_rewrite_vmdk(*out, &job->unpack.rewrite);
}

/* How many of the bytes take room on a disk. Blocks of zeros do not. */
static size_t stored_size(const char *data, size_t size)
{
    size_t stored = 0;
    for (size_t at = 0; at < size; at += BLOCK_BYTES) {
        size_t n = size - at < BLOCK_BYTES ? size - at : BLOCK_BYTES;
        stored += chunk_data_is_zero(data + at, n) ? 0 : n;
    }
    return stored;
}

/* Blocking. */
static int unpack_some(struct import_job *job, struct err *err)
{
    struct import_unpack *u = &job->unpack;
    const void *in = u->in.data + u->consumed;
    size_t size = u->in.size - u->consumed, left = size;
    int rv = import_replay_check(job, err);
    if (rv != 0) {
        return rv;
    }
    u->out.size = STEP_BYTES;
    rv = unpack_step(u->stream, &in, &left, u->last, u->out.data, &u->out.size, err);
    if (rv != 0 && u->disks == NULL) {
        u->disks = unpack_disks(u->stream);
    }
    u->consumed += size - left;
    u->stalled = left == size && u->out.size == 0 && !unpack_paused(u->stream);
    u->nonzero += rv == 0 ? stored_size(u->out.data, u->out.size) : 0;
    /* The unpacker blames the setting for its limit, also if that was the manifest's. */
    bool too_large = rv != 0 && err->setting != NULL && strcmp(err->setting, "image_size_cap") == 0;
    if (too_large && !job->spooling && job->ctx->limits->cap_as_set != 0) {
        return upload_check_cap(job->ctx, UINT64_MAX, err);
    }
    return rv;
}

/* The record is read now, because the user may have set properties while the import ran. */
static int take_properties(struct import_job *job)
{
    struct import_unpack *u = &job->unpack;
    json_auto_t *record = NULL;
    int rv = change_read(job->ctx, job->id, &record);
    if (rv != 0) {
        return rv;
    }
    const json_t *given = json_obj(record, "props");
    import_record_digest(job, given);
    json_decref(u->properties);
    u->properties = unpack_properties(u->stream, given);
    bool stale = json_str(given, UNPACK_DISKS) != NULL && /* of an import that has failed */
                 json_str(u->properties, UNPACK_DISKS) == NULL;
    return stale ? json_set_str(u->properties, UNPACK_DISKS, "") : 0;
}

static int store_output(struct import_job *job, struct err *err)
{
    struct import_unpack *u = &job->unpack;
    unsigned long long ratio_max = job->rules->decompress_max;
    u->announced = unpack_size(u->stream);
    uint64_t unpacked = u->nonzero + unpack_withheld(u->stream);
    if (unpacked > FREE_BYTES && unpacked / ratio_max > job->received) {
        return err_blame(err, "import_decompress_max",
                         err_set(err, TSR_ETOOBIG,
                                 "The compressed data unpacks to more than %llu times its size.",
                                 ratio_max));
    }
    if (u->stalled && unpack_must_repeat(u->stream)) {
        log_info("image",
                 "import of image=%s task=%s has found the footer of its VMDK, and reads "
                 "the data again",
                 job->id, job->task);
        return import_turn_repeat(job, err);
    }
    if (u->stalled && u->last) {
        int rv = take_properties(job);
        if (rv != 0) {
            return rv;
        }
        unpack_free(u->stream);
        u->stream = NULL;
        /* The packed data has shown its own end. */
        job->download.end_unproven = false;
    } else if (u->stalled) { /* it needs more input */
        buf_clear(&u->in);
        u->consumed = 0;
    }
    int rv = import_data_store(job, u->out.data, u->out.size);
    return rv != 0 ? rv : import_data_continue(job, err);
}

void import_unpack_step(struct import_job *job)
{
    job->unpack.last = job->eof;
    import_job_work(job, import_turn_pool(job), unpack_some, store_output);
}
