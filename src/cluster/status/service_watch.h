/* The four answers of service.h for the running cluster: their facts, and the log of their changes.
 * Private to cluster/; control loop. */
#ifndef CLUSTER_STATUS_SERVICE_WATCH_H
#define CLUSTER_STATUS_SERVICE_WATCH_H

#include "cluster/fitness/live_tolerance.h"
#include "cluster/status/service.h"

struct service_watch *service_watch_new(void); /* release it with free() */
/* Keeps the answers current while nobody asks for a status. */
void service_watch_tick(struct cluster *c);
/* Returns the answers of now, and logs what has changed. @hosts and @warnings are those of the same
 * moment. */
struct service service_watch_update(struct cluster *c, enum quorum quorum,
                                    const struct live_tolerance *live, const struct hosts *hosts,
                                    const json_t *warnings);
/* Answers with the result of the last update, so it costs next to nothing. */
void service_watch_op(struct cluster_op *op);

struct upload_room {
    enum service_room state;
    int64_t bytes;            /* of the largest image that fits; -1: unknown */
    size_t needed, with_more; /* how many hosts must store it, and have room for a larger one */
};
struct upload_room service_watch_room(struct cluster *c);

#endif
