/* A pipeline, as its stages and its session share it. */
#ifndef IMAGE_UPLOAD_PIPELINE_PRIVATE_H
#define IMAGE_UPLOAD_PIPELINE_PRIVATE_H

#include "image/compare/comparer.h"
#include "image/upload/ledger.h"
#include "image/upload/pipeline.h"

enum pipeline_state {
    PIPELINE_NEW,
    PIPELINE_OPEN,
    PIPELINE_VERIFYING,
    PIPELINE_SEALING,
    PIPELINE_SEALED,
    PIPELINE_ACTIVATING,
    PIPELINE_FAILING,
    PIPELINE_STOPPED,
};

/* The state of more_replicas.c. */
struct more_replicas {
    void (*on_more)(struct pipeline *p); /* NULL: it has not begun */
    struct host_probe *probe; /* not NULL: others are tried once, and the activation waits */
    struct replica_spread *spread;
    struct timer timer;
    uint64_t host; /* the host that gets a replica now */
    unsigned turn;
    bool grown; /* there are more replicas than at the last refusal */
    uint64_t began_ms, moved_ms;
    uint64_t diskless[CLUSTER_HOSTS_MAX]; /* the hosts that have said that their disk fails */
    size_t diskless_count;
    uint64_t added[REPLICA_HOSTS_MAX]; /* the hosts that got their replica here */
    size_t added_count;
};

/* The state of session.c. */
struct upload_session {
    enum {
        SESSION_IDLE,
        SESSION_BEGINNING,
        SESSION_OPEN,
        SESSION_RELEASING,
        SESSION_ABORTING
    } state;
    bool closed, cut;
    int64_t length; /* the Content-Length, or -1 */
    struct activation activation;
    struct resend *command;
    void (*on_aborted)(void *arg);
};

struct pipeline {
    struct image_ctx *ctx;
    struct pipeline_options o;
    enum pipeline_state state;
    char id[UUID_TEXT + 1], request[80], owner[IDENTITY_ID_MAX + 1];
    uint8_t session[SESSION_ID_SIZE];
    char session_hex[2 * SESSION_ID_SIZE + 1];
    struct pipeline_result result;
    struct err err; /* of the failure */

    int64_t announced; /* the size, or -1 */
    uint64_t received;
    struct reservation reservation;
    struct room_wait room_wait;
    uint64_t full_since_ms, full_asked_ms; /* of the writer's present shortage; 0: it had none */
    struct verifier *verifier;             /* NULL: there is nothing to verify */
    struct upload_hosts hosts;             /* none: the data is not stored */
    struct replica_writer *writer;
    bool opened_writer, writer_full, sealing;
    bool in_place; /* it activates staged data, and `hosts` are those that it tried to add */
    bool paused;   /* the source waits for on_drain */

    struct base base;
    struct comparer *comparer; /* not NULL: it stands before the writer */
    struct comparer_result compared;
    struct stored_form *stored_form; /* not NULL: the source brings that */
    bool mapped;                     /* what was sealed is a stored form */
    int64_t added;                   /* as in model/image_form.h; -1: all of its room */

    struct upload_session upload;
    struct activation activation;
    struct more_replicas more;
    uint8_t key[COMMAND_ID_SIZE], command[COMMAND_ID_SIZE];
    uint64_t sealed_ms, asked_ms; /* asked_ms: since when the command's outcome is unknown */
    uint64_t pause_ms;
    struct timer timer;
    struct meta_submit submit;

    unsigned holds; /* the owner, and each callback that is still to come */
    struct task task;
    bool posted;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* Asserts that the table of states allows the move. */
void pipeline_enter(struct pipeline *p, enum pipeline_state state);
/* Ends one of the holds. The pipeline stays valid until the loop runs again. */
void pipeline_release(void *pipeline);
/* The hosts have sealed the data, and it has passed all checks. */
void pipeline_sealed(struct pipeline *p);
/* Something that the activation waits for has changed, so its next attempt is made now. */
void pipeline_activate_soon(struct pipeline *p);
/* Turns the failure of an upload's activation into what its client should hear. */
void upload_session_explain(struct pipeline *p);

/* Sets p->stored_form, which pipeline_free frees. Returns 0 or TSR_ENOMEM. */
int stored_form_new(struct pipeline *p, const struct image_stored_form *claimed);
void stored_form_of_image(struct stored_form *f, const struct pipeline_image *image);
/* Checks what the hosts have sealed. pipeline_sealed or pipeline_fail follows. */
void stored_form_check(struct stored_form *f);
/* @f may be NULL. */
void stored_form_stop(struct stored_form *f);

/* Begins to add hosts to the sealed data. @on_more: there is one more replica or one host less
 * that could have one, or the probe has ended, so ask for the activation now. */
void more_replicas_begin(struct pipeline *p, void (*on_more)(struct pipeline *p));
/* The log found too few replicas. This makes another one, unless it is already doing so. Returns
 * false if all other hosts are up and full, or if for a long time none could store the data. */
bool more_replicas_wanted(struct pipeline *p);
/* The write_replicas of the command. It is less than the setting if `apply` would count hosts that
 * have said that they cannot store anything. */
int more_replicas_required(const struct pipeline *p);
/* After that: returns TSR_ENOSPC with @err if hosts lack room, and otherwise TSR_EUNAVAILABLE. */
int more_replicas_explain(const struct pipeline *p, struct err *err);
/* No callback comes afterwards. */
void more_replicas_end(struct more_replicas *m);

/* Finds out which hosts answer now, whatever the records say about them. All are asked at once.
 * @on_change runs, never inside this call, when a host has answered or is not awaited any more. */
struct host_probe *host_probe_start(struct image_ctx *ctx, const struct placement_host *hosts,
                                    size_t count, void (*on_change)(void *arg), void *arg);
/* Returns the first of the hosts that has answered and was not returned before, or 0. */
uint64_t host_probe_next(struct host_probe *p);
/* Whether an answer is still worth waiting for. */
bool host_probe_waits(const struct host_probe *p);
/* No callback comes afterwards. @p may be NULL. */
void host_probe_end(struct host_probe *p);

#endif
