/* Conversion on import. The data goes to a file, and qemu-img makes another file from it. That one
 * is the source of a second pipeline, after the first one has verified and inspected the input.
 *
 * qemu-img runs in a confined process, with limits, without network, in a directory of its own
 * below the data directory. We tell it the format that we inspected, so that it never guesses. The
 * directory is deleted with the import, and the next start deletes what a killed tesserad left.
 * Files are read and written in the spool pool, one piece at a time, and the source waits
 * meanwhile.
 *
 * Signed data is stored as it is, because the signature is for these bytes. So is data that was
 * declared raw and is no raw disk, such as a qcow2 or an archive: the result would be a good disk
 * with a useless content, and nobody could see that any more. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/import/job.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/sparse.h"
#include "tessera/base/str.h"
#include "tessera/chunk/disks.h"
#include "tessera/chunk/trash.h"
#include "tessera/sys/confinement.h"
#include "tessera/sys/fs.h"
#include "tessera/archive/converter.h"

enum { PIECE_BYTES = 1 << 20 };
/* qemu-img may pass the limit by more than one of its writes. A result that the kernel has cut off
 * is then too large itself, so the refusal can name the limit. */
enum { OVERSHOOT_BYTES = 64 << 20 };

struct import_convert {
    char dir[1100], in[1110], out[1110];
    struct chunks *chunks; /* whose trash may be on the same disk */
    const char *from;      /* the input's format; NULL: the inspection will say */
    struct fs_file *file;  /* the input, and later the result; NULL: there is no data */
    int64_t offset;
    int64_t virtual_size; /* of the input */
    uint64_t size_max;    /* of the result */
    int64_t result_size;
    struct buf piece;
    atomic_bool canceled;
    bool disk_full; /* while qemu-img ran */
    struct work removal;
};

/* Returns @format as a static text if hosts convert it, or else NULL. */
static const char *convertible(const char *format)
{
    static const char *const formats[] = {"raw", "qcow2", "vmdk", "vhd", "vhdx", "vdi"};
    for (size_t n = 0; n < array_len(formats); n++) {
        if (strcmp(formats[n], format) == 0) {
            return formats[n];
        }
    }
    return NULL;
}

/* --- the directory -------------------------------------------------------------------------- */

int import_convert_open(struct import_job *job, struct declared *declared)
{
    const struct image_ctx *ctx = job->ctx;
    const char *target = job->rules->convert_to, *from = convertible(declared->disk_format);
    if (ctx->convert_pool == NULL || target == NULL || strcmp(target, "none") == 0 ||
        (from == NULL && !declared->guessed) || strcmp(declared->container_format, "bare") != 0 ||
        job->image.signature.size > 0) {
        return 0;
    }
    /* A guess of qcow2 spares the input file. Raw is also the guess for names that say nothing. */
    if (strcmp(declared->disk_format, target) == 0 &&
        !(declared->guessed && strcmp(target, "raw") == 0)) {
        if (!job->taken_over) {
            declared->guessed = false; /* it could not be converted if it were something else */
            return 0;
        }
        /* The host that ran the import before may have noted the new format without finishing. */
        declared->disk_format[0] = 0;
        from = NULL;
    }
    struct import_convert *c = job->convert != NULL ? job->convert : calloc(1, sizeof(*c));
    if (c == NULL) {
        return TSR_ENOMEM;
    }
    (void)snprintf(c->dir, sizeof(c->dir), "%s/%s", ctx->convert_dir, job->session_hex);
    (void)snprintf(c->in, sizeof(c->in), "%s/in", c->dir);
    (void)snprintf(c->out, sizeof(c->out), "%s/out", c->dir);
    c->chunks = ctx->replica->chunks;
    c->from = declared->guessed ? NULL : from;
    c->size_max = (uint64_t)ctx->limits->image_size_cap;
    job->convert = c;
    return 0;
}

static void remove_dir(const char *dir)
{
    static const char *const names[] = {"in", "out"};
    char path[1120];
    for (size_t n = 0; n < array_len(names); n++) {
        (void)snprintf(path, sizeof(path), "%s/%s", dir, names[n]);
        (void)fs_unlink(fs_real(), path);
    }
    (void)fs_unlink(fs_real(), dir);
}

static void remove_run(struct work *work)
{
    struct import_convert *c = container_of(work, struct import_convert, removal);
    fs_close(fs_real(), c->file);
    remove_dir(c->dir);
    buf_free(&c->piece);
    free(c);
}

void import_convert_free(struct import_job *job)
{
    struct import_convert *c = job->convert;
    if (c != NULL) {
        c->removal = (struct work){.run = remove_run};
        pool_submit(job->ctx->spool_pool, &c->removal);
    }
}

