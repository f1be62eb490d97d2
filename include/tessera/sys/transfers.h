/* The downloads and uploads of image data that run on this process's connections. A planned stop
 * waits for those at the virtual IP. A reply there has not ended before the client has confirmed
 * all of it, because the rest could not follow after the address has moved.
 *
 * Thread: the connection's loop for calls that take one, and any for the others. */
#ifndef TESSERA_SYS_TRANSFERS_H
#define TESSERA_SYS_TRANSFERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/network.h"

struct conn;

enum { TRANSFER_TEXT = 64, TRANSFERS_TARGETS_MAX = 64 };

struct transfer {
    bool upload, virtual_ip;
    char image[TRANSFER_TEXT], client[TRANSFER_TEXT];
    uint64_t age_ms;
};

/* The present request on @c is a transfer of @image. It ends with the request. */
void transfers_begin(struct conn *c, bool upload, const char *image);
/* Returns how many transfers run, and copies the oldest @room of them. */
size_t transfers_list(bool virtual_ip_only, struct transfer *out, size_t room);
/* Whether image data has just moved between the virtual IP and a client on another machine. */
bool transfers_progress(void);
/* Whether such a client has got a reply to any request there within the last @ms. */
bool transfers_answered_within(uint64_t ms);

/* The virtual IP will move: its replies end their connections, and new downloads should go to one
 * of these hosts, of which there may be none. */
void transfers_divert(const uint64_t *hosts, size_t count);
void transfers_divert_end(void);
/* Returns the number of those hosts, or 0 if @c was not accepted at a virtual IP. Each call begins
 * with another one. *network_out is the network of that address. */
size_t transfers_targets(const struct conn *c, uint64_t out[TRANSFERS_TARGETS_MAX],
                         struct network *network_out);

/* Makes the virtual IP ignore new connections, or accept them again. Setting the address again does
 * the latter too. */
void transfers_shut_out(bool shut);
/* Whether a request at the virtual IP has begun lately or is about to, and so may become a
 * transfer. */
bool transfers_may_begin(void);

#endif
