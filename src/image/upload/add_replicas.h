/* Makes more replicas of sealed data that too few hosts have, while the upload asks again for its
 * activation. */
#ifndef IMAGE_UPLOAD_ADD_REPLICAS_H
#define IMAGE_UPLOAD_ADD_REPLICAS_H

#include "image/upload/hosts.h"
#include "image/upload/roll_call.h"
#include "image/upload/room_wait.h"

/* This is a part of an upload or import. enough_init sets all pointers. */
struct enough {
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
/* Call this before data arrives. Returns TSR_ENOSPC if there are fewer hosts than the image needs
 * because the others have no room, so that no client sends its data in vain. */
int enough_chosen(const struct image_ctx *ctx, const struct upload_hosts *chosen, struct err *err);
/* Call this when the data has just been sealed. @on_more: there is one more replica, or
 * enough_trying has ended, so ask for the activation now. */
void enough_init(struct enough *e, struct image_ctx *ctx, const char *image_id,
                 const uint8_t *session, struct upload_hosts *hosts, struct replica_result *sealed,
                 void (*on_more)(void *arg), void *arg);
/* Whether the activation must wait, because fewer than write_replicas hosts have the data and
 * others are still being tried. */
bool enough_trying(const struct enough *e);
/* Call this when there are too few replicas. It makes another one, unless it is already doing so.
 * Returns false if all other hosts are up and full, if for a long time none could store the data,
 * or if the cluster still counts a lost host as up. */
bool enough_wanted(struct enough *e);
/* Call this after enough_wanted returned false. If the reason was a lack of room, @err says so. */
int enough_explain(const struct enough *e, int status, struct err *err);
/* No callback comes afterwards. */
void enough_end(struct enough *e);

#endif
