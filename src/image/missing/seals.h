/* Makes several hosts the holders of a manifest whose chunks are somewhere in the cluster. Private
 * to image/. Thread: the loop's. */
#ifndef IMAGE_MISSING_SEALS_H
#define IMAGE_MISSING_SEALS_H

#include "image/upload/hosts.h"
#include "replica/sealing.h"

/* The caller owns it, and sets the first three members. All that they point to must live until the
 * callback, which never runs inside a call. */
struct seals {
    struct sealing_options each; /* without its host and its callback */
    const struct upload_hosts *hosts;
    void (*cb)(struct seals *s);
    /* out: the manifest's name, the hosts that have sealed it, and those that are full */
    struct replica_result result;
    /* private */
    struct seal {
        struct seals *all;
        struct sealing *sealing; /* NULL: it has ended */
        uint64_t host;
    } begun[REPLICA_HOSTS_MAX];
    size_t begun_count, running, spares_used;
    bool canceled;
    struct timer timer;
};
void seals_start(struct seals *s);
/* The callback runs soon. */
void seals_cancel(struct seals *s);

#endif
