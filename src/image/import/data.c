/* Connects an import's source to a pipeline. The data is unpacked on the way if it is packed.
 * Staged data that stays as it is only passes the verification and the inspection. So does data
 * that will be converted, and the result then takes a second pipeline. */
#include <string.h>

#include "image/compare/base.h"
#include "image/import/job.h"
#include "image/upload/hosts.h"
#include "image/upload/ledger.h"
#include "tessera/base/log.h"
#include "tessera/inspect/other.h"
#include "tessera/model/import_task.h"
#include "tessera/model/reason.h"

enum { HEAD_MAX = 64 << 10 }; /* of a download, to recognize a server's message */

/* --- what the pipeline reports -------------------------------------------------------------- */

static void on_drain(void *arg)
{
    import_job_run(arg, import_data_continue);
}

/* Whether the whole file has arrived, and is not the one from which the first disk has come. */
static bool is_other_archive(const struct import_job *job)
{
    uint8_t sha256[32];
    const struct expected_digest *given = &job->digests.list[0];
    if (!job->unpack.follows || job->unpack.record == NULL || job->digests.count == 0) {
        return false;
    }
    digest_so_far(job->replay.digest, sha256);
    return memcmp(given->bytes, sha256, sizeof(sha256)) != 0;
}

/* Whether the job knows more about a failure than its pipeline, and has put that into @err. */
static bool explain(struct import_job *job, int status, struct err *err)
{
    if (status == TSR_ETOOBIG && job->unpack.announced > 0) {
        return quota_check(job->ctx, job->id, job->unpack.announced, err) == TSR_ETOOBIG;
    }
    if (status == TSR_EINVAL && is_other_archive(job)) {
        (void)err_set(err, status,
                      "The archive has changed since its first disk was imported, so this disk "
                      "may be of another build. Start over. If its server packs it anew for each "
                      "request, download it, and upload that file.");
        return true;
    }
    if (status != TSR_EINVAL || job->other_file[0] == 0 || job->image.signature.size > 0) {
        return false;
    }
    (void)err_set(err, status,
                  "The data does not have the only checksum of the list at checksum_url, which is "
                  "for another file: %s.",
                  job->other_file);
    return true;
}

/* If import.finish is refused for one of these reasons, the import is not this job's any more. */
static void on_fail(void *arg, int status, const struct err *err)
{
    struct import_job *job = arg;
    if (job->state == JOB_FINISHING && (status == TSR_EGONE || status == TSR_ENOENT ||
                                        status == TSR_ECONFLICT || status == TSR_ECANCELED)) {
        import_job_end(job);
    } else {
        struct err better = {0};
        import_job_check_data(job, status, explain(job, status, &better) ? &better : err);
    }
}

static void on_active(void *arg)
{
    struct import_job *job = arg;
    log_info("image", "import of image=%s task=%s is done", job->id, job->task);
    import_job_end(job);
}

static int activate(struct import_job *job, struct err *err)
{
    struct import_unpack *u = &job->unpack;
    struct activation a = {.op = "import.finish", .properties = u->properties, .patient = true};
    (void)err;
    a.copy_of = import_is_copy(job) ? job->staged.image : NULL;
    if (u->record != NULL && json_object_set(u->properties, IMPORT_RECORD, u->record) != 0) {
        return TSR_ENOMEM;
    }
    job->state = JOB_FINISHING;
    pipeline_activate(job->pipeline, &a);
    return 0;
}

/* This comes last, because a host that takes over earlier reads the data in its old format. */
static int record_format(struct import_job *job, struct err *err)
{
    json_t *fields = json_pack("{s:s}", "disk_format", job->image.declared.disk_format);
    (void)err;
    return import_job_update(job, fields, json_object(), activate);
}

/* Only an OVA shows by its first bytes that it is a machine. A zip with the same files shows it
 * when its disk has been inspected as raw, so the format cannot be corrected any more. */
static int check_machine(const struct import_job *job, struct err *err)
{
    const struct inspect *i = pipeline_result(job->pipeline)->inspection.inspect;
    struct data_type is = inspect_verdict(i)->data_is;
    if (json_object_size(job->unpack.properties) == 0 || is.kind != DATA_DISK ||
        strcmp(is.name, "iso") == 0) {
        return 0;
    }
    return err_set(
        err, TSR_EMEDIA,
        "The machine's disk is %s, and cannot boot as raw. Import it again with --disk-format %s.",
        is.name, is.name);
}

/* A client that does not wait for the end cannot discard such an image itself. */
static int check_packed(const struct import_job *job, struct err *err)
{
    const struct inspect *i = pipeline_result(job->pipeline)->inspection.inspect;
    struct data_type is = inspect_verdict(i)->data_is;
    if (!job->refuse_packed || job->image.signature.size > 0 || !inspect_is_container(is.kind)) {
        return 0;
    }
    return err_set(err, TSR_EMEDIA,
                   "The data is %s, so no guest can boot it. Unpack it, or choose a format to "
                   "store it as it is.",
                   is.name);
}

