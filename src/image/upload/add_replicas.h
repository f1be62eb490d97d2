/* Makes more replicas of sealed data that too few hosts have, while the upload asks again for its
 * activation. */
#ifndef IMAGE_UPLOAD_ADD_REPLICAS_H
#define IMAGE_UPLOAD_ADD_REPLICAS_H

#include "image/upload/hosts.h"
#include "image/upload/ledger.h"
#include "image/upload/roll_call.h"

/* This is a part of a pipeline. more_replicas_init sets all pointers. */
struct more_replicas {
    struct image_ctx *ctx;
    const char *image_id;
    const uint8_t *session;
    struct upload_hosts *hosts;    /* grows: the hosts where the session must end */
    struct replica_result *sealed; /* grows */
    void (*on_more)(void *arg);
    void *arg;
    struct roll_call *roll_call; /* while the other hosts are tried for the first time */
    struct replica_spread *spread;
    struct timer timer;
    uint64_t host; /* the host that gets a replica now */
    unsigned turn;
    struct room_wait room_wait;
    bool grown; /* there are more replicas than at the last refusal */
    uint64_t began_ms, moved_ms;
};

/* Call this when the data has just been sealed. @on_more: there is one more replica, or
 * more_replicas_trying has ended, so ask for the activation now. */
void more_replicas_init(struct more_replicas *m, struct image_ctx *ctx, const char *image_id,
                        const uint8_t *session, struct upload_hosts *hosts,
                        struct replica_result *sealed, void (*on_more)(void *arg), void *arg);
/* Whether the activation must wait, because fewer than write_replicas hosts have the data and
 * others are still being tried. */
bool more_replicas_trying(const struct more_replicas *m);
/* Call this when there are too few replicas. It makes another one, unless it is already doing so.
 * Returns false if all other hosts are up and full, if for a long time none could store the data,
 * or if the cluster still counts a lost host as up. */
bool more_replicas_wanted(struct more_replicas *m);
/* Call this after more_replicas_wanted returned false. If the reason was a lack of room, @err says
 * so. */
int more_replicas_explain(const struct more_replicas *m, int status, struct err *err);
/* No callback comes afterwards. */
void more_replicas_end(struct more_replicas *m);

#endif
