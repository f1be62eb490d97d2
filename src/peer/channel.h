/* One connection of a client to one host, and the calls on it. Private to client.c and channel.c.
 */
#ifndef PEER_CHANNEL_H
#define PEER_CHANNEL_H

#include "peer/frame.h"
#include "peer/memory.h"
#include "tessera/base/list.h"
#include "tessera/peer.h"
#include "tessera/sys/net.h"

enum { CHANNEL_SLOTS = 256, CHANNEL_COPY_MAX = 64 * 1024 };

struct peer_client {
    struct peer_net net;
    struct tls *tls;
    char *cluster_id;
    peer_address_fn address;
    void (*ended)(void *arg); /* called when the connection ends; NULL: nobody asks */
    void *arg;
    struct payload_memory memory;
    struct list channels; /* the one that was used last comes first */
    size_t entries;       /* live struct call_entry */
    bool closing, close_posted;
    struct task close_task;
    void (*close_cb)(void *arg);
    void *close_arg;
};

/* The state of a call in this module. It lives until the caller had its callback, the connection no
 * longer needs the request's bytes, and the reply has arrived or cannot arrive any more. */
struct call_entry {
    struct peer_client *client;
    struct channel *channel;
    struct peer_call *call; /* NULL after its callback */
    struct list node;       /* in channel->waiting, or alone */
    struct timer timer;
    struct task task; /* posts a completion that must not happen at once */
    int status;
    bool done;    /* the result is decided */
    bool writing; /* the connection uses `write` */
    bool borrows; /* `write` points into the caller's memory */
    bool in_slot; /* sent, and the reply has not arrived */
    uint32_t number;
    uint64_t began_ms;
    size_t size;  /* of the whole frame */
    uint64_t end; /* the channel's `handed` after this frame */
    struct conn_write write;
    uint8_t header[FRAME_HEADER_PACKED];
    /* small and packed frames, and the rest of a large one whose call has ended */
    uint8_t *copy;
    uint8_t *reply_head, *reply_body;
    /* sizes of the memory; the caller sees it when it is complete */
    size_t reply_head_size, reply_body_size;
    bool reply_whole;
    bool reply_borrowed; /* reply_body is the caller's memory */
};

enum channel_state {
    CHANNEL_IDLE,       /* no connection, and none is needed */
    CHANNEL_CONNECTING, /* conn_open under way */
    CHANNEL_OPEN,
    CHANNEL_CLOSING, /* conn_close under way */
    CHANNEL_BACKOFF, /* no connection, `timer` starts the next attempt */
};

struct channel {
    struct list node; /* in client->channels */
    struct peer_client *client;
    uint64_t host_id;
    bool bulk;
    size_t entries; /* that point to it */
    enum channel_state state;
    struct conn *conn;
    bool proven;        /* a complete frame has arrived on this connection */
    uint64_t opened_ms; /* when it opened */
    uint64_t moved_ms;  /* when bytes last arrived, or those of a large request left */
    uint64_t noted_ms;  /* when the calls last learned of a reply's progress */
    uint64_t backoff_ms;
    /* for the pause before the next attempt; or, while open, watches large requests leave */
    struct timer timer;
    /* Positions in the outgoing bytes: their end, how far the other side was seen to have them, and
     * the end of the last large request. */
    uint64_t handed, delivered, large_end;
    struct list waiting; /* calls that the connection has not got yet */
    size_t unwritten;    /* bytes that the connection has got and not confirmed */
    struct frame_stream stream;
    /* the first call on a connection for large bodies; all others wait for it */
    struct peer_call hello;
    bool greeting; /* it is under way */
    bool greeted;  /* it has succeeded, so frames may have flags and packed bodies */
    struct call_entry *slots[CHANNEL_SLOTS];
    unsigned slot_count, slot_at;
    uint32_t generation;
};

struct channel *channel_new(struct peer_client *client, uint64_t host_id, bool bulk);
/* Queues a call. @e completes later. */
void channel_add(struct channel *ch, struct call_entry *e);
/* Closes the connection, and its calls end when it is closed. Does nothing without a connection. */
void channel_break(struct channel *ch);
/* For a client that closes: everything that waits ends, and the connection closes. */
void channel_close(struct channel *ch);
static inline bool channel_quiet(const struct channel *ch)
{
    return !ch->conn;
}

/* Decides the result. The callback comes from the loop as soon as the caller's memory is free. */
void call_entry_complete(struct call_entry *e, int status);
/* client.c: called after everything that a closing client waits for. */
void peer_client_check_closed(struct peer_client *client);

#endif