/* A server may answer with its login page or a message, and a broken connection may look like the
 * end of the file. A checksum has been compared by now, and shows that the user wants this very
 * data. */
static int check_download(const struct import_job *job, struct err *err)
{
    const struct inspect *i = pipeline_result(job->pipeline)->inspection.inspect;
    if (job->kind != IMPORT_WEB || job->digests.count > 0) {
        return 0;
    }
    /* The inspection has seen the data after it was unpacked. */
    if (job->download.is_web_page || inspect_verdict(i)->data_is.kind == DATA_WEB_PAGE) {
        return err_set(err, TSR_EMEDIA,
                       "The server has sent an HTML page instead of an image. Perhaps the URL "
                       "leads to a login, or to a page about the file.");
    }
    /* The pipeline's inspection skips kernels and most container formats. */
    const struct buf *head = &job->download.head;
    struct data_type is =
        inspect_no_disk((const uint8_t *)head->data, head->size, job->replay.stored);
    if (is.kind == DATA_TEXT || is.kind == DATA_WEB_PAGE) {
        return err_set(err, TSR_EMEDIA,
                       "The server has sent %s instead of an image. If you want that very file, "
                       "give its checksum, or download it and upload it.",
                       is.name);
    }
    if (job->download.end_unproven && inspect_verdict(i)->missing_bytes > 0) {
        return reason_set(err, TSR_EMEDIA, REASON_INCOMPLETE,
                          "The download seems to have broken off: the server named no length, and "
                          "the disk lacks at least %llu bytes at its end. If it is published "
                          "like that, give its checksum.",
                          (unsigned long long)inspect_verdict(i)->missing_bytes);
    }
    return 0;
}

static void on_sealed(void *arg)
{
    struct import_job *job = arg;
    struct err err = {0};
    import_turn_end(job);
    if (check_download(job, &err) != 0 || check_packed(job, &err) != 0 ||
        check_machine(job, &err) != 0) {
        import_job_check_data(job, err.code, &err);
        return;
    }
    const struct declared *found = &pipeline_result(job->pipeline)->inspection.declared;
    struct declared *d = &job->image.declared;
    bool corrected = found->guessed && strcmp(found->disk_format, d->disk_format) != 0;
    if (corrected) {
        memcpy(d->disk_format, found->disk_format, sizeof(d->disk_format));
    }
    if (job->convert == NULL) {
        import_job_run(job, corrected ? record_format : activate);
    } else {
        import_job_run(job, job->spooling ? import_convert_begin : record_format);
    }
}

/* --- opening and closing -------------------------------------------------------------------- */

void import_data_close(struct import_job *job)
{
    if (job->pipeline != NULL) {
        job->refs++;
        pipeline_close(job->pipeline, import_job_unref, job);
        job->pipeline = NULL;
    }
}

static int place(struct import_job *job, struct err *err)
{
    bool needs_hosts = !job->in_place && !job->spooling && !job->doubts_raw;
    return needs_hosts ? pipeline_place(job->pipeline, &job->image, -1, err) : 0;
}

static int replace_pipeline(struct import_job *job, const struct pipeline_image *image,
                            const struct expected_digests *digests, struct err *err)
{
    const struct pipeline_options o = {.data = PIPELINE_IMAGE,
                                       .image_id = job->id,
                                       .request = job->request,
                                       .session = job->session,
                                       .on_drain = on_drain,
                                       .on_sealed = on_sealed,
                                       .on_active = on_active,
                                       .on_fail = on_fail,
                                       .arg = job};
    import_data_close(job);
    job->eof = false;
    job->pipeline = pipeline_new(job->ctx, &o);
    int rv = job->pipeline != NULL ? pipeline_open(job->pipeline, image, digests) : TSR_ENOMEM;
    return rv == 0 ? place(job, err) : rv;
}

/* Staged data is stored whole, so a snapshot is stored once more, to compare it. If the hosts have
 * no room for that, the staged data becomes the image as it is. */
static bool is_compared(const struct import_job *job)
{
    struct base base;
    struct upload_hosts hosts;
    struct err ignored = {0};
    base_find(job->ctx, job->id, &base);
    return base.compares && upload_hosts_choose(job->ctx, job->id, -1, &hosts, &ignored) == 0 &&
           upload_hosts_suffice(job->ctx, &hosts, &ignored) == 0;
}

