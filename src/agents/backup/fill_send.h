/* Sends the data of one image from a backup directory to the cluster. It prints nothing. */
#ifndef AGENTS_BACKUP_FILL_SEND_H
#define AGENTS_BACKUP_FILL_SEND_H

#include "agents/backup/backup_dir.h"
#include "tessera/model/manifest.h"
#include "tessera/client.h"

enum fill_sent {
    FILL_STORED,
    FILL_FAILED, /* the cluster has refused it */
    FILL_NOT_IN_BACKUP,
    FILL_NO_ROOM,
    FILL_NOT_NOW,   /* another attempt may succeed */
    FILL_NO_ANSWER, /* the host is gone */
};

/* The room that data takes on hosts that store it plain, and on those that compress it as the
 * backup does. */
struct fill_room {
    int64_t plain, packed;
};

struct fill_send {
    struct site_link *link;
    const struct backup_dir *dir;
    const char *image, *manifest; /* its id, and the digest in hexadecimal digits */
    struct fill_room too_large;   /* data that reaches both figures is known not to fit */
    void (*progress)(void *arg, int64_t done);
    void *arg;
    /* out */
    struct fill_room room;
    struct err err; /* unless it was stored */
};
enum fill_sent fill_send(struct fill_send *s);

#endif
