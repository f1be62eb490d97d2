/* Sends the chunks that the cluster lacks of one image from a backup directory. It prints nothing.
 */
#ifndef AGENTS_BACKUP_FILL_SEND_H
#define AGENTS_BACKUP_FILL_SEND_H

#include "agents/backup/backup_dir.h"
#include "agents/batch/turn.h"
#include "tessera/model/space.h"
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
    struct stored_bytes plain, packed;
};

/* What the cluster has refused for lack of room, so that larger images are not sent in vain. An
 * image counts without the chunks that the cluster has for others. A zeroed one knows nothing. */
struct fill_refused {
    bool any;
    struct fill_room least; /* data that reaches both figures does not fit either */
};

/* The last attempt to send an image. The hosts may keep chunks of one that they have refused. */
struct fill_attempt {
    int64_t had_bytes, sent_bytes;
};

struct fill_send {
    struct site_link *link;
    const struct backup_dir *dir;
    const char *image, *manifest; /* its id, and the digest in hexadecimal digits */
    struct fill_refused *refused;
    struct fill_attempt *attempt; /* zeros before the image's first one */
    struct turns *turns;          /* of chunks; it waits for other images that share one */
    void (*progress)(void *arg, int64_t done);
    void *arg;
    /* out */
    int64_t sent_bytes; /* that the cluster has kept */
    bool sent_all;      /* the cluster had none of its chunks, or has not said which */
    struct err err;     /* unless it was stored */
};
enum fill_sent fill_send(struct fill_send *s);

#endif
