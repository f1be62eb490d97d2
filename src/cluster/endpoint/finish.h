/* The wait for transfers at the virtual IP. Private to cluster/; control loop. */
#ifndef CLUSTER_ENDPOINT_FINISH_H
#define CLUSTER_ENDPOINT_FINISH_H

#include "tessera/base/list.h"
#include "tessera/cluster.h"
#include "tessera/sys/loop.h"

struct cluster_op;
struct endpoint;

struct finish {
    struct cluster *c; /* NULL: nobody has waited yet */
    struct timer timer;
    const int64_t *timeout_ms; /* NULL: it waits for nothing */
    struct list waiters;
    bool waiting, told, redirects;
    bool awaits_copies; /* a stop still waits for other hosts */
    uint64_t since_ms;  /* when the wait began */
    uint64_t asked_ms;  /* when somebody last waited */
    uint64_t shut_ms;   /* since when new connections get no answer; 0: they do */
};
struct finish *endpoint_finish(struct endpoint *e);

/* On the leader: has @holder wait for its transfers for a second. @cb gets the answer of
 * finish_op_wait, and may run inside this call. */
void finish_ask(struct cluster *c, uint64_t holder,
                void (*cb)(struct cluster *c, void *arg, int status, json_t *result), void *arg);
/* On the leader, with the arguments of lease_op_move. It moves the role if the holder's transfers
 * end within a second. Otherwise it answers {transfers}, and the caller asks again. */
void finish_op_move(struct cluster_op *op);
/* On the holder: waits for that second. Answers {transfers}: how many it still waits for. */
void finish_op_wait(struct cluster_op *op);
/* Answers {transfers: [...], count} with this host's transfers at all of its addresses. */
void finish_op_list(struct cluster_op *op);

#endif
