/* The pieces of one upload that its sender has in memory. One fills while up to three are on their
 * way, and each of those is kept until a host answers that it is stored.
 *
 * A host needs several round trips and disk syncs for a piece, so a link that carries one at a time
 * is mostly idle. But a cache lives beside guests. So each upload has memory for the piece that
 * fills and for one that is sent, and borrows the rest from a budget that all uploads share.
 * Thread: the loop's. */
#ifndef SENDER_UPLOAD_WINDOW_H
#define SENDER_UPLOAD_WINDOW_H

#include "tessera/sender.h"

/* As sender_options. */
struct upload_window_options {
    struct loop *loop;
    struct pool *encoder_pool;
    unsigned *borrowed;
    size_t piece_bytes;
    bool sends_records; /* pieces may travel compressed */
    void (*put)(void *arg, const struct sender_call *call);
    const struct link_meter *(*link)(void *arg);
    /* The answers below may have changed. It may free the window if that is done. */
    void (*moved)(void *arg);
    void *arg;
};

struct upload_window;
struct upload_window *upload_window_new(const struct upload_window_options *options);
/* No callback comes afterwards. Clears *@handle, which may be NULL. */
void upload_window_free(struct upload_window **handle);

/* As sender_append. It calls `moved`. */
void upload_window_append(struct upload_window *w, const void *data, size_t size);
void upload_window_admitted(struct upload_window *w, unsigned line);
/* False: the piece cannot be stored, and no callback was made. */
bool upload_window_answered(struct upload_window *w, unsigned line, int status,
                            const json_t *answer);
bool upload_window_is_full(const struct upload_window *w);
/* Whether no piece is on its way. */
bool upload_window_is_idle(const struct upload_window *w);
/* Returns what an idle window has borrowed. It borrows again when it needs to. */
void upload_window_give_back(struct upload_window *w);

/* Whether the data has ended, and the hosts have all of it. */
bool upload_window_is_done(const struct upload_window *w);
/* Call it once when it is done. Returns the size of the data, and writes the SHA-256 over the
 * digests that the hosts have answered, in the order of the pieces. */
int64_t upload_window_result(struct upload_window *w, char digest_out[65]);

#endif
