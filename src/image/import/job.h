/* A running import and its request. Private to image/. */
#ifndef IMAGE_IMPORT_JOB_H
#define IMAGE_IMPORT_JOB_H

#include "image/checksums.h"
#include "image/upload/ledger.h"
#include "image/upload/pipeline.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/list.h"
#include "tessera/image/import.h"
#include "tessera/sys/http_fetch.h"
#include "tessera/sys/unpack.h"

enum { SHARE_MS = 500 }; /* until a project that has its share of threads asks again */

enum import_kind {
    IMPORT_DIRECT, /* glance-direct: the staged data */
    IMPORT_WEB,    /* web-download, a location */
    IMPORT_COPY,   /* copy-image: there is only one store, so there is never anything to copy */
    IMPORT_REMOTE, /* glance-download: from the image service of another region */
};

/* The parsed body of POST import. Strings are borrowed from it. */
struct import_request {
    const char *method, *uri;
    enum import_kind kind;
    const char *region, *remote_id;
    /* IMPORT_REMOTE: why it will fail (a static text); NULL: no reason is known */
    const char *wrong;
    bool all_stores;
    const char *checksum_url; /* NULL: none */
    struct checksum checksum; /* algo NULL: none */
    /* the name of a store that is not the cluster's; NULL: there is none */
    const char *unknown_store;
};
/* Checks the form of the body (400). */
int import_request_parse(const struct import_rules *rules, const json_t *body,
                         const char *header_store, const char *store_id, struct import_request *out,
                         struct err *err);
/* Checks that need the image, in order (409). */
int import_request_check(const struct import_request *q, const json_t *image, struct err *err);

struct image_importer {
    struct image_ctx *ctx;
    struct list jobs;
    struct timer timer; /* looks for imports of this host */
    bool watching, busy, closing;
    struct meta_submit submit; /* in use */
    void (*close_cb)(void *arg);
    void *close_arg;
};

enum job_state { JOB_ASKING, JOB_RUNNING, JOB_FINISHING, JOB_FAILING, JOB_ENDED };

struct import_job {
    struct list node; /* in the importer's list of jobs */
    struct image_importer *importer;
    struct image_ctx *ctx;
    enum job_state state;
    char id[UUID_TEXT + 1], task[UUID_TEXT + 1];
    uint8_t session[SESSION_ID_SIZE];
    char session_hex[2 * SESSION_ID_SIZE + 1];
    enum import_kind kind;
    char *url;         /* of the data; IMPORT_REMOTE: of the image, without /file */
    const char *wrong; /* as in import_request */
    char request[80];  /* the id of the request that began the import */
    /* IMPORT_REMOTE: a header with the caller's token; it is only here, and never in the log */
    char *token;
    json_t *method;     /* "method" of the request; may be NULL */
    bool fetching_list; /* `url` is that of the list of checksums, which goes into `remote` */
    /* the checksums that the data must have, as it arrives */
    char expect_algo[16], expect_hex[2 * DIGEST_MAX + 1], expect_md5[33];

    /* while asking */
    image_cb cb;
    void *cb_arg;
    uint64_t wait_ms; /* > 0: the caller waits for the end, but not longer than this */
    json_t *start;    /* import.start or import.claim */
    struct work resolve;
    char host[256];
    char asker[IDENTITY_ID_MAX + 1]; /* the project whose share of the look-ups it uses */
    struct timer share_timer;        /* while the project has its share */
    int resolve_status;

    /* while running */
    json_t *image; /* the record as it was when the import began */
    char disk_format[64], container_format[64];
    struct pipeline_image facts;       /* of `image`, with these formats */
    const struct signature *signature; /* NULL: the image is not signed */
    struct pipeline *pipeline;
    uint64_t came; /* bytes that the source has sent */
    uint64_t size; /* bytes that were stored or inspected */
    /* the data is written again; false: staged data becomes the image's data as it is */
    bool rewrite;
    struct upload_hosts holders; /* of the staged data */
    struct chunk_id manifest;
    struct replica_reader *reader;
    struct http_fetch *fetch;
    bool has_share; /* of the threads for downloads (import/share.c) */
    struct import_guard *guard;
    unsigned redirects, attempts;
    struct import_convert *convert; /* NULL: the data is stored in the format in which it arrives */
    bool taken_over;                /* another host had begun the import */
    /* packed data, which is unpacked while it arrives (import/unpack.c) */
    bool head_seen, all_came, unpacking;
    /* received and not used yet; at first the beginning of the data, until there is enough to
     * decide */
    struct buf packed;
    size_t packed_at;
    struct unpack *unpack; /* NULL: the data is stored as it arrives */
    struct work unpack_work;
    uint8_t *unpacked; /* the result of one step */
    size_t unpacked_size;
    uint64_t unpacked_data; /* bytes of all results that are not zeros */
    int unpack_status;
    struct err unpack_err;
    bool unpack_last; /* the step has all the rest of the input */
    bool unpack_moved;

    struct buf remote;    /* the record of the other region's image, while it arrives */
    uint64_t remote_size; /* the size of its data; UINT64_MAX: unknown */

