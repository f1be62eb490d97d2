/* The ledger: how much of the project's quota (quota.c, reservation.c) and of the hosts' room
 * (room.c) data may take, whatever its route. Private to image/. Thread: the loop of the image_ctx.
 */
#ifndef IMAGE_UPLOAD_LEDGER_H
#define IMAGE_UPLOAD_LEDGER_H

#include "image/upload/resend.h"

/* Returns a new array with {id, session} of the images that are receiving data. */
json_t *ledger_sessions(struct meta_view *view);
/* Whether the upload to the first image gives way before that to the other one. */
bool ledger_is_behind(struct meta_view *view, const char *image_id, const char *other_id);
/* Whether this host is stopping, so that no upload should wait any longer. session.c */
bool ledger_host_stops(const struct image_ctx *ctx);

/* --- precheck.c: checks before an upload begins, which change nothing ------------------------ */

/* May @image receive data? Returns TSR_EINVAL if its formats are not set, and TSR_ECONFLICT if it
 * is not queued. */
int upload_check_record(const json_t *image, bool stage, struct err *err);
/* Returns TSR_ECONFLICT if the image has an upload in pieces, or waits for its snapshot in Ceph.
 * @caller may be NULL. */
int upload_check_free(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      struct err *err);
/* Returns TSR_ETOOBIG if @size is more than any image may have. */
int upload_check_cap(const struct image_ctx *ctx, uint64_t size, struct err *err);
/* A disk that is not stored as it is needs no manifest, so only image_size_cap limits its size. */
int64_t upload_cap_as_set(const struct image_ctx *ctx);
int upload_check_cap_as_set(const struct image_ctx *ctx, uint64_t size, struct err *err);
/* Checks the sizes that the client states. Returns TSR_ETOOBIG, or TSR_EINVAL if they contradict
 * each other. */
int upload_check_size(const struct image_ctx *ctx, const struct image_upload_options *o,
                      struct err *err);
/* All these checks, and that of the quota. */
int upload_check(struct image_ctx *ctx, const json_t *record, const struct image_upload_options *o,
                 struct err *err);

/* --- quota ---------------------------------------------------------------------------------- */

/* Whether the project's limits allow an upload of @size bytes to the image, as far as this host
 * knows. TSR_ETOOBIG names the limit. */
int quota_check(struct image_ctx *ctx, const char *image_id, int64_t size, struct err *err);
/* Whether @project (NULL: none) may stage @size more bytes. */
int quota_check_staged(struct image_ctx *ctx, const char *project, int64_t size, struct err *err);
/* A refusal of data of unknown length, with the note that its figure is not the whole size. */
struct err quota_refusal_so_far(const struct err *refusal);
/* Takes @command, which reserves @size bytes for the image, and returns the one to send. With that
 * one, the log itself repeats quota_check. NULL: out of memory. */
json_t *quota_guard(struct image_ctx *ctx, const char *image_id, int64_t size, json_t *command);

/* A session that states its size reserves it in the command that begins it. Any other session asks
 * for more ahead of its data, and pauses while it has none. While the project has no limit it
 * asks for nothing, and looks twice a second whether one was set. A zeroed one never does.
 * The owner sets the members up to `arg`, and calls reservation_begin. */
struct reservation {
    struct image_ctx *ctx;
    const char *id, *session, *project; /* they belong to the owner */
    bool stage;                         /* the data is staged */
    void (*on_room)(void *arg);         /* the data may continue */
    void (*on_refused)(void *arg, int status, const struct err *err);
    void *arg;
    bool limited, waiting;
    uint64_t looked_ms;            /* for a limit */
    uint64_t need, granted, ahead; /* ahead: how much more than was needed the last request asked */
    struct resend *request;
    struct timer timer; /* runs between requests, while later sessions give way */
    unsigned refusals;  /* since the last grant */
};
void reservation_begin(struct reservation *r);
/* @size bytes have arrived in total. False: pause until on_room. This may call on_refused. */
bool reservation_need(struct reservation *r, uint64_t size);
/* No callback comes afterwards. */
void reservation_end(struct reservation *r);

/* The quota has refused a session or a stream that needs @need bytes in all. Returns how many
 * refusals in a row it should sit out, with a pause after each, because others give way. */
enum { RESERVATION_PAUSE_MS = 250 };
unsigned reservation_patience(struct image_ctx *ctx, const char *image_id, bool stage,
                              uint64_t need);

/* --- room ----------------------------------------------------------------------------------- */

/* Whether an image was deleted so recently that its room may not be free or reported yet. */
bool room_returning(const struct image_ctx *ctx, struct meta_view *view);

/* A zeroed one is valid. */
struct room_wait {
    uint64_t since_ms;  /* when this shortage was first noticed */
    uint64_t asked_ms;  /* when `waits` was decided; 0: never */
    uint64_t behind_ms; /* when others were last seen that give way first; 0: never */
    uint64_t holder_ms; /* when an upload in pieces last gave way, or else was first looked for */
    bool waits;
    struct room_search *search; /* for an upload in pieces that holds room; NULL: none runs */
};
/* Whether the data of the image, which finds no room, should wait because others give way. */
bool room_wait_more(struct room_wait *r, struct image_ctx *ctx, const char *image_id);
/* The owner of @r calls this before it frees it. */
void room_wait_end(struct room_wait *r);
/* Whether that call might take the room of an upload in pieces. */
bool room_would_evict(struct image_ctx *ctx, const char *image_id);

#endif