static int sweep_one(void *arg, const char *name, bool is_dir)
{
    char path[1120];
    (void)is_dir;
    (void)snprintf(path, sizeof(path), "%s/%s", (const char *)arg, name);
    remove_dir(path);
    return 0;
}

void import_convert_sweep(const char *dir)
{
    (void)fs_list(fs_real(), dir, sweep_one, (void *)(uintptr_t)dir);
}

static bool disk_is_full(const struct import_convert *c)
{
    struct fs_space space;
    if (fs_space(fs_real(), c->dir, &space) != 0 || space.available >= IMPORT_KEEP_FREE) {
        return false;
    }
    chunks_trash_yield(c->chunks, space.device, IMPORT_KEEP_FREE);
    return fs_space(fs_real(), c->dir, &space) == 0 && space.available < IMPORT_KEEP_FREE;
}

/* --- the input ------------------------------------------------------------------------------ */

static int append_piece(struct import_convert *c)
{
    if (c->file == NULL) {
        int rv = fs_mkdirs(fs_real(), c->dir);
        if (rv != 0) {
            return rv;
        }
        rv = fs_open(fs_real(), c->in, FS_READ | FS_WRITE | FS_CREATE | FS_TRUNC, &c->file);
        if (rv != 0) {
            return rv;
        }
    }
    if (disk_is_full(c)) {
        return TSR_ENOSPC;
    }
    const struct buf *p = &c->piece; /* its zeros stay holes */
    int rv = fs_truncate(fs_real(), c->file, c->offset + (int64_t)p->size);
    for (size_t at = 0, run = 0; rv == 0 && sparse_next(p->data, p->size, &at, &run); at += run) {
        rv = fs_pwrite(fs_real(), c->file, p->data + at, run, c->offset + (int64_t)at);
    }
    return rv;
}

/* Blocking. */
static int write_piece(struct import_job *job, struct err *err)
{
    struct import_convert *c = job->convert;
    int rv = append_piece(c);
    c->offset += (int64_t)c->piece.size;
    return rv != 0 ? err_wrap(err, rv, "The data could not be stored for its conversion") : 0;
}

int import_convert_spool(struct import_job *job, const void *data, size_t size)
{
    buf_clear(&job->convert->piece);
    int rv = buf_append(&job->convert->piece, data, size);
    if (rv == 0) {
        import_job_work(job, job->ctx->spool_pool, write_piece, import_data_continue);
    }
    return rv;
}

/* --- the result as a source ----------------------------------------------------------------- */

/* Blocking. */
static int read_piece(struct import_job *job, struct err *err)
{
    struct import_convert *c = job->convert;
    buf_clear(&c->piece);
    long n = buf_reserve(&c->piece, PIECE_BYTES);
    if (n == 0 && c->file != NULL) {
        n = fs_pread(fs_real(), c->file, c->piece.data, PIECE_BYTES, c->offset);
    }
    if (n < 0) {
        return err_wrap(err, (int)n, "The converted data could not be read");
    }
    c->piece.size = (size_t)n;
    c->offset += n;
    return 0;
}

static int store_piece(struct import_job *job, struct err *err)
{
    const struct buf *piece = &job->convert->piece;
    if (piece->size == 0) {
        return import_data_end(job, err);
    }
    job->received += piece->size;
    (void)pipeline_store(job->pipeline, piece->data, piece->size);
    return import_data_continue(job, err);
}

static void resume(struct import_job *job)
{
    import_job_work(job, job->ctx->spool_pool, read_piece, store_piece);
}

static void stop(struct import_job *job)
{
    atomic_store(&job->convert->canceled, true);
}

/* --- converting ----------------------------------------------------------------------------- */

/* Called ten times a second. The result may be much larger than the input. */
static bool must_stop(void *arg)
{
    struct import_convert *c = arg;
    c->disk_full = c->disk_full || disk_is_full(c);
    return c->disk_full || atomic_load(&c->canceled);
}

/* The daemon hides what its settings name, but disks can be added while it runs. */
static void hide_disks(struct chunks *chunks)
{
    struct disk_info *disks = tsr_need(calloc(DISKS_MAX, sizeof(*disks)));
    size_t count = chunks_disks(chunks, disks);
    for (size_t i = 0; i < count; i++) {
        confinement_hide(disks[i].path);
    }
    free(disks);
}

static void warn_once_of_no_confinement(void)
{
    static atomic_flag said = ATOMIC_FLAG_INIT;
    if (!atomic_flag_test_and_set(&said)) {
        log_warn("image", "qemu-img runs unconfined and can open this host's files, because the "
                          "kernel or a filter of system calls refuses Landlock (docs/SECURITY.md)");
    }
}

