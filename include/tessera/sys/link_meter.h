/* Measures how long the network takes for what a sender writes.
 *
 * To the sender, a slow link and a receiver that reads slowly take the same time. But the kernel
 * measures how fast each flight of packets is delivered, and on a slow link hardly any is fast.
 * A zeroed meter has measured nothing. Thread: its owner's. */
#ifndef TESSERA_SYS_LINK_METER_H
#define TESSERA_SYS_LINK_METER_H

#include <stdbool.h>
#include <stdint.h>

struct link_use {
    int64_t bytes;   /* that the receiver has acknowledged */
    int64_t busy_us; /* how long there was data to send */
};

struct link_meter {
    struct link_use recent;         /* of the last few MiB */
    unsigned samples, fast_samples; /* of the delivery rate in that time */
    /* private */
    struct link_use counted; /* the socket's totals, as far as `recent` has them */
    bool has_socket;
};

/* A new request begins, perhaps on another socket. */
void link_meter_restart(struct link_meter *m);
/* Call it often while the request is sent. It ignores anything but a TCP socket. */
void link_meter_read(struct link_meter *m, int socket);
/* The same with the socket's @totals, and its last delivery rate in bytes a second. */
void link_meter_add(struct link_meter *m, struct link_use totals, uint64_t rate);
/* Whether `recent` has enough bytes to judge by. */
bool link_meter_knows(const struct link_meter *m);
/* Whether the link carries more than the 200 MB/s that a slow core compresses. */
bool link_meter_is_fast(const struct link_meter *m);

struct conn;
struct http_client_session;
/* The sockets to read, or -1. That of a session is the one that it has opened last, so the session
 * should call a single server. */
int conn_socket(const struct conn *c);
int http_client_session_socket(const struct http_client_session *session);

#endif