    /* what is in flight besides reader and fetch */
    bool remote_over; /* it is longer than an image record can be */
    bool submitting, reporting, resolving, task_posted;
    unsigned pipelines; /* that are not freed yet */
    struct meta_submit submit;
    uint8_t command[COMMAND_ID_SIZE];
    struct meta_submit report; /* of the progress */
    uint64_t reported;         /* the value of `came` in it */
    unsigned checks;
    struct task fail_task;
    /* for retries; for checking whether the import is still ours; for the caller's time limit */
    struct timer timer, check, wait;
    uint64_t retry_ms;
    int status; /* why it failed, for a caller that still waits */
    struct err err;
};

/* --- import.c: life, and the commands ------------------------------------------------------- */
struct import_job *import_job_new(struct image_importer *i, const char *image_id);
/* Ends the job silently, because the import belongs to another host, is over, or this process
 * stops. May free @job. */
void import_job_end(struct import_job *job);
/* Frees the job if it has ended and nothing is in flight. */
void import_job_maybe_free(struct import_job *job);
/* Sends job->start, and repeats it until its outcome is known. */
void import_job_ask(struct import_job *job);
/* Answers the caller of the request, if it still waits. */
void import_job_answer(struct import_job *job, int status, const struct err *err);
/* Sends one command, under a new id. */
void import_job_submit(struct import_job *job, json_t *command, meta_submit_cb cb);
void import_job_fail(struct import_job *job, int status, const struct err *err);
/* The same from inside a callback of a fetch, which must return first. */
void import_job_fail_later(struct import_job *job, int status, const struct err *err);

/* --- import/progress.c: how far it has come ------------------------------------------------- */
/* Called from time to time while the import runs. */
void import_progress_check(struct import_job *job);

/* --- import/source.c: where the data comes from --------------------------------------------- */
/* The size of the data; -1: unknown, or not known yet. */
int64_t import_source_size(const struct import_job *job);
/* Runs the import of @image, a record in `importing` whose session is ours. */
void import_source_begin(struct import_job *job, const json_t *image);
/* Downloads job->url. */
void import_source_fetch(struct import_job *job);
void import_source_resume(struct import_job *job);
void import_source_stop(struct import_job *job);

/* --- import/remote.c: what the other region says of the image, before its data -------------- */
void import_remote_begin(struct import_job *job);

/* --- import/data.c: the way into the pipeline ----------------------------------------------- */
/* Takes from @image what matters for its data: a signature, and whose quota it uses. */
void import_data_prepare(struct import_job *job, const json_t *image);
/* Called before the first byte. With `rewrite`, the data goes to the hosts. */
int import_data_open(struct import_job *job, struct err *err);
/* False: pause the source until import_source_resume. */
bool import_data_write(struct import_job *job, const void *data, size_t size);
/* All data has arrived. */
void import_data_end(struct import_job *job);
/* Inspects and writes data for the image. False: pause until import_data_more. */
bool import_data_store(struct import_job *job, const void *data, size_t size);
/* Continues, if more can be stored. */
void import_data_more(struct import_job *job);
/* The data comes again, now in job->disk_format. */
int import_data_begin_again(struct import_job *job, struct err *err);
/* Whether more can be stored at once. */
bool import_data_ready(const struct import_job *job);
/* All of it was stored. */
void import_data_finish(struct import_job *job);
/* The first bytes show that staged data must be written again, and not only inspected. */
int import_data_rewrite(struct import_job *job, struct err *err);
void import_data_stop(struct import_job *job);
/* Closes the pipeline. The job is freed only afterwards. */
void import_data_close(struct import_job *job);

/* --- import/convert.c: into another format -------------------------------------------------- */
/* Called before the first byte. *declared: the format that the data must have; "": any. */
int import_convert_open(struct import_job *job, const char **declared, struct err *err);
bool import_convert_takes(const struct import_job *job);
bool import_convert_gives(const struct import_job *job);
bool import_convert_busy(const struct import_job *job); /* whether an operation is in flight */
/* Takes a piece for qemu-img. Always returns false, because the piece must be written first. */
bool import_convert_take(struct import_job *job, const void *data, size_t size);
/* Everything has arrived, and it has the right format. */
void import_convert_run(struct import_job *job);
void import_convert_go(struct import_job *job); /* continues to pass on the result */
void import_convert_stop(struct import_job *job);
void import_convert_free(struct import_job *job); /* deletes its files, too */
/* Deletes what the previous process left. Blocking, at the start. */
void import_convert_sweep(const char *dir);

/* --- import/unpack.c: packed data ----------------------------------------------------------- */
/* Decides whether the data must be unpacked. job->packed has its first bytes, or all of it. 0: see
 * job->unpack. */
int import_unpack_decide(struct import_job *job, struct err *err);
/* Continues with job->packed, because more has arrived, everything has arrived, or more can be
 * stored. */
void import_unpack_go(struct import_job *job);
/* What an OVA says of the hardware, as far as the image's properties do not. */
struct inspect_hardware import_unpack_hardware(const struct import_job *job);

#endif
