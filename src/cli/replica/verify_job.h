/* Has the hosts read and hash their replicas for `tessera image verify`, a second's work at a time,
 * and shows the progress. cmd_verify.c judges the results. */
#ifndef CLI_REPLICA_VERIFY_JOB_H
#define CLI_REPLICA_VERIFY_JOB_H

#include <pthread.h>
#include <stdatomic.h>

#include "agents/batch/batch.h"
#include "cli/cli.h"

struct verify_job {
    struct cli *cli;
    bool quick;
    double all_bytes; /* the sizes of all images, which the caller adds up first */

    uint32_t run; /* a random number, by which hosts remember the chunks that they have read */
    uint64_t began_ms;
    struct connection others[BATCH_IMAGES - 1]; /* the first thread has the command's own */
    atomic_bool canceled;                       /* by `tessera job cancel` */
    bool ignores_signal;

    pthread_mutex_t lock; /* for all that follows */
    double done_bytes;    /* of `all_bytes` */
    json_t *record;       /* what the list of jobs shows */
    bool listed;          /* a host lists the job */
};

struct verify_result {
    json_t *about;    /* the answer of /v1/images/{id}/replicas; NULL: there is none */
    json_t *replicas; /* [{image, host, damaged | unknown}], for each that is present */
    bool complete;    /* false: there is no `about`, or not all replicas were read */
};

/* @all: the job is about all images. */
void verify_job_begin(struct verify_job *job, struct cli *cli, bool all, bool quick);
void verify_job_end(struct verify_job *job);

/* Reads several @images at once, and fills one of the zeroed @results for each. After a failure to
 * list an image's replicas, or a refusal of so many calls at once, it begins no further image. */
void verify_job_read_images(struct verify_job *job, const json_t *images,
                            struct verify_result *results);
/* Reads what is left of one image, whose result has `about`. */
void verify_job_read_image(struct verify_job *job, const json_t *image,
                           struct verify_result *result);
void verify_job_free_result(struct verify_result *result);
/* Returns the number of damaged or missing chunks, or -1 if the host could not tell. */
int64_t verify_job_read_replica(struct verify_job *job, const char *id, const char *host,
                                bool quick);

/* By a signal, or by `tessera job cancel`. A replica that is being read is left at the end of its
 * slice. */
bool verify_job_is_canceled(const struct verify_job *job);
/* For a last look at what was damaged. */
void verify_job_ignore_cancel(struct verify_job *job);

/* False for a replica that is still being made. */
bool verify_job_is_present(const json_t *replica);
/* Removes the progress from the terminal. */
void verify_job_clear_line(void);

#endif
