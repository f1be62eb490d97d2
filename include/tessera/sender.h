/* Sends data of any length as a stream of acknowledged pieces (image/stream.h), for a cache and for
 * the command. It compresses the pieces, keeps each until a host has stored it, renews the stream
 * while no data comes, and seals it.
 *
 * The owner begins and cancels the stream, and carries the calls to the hosts. It repeats a call
 * until a host answers it, which does no harm. Thread: the loop's. */
#ifndef TESSERA_SENDER_H
#define TESSERA_SENDER_H

#include "tessera/base/json.h"
#include "tessera/sys/link_meter.h"
#include "tessera/sys/loop.h"

enum {
    SENDER_PIECE_MAX = 16 * 1024 * 1024, /* no host asks for larger pieces */
    SENDER_APPEND_MAX = 1 << 20,
    SENDER_PIECES = 3,                /* that one stream has on their way */
    SENDER_LINES = SENDER_PIECES + 1, /* calls at once; the last line is for renewals */
    SENDER_BUDGET = 4,                /* pieces that all streams together may borrow */
};

/* A request to /v1/images/ID/stream. The owner may copy it. */
struct sender_call {
    enum sender_call_kind { SENDER_PIECE, SENDER_RENEWAL, SENDER_SEAL } kind;
    unsigned line; /* each has one call at a time */
    const char *method;
    char rest[128]; /* what follows "/stream" in the target */
    char headers[2][64];
    size_t header_count;
    const void *body; /* valid until the answer, or until the sender is freed */
    size_t size;
    /* Of a piece: */
    uint32_t number;
    size_t plain_size;
    bool is_awaited; /* the next piece can leave sooner if the owner calls sender_admitted */
};

enum sender_outcome {
    SENDER_ACTIVE,  /* the image is */
    SENDER_EMPTY,   /* there was no data, which a stream cannot express */
    SENDER_REFUSED, /* by the answer that the owner is just giving */
    SENDER_SILENT,  /* a piece got no answer that could be used */
    SENDER_UNKNOWN, /* the seal got none, or the check stands still, so the image may be active */
};

struct sender_options {
    struct loop *loop;
    struct pool *encoder_pool;
    unsigned *borrowed; /* how much of the budget is in use */
    uint64_t renew_ms;
    bool attended;          /* it also renews while a piece is on its way */
    uint64_t check_wait_ms; /* how long the hosts' check may stand still */
    /* Starts @call, and answers later. */
    void (*call)(void *arg, const struct sender_call *call);
    /* What the pieces have shown of the network. NULL: there is none, so only zeros are left out.
     */
    const struct link_meter *(*link)(void *arg);
    /* The answer of sender_is_full may have changed. */
    void (*moved)(void *arg);
    /* The last callback. It may free the sender, which otherwise ignores all that follows. */
    void (*ended)(void *arg, enum sender_outcome outcome);
    void *arg;
};

struct sender;
/* @begun: a host's answer to the beginning of the stream. */
bool sender_understands(const json_t *begun);
struct sender *sender_new(const struct sender_options *options, const json_t *begun);
/* No call may use its body any more. Clears *@handle, which may be NULL. */
void sender_free(struct sender **handle);

/* Takes up to SENDER_APPEND_MAX bytes, or the end of the data if @size is 0. It must not be full.
 */
void sender_append(struct sender *s, const void *data, size_t size);
bool sender_is_full(const struct sender *s);

/* A host has made the stream long enough for the piece on this @line. */
void sender_admitted(struct sender *s, unsigned line);
/* The call on @line is over. @status 0: no host has answered. @answer may be NULL. */
void sender_answered(struct sender *s, unsigned line, int status, const json_t *answer);

#endif