static int open_input(struct import_job *job, bool guessed, struct err *err)
{
    struct pipeline_image image = job->image;
    image.declared.guessed = guessed;
    image.declared.stored_before |= job->kind == IMPORT_REMOTE;
    int rv = import_is_copy(job) ? 0 : import_convert_open(job, &image.declared);
    job->spooling = job->convert != NULL;
    job->in_place = import_staged_is_own(job) && !job->spooling && !is_compared(job);
    return rv != 0 ? rv : replace_pipeline(job, &image, &job->digests, err);
}

int import_data_open(struct import_job *job, struct err *err)
{
    const struct declared *d = &job->image.declared;
    bool bare = strcmp(d->container_format, "bare") == 0;
    bool unpacks = job->unpack.required || (job->rules->decompress && !job->unpack.forbidden);
    job->doubts_raw = bare && unpacks && job->image.signature.size == 0 && !job->detect_format &&
                      strcmp(d->disk_format, "raw") == 0 && !job->ctx->limits->raw_strict;
    job->received = job->replay.verified = job->replay.made = job->replay.stored = 0;
    job->unpack.detected = false;
    buf_clear(&job->unpack.in);
    buf_clear(&job->download.head);
    return open_input(job, bare && job->detect_format, err);
}

/* The stock clients declare everything as raw, which says nothing about the disk in an OVA. */
int import_data_settle(struct import_job *job, struct err *err)
{
    const struct buf *head = &job->unpack.in;
    if (!job->doubts_raw) {
        return 0;
    }
    job->doubts_raw = false;
    if (!inspect_is_ova((const uint8_t *)head->data, head->size)) {
        return place(job, err);
    }
    int rv = open_input(job, true, err);
    if (rv == 0) {
        (void)pipeline_receive(job->pipeline, head->data, head->size);
    }
    return rv;
}

int import_data_open_converted(struct import_job *job, struct err *err)
{
    job->spooling = false;
    int rv = replace_pipeline(job, &job->image, NULL, err);
    if (rv != 0) {
        return rv;
    }
    pipeline_hash_on(job->pipeline, import_turn_pool(job));
    return import_data_continue(job, err);
}

/* --- the data ------------------------------------------------------------------------------- */

static bool ready(const struct import_job *job)
{
    return job->blocking == NULL && !import_turn_waits(job) && pipeline_ready(job->pipeline);
}

int import_data_continue(struct import_job *job, struct err *err)
{
    (void)err;
    if (job->blocking != NULL || import_turn_waits(job) || !import_turn_keep(job) || !ready(job)) {
        return 0; /* the end of the work, the turn or on_drain leads here again */
    }
    if (job->unpack.stream != NULL && (job->unpack.in.size > 0 || job->eof)) {
        import_unpack_step(job);
    } else if (job->eof) {
        pipeline_finish(job->pipeline);
    } else {
        job->source->resume(job);
    }
    return 0;
}

int import_data_store(struct import_job *job, const void *data, size_t size)
{
    size_t known = import_replay_skip(&job->replay.made, &job->replay.stored, size);
    if (size == known) {
        return 0;
    }
    const char *rest = (const char *)data + known;
    size_t room = job->kind == IMPORT_WEB ? HEAD_MAX - job->download.head.size : 0;
    if (room > 0 &&
        buf_append(&job->download.head, rest, size - known < room ? size - known : room) != 0) {
        return TSR_ENOMEM;
    }
    (void)pipeline_store(job->pipeline, rest, size - known);
    return job->spooling ? import_convert_spool(job, rest, size - known) : 0;
}

/* The inspection skips kernels and most container formats, so a web page is recognized here. */
static int detect(struct import_job *job, struct err *err)
{
    const struct buf *head = &job->unpack.in;
    job->download.is_web_page =
        head->size > 0 &&
        inspect_other_type((const uint8_t *)head->data, head->size).kind == DATA_WEB_PAGE;
    return import_unpack_detect(job, err);
}

bool import_data_write(struct import_job *job, const void *data, size_t size)
{
    struct import_unpack *u = &job->unpack;
    struct err err = {0};
    size_t known = import_replay_skip(&job->received, &job->replay.verified, size);
    (void)pipeline_receive(job->pipeline, (const char *)data + known, size - known);
    bool plain = u->detected && u->stream == NULL;
    int rv = plain ? import_unpack_pass(job, data, size, &err) : buf_append(&u->in, data, size);
    if (rv == 0 && !u->detected && u->in.size >= UNPACK_HEAD) {
        rv = detect(job, &err);
    }
    import_job_check_data(job, rv, &err);
    if (u->stream != NULL && ready(job)) {
        import_unpack_step(job);
    }
    return ready(job);
}

int import_data_end(struct import_job *job, struct err *err)
{
    job->eof = true;
    int rv = job->unpack.detected ? 0 : detect(job, err);
    if (rv == 0 && job->unpack.plain != NULL) {
        rv = plain_end(job->unpack.plain, err);
    }
    return rv != 0 ? rv : import_data_continue(job, err);
}