/* Blocking. */
static int run_qemu(struct import_job *job, struct err *err)
{
    struct import_convert *c = job->convert;
    struct converter_options o = {.from = c->from,
                                  .to = job->image.declared.disk_format,
                                  .virtual_size = c->virtual_size,
                                  .in = "in",
                                  .out = "out",
                                  .process = {.dir = c->dir,
                                              .resident_max = (uint64_t)CONVERT_MIB << 20,
                                              .file_max = c->size_max + OVERSHOOT_BYTES,
                                              .timeout_ms = job->rules->convert_ms,
                                              .stop = must_stop,
                                              .arg = c}};
    fs_close(fs_real(), c->file);
    c->file = NULL;
    hide_disks(c->chunks);
    int rv = must_stop(c) ? TSR_ECANCELED : converter_run(&o, err);
    if (o.unconfined) {
        warn_once_of_no_confinement();
    }
    (void)fs_unlink(fs_real(), c->in);
    if (c->disk_full) {
        rv = err_set(err, TSR_ENOSPC, "%s", err_text(TSR_ENOSPC));
        (void)fs_unlink(fs_real(), c->out); /* now, and not when the job is done */
    }
    struct fs_stat made;
    c->result_size = fs_stat(fs_real(), c->out, &made) == 0 ? made.size : 0;
    if ((uint64_t)c->result_size > c->size_max) {
        return 0; /* store_result refuses it */
    }
    if (rv != 0) {
        return err_blame(err, rv == TSR_ETIMEOUT ? "import_convert_ms" : NULL,
                         err_wrap(err, rv, "The data could not be converted"));
    }
    rv = fs_open(fs_real(), c->out, FS_READ, &c->file);
    if (rv != 0) {
        return err_wrap(err, rv, "The data could not be converted");
    }
    return 0;
}

/* Storing the result can be most of the work, so the progress counts its bytes after the input's.
 */
static int open_result(struct import_job *job, struct err *err)
{
    job->total = (int64_t)job->received + job->convert->result_size;
    return import_data_open_converted(job, err);
}

static int store_result(struct import_job *job, struct err *err)
{
    const struct import_convert *c = job->convert;
    if ((uint64_t)c->result_size > c->size_max) { /* also if the limit was raised meanwhile */
        return upload_check_cap(job->ctx, UINT64_MAX, err);
    }
    import_turn_finish(job);
    return open_result(job, err);
}

static int convert(struct import_job *job, struct err *err)
{
    (void)err;
    import_job_work(job, job->ctx->convert_pool, run_qemu, store_result);
    return 0;
}

/* A raw result is as large as its disk. A qcow2 may be much smaller, and is checked when it is
 * made. */
static int check_virtual_size(const struct import_job *job, int64_t size, struct err *err)
{
    bool to_raw = strcmp(job->rules->convert_to, "raw") == 0;
    if (to_raw && size > 0 && job->ctx->limits->cap_as_set != 0) {
        return upload_check_cap(job->ctx, (uint64_t)size, err);
    }
    if (size <= upload_cap_as_set(job->ctx)) {
        return 0;
    }
    return err_blame(
        err, "image_size_cap",
        err_set(err, TSR_ETOOBIG, "The virtual size of the image is larger than the limit."));
}

int import_convert_begin(struct import_job *job, struct err *err)
{
    static const struct import_source source = {.resume = resume, .stop = stop};
    const struct inspection *input = &pipeline_result(job->pipeline)->inspection;
    struct import_convert *c = job->convert;
    struct declared *d = &job->image.declared;
    if (check_virtual_size(job, input->virtual_size, err) != 0) {
        return TSR_ETOOBIG;
    }
    job->source = &source;
    c->result_size = c->offset; /* unless qemu-img makes another one */
    c->offset = 0;
    buf_free(&c->piece); /* the job may have to wait */
    /* An ISO image can begin a disk, and then boots from any format. */
    bool not_raw = inspect_wrong_raw(input->inspect).kind != DATA_UNREMARKABLE &&
                   strcmp(inspect_found_name(input->inspect), "iso") != 0;
    bool as_found =
        input->declared.guessed && (convertible(d->disk_format) == NULL ||
                                    strcmp(d->disk_format, job->rules->convert_to) == 0);
    if (c->file == NULL || as_found || not_raw) {
        /* The input is the result. */
        return import_turn_read(job, open_result, err);
    }
    if (inspect_verdict(input->inspect)->cut_off) { /* QEMU would take zeros for the rest */
        return err_set(
            err, TSR_EMEDIA,
            "The data could not be converted: its end is missing, as after a broken download");
    }
    c->from = c->from != NULL ? c->from : convertible(inspect_found_name(input->inspect));
    c->from = c->from != NULL ? c->from : "raw";
    c->virtual_size = input->virtual_size;
    (void)str_copy(d->disk_format, sizeof(d->disk_format), job->rules->convert_to);
    log_info("image", "import of image=%s task=%s is converted from %s to %s", job->id, job->task,
             c->from, d->disk_format);
    return import_turn_convert(job, convert, err);
}
