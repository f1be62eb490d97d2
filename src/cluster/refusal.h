/* Calls that fail with a reason (model/reason.h). Private to cluster/. */
#ifndef CLUSTER_REFUSAL_H
#define CLUSTER_REFUSAL_H

#include "cluster/internal.h"
#include "tessera/model/reason.h"

/* As op_fail. */
static inline void refusal_answer(struct cluster_op *op, int status, enum reason reason,
                                  const char *message)
{
    struct err err;
    (void)reason_set(&err, status, reason, "%s", message);
    op_done(op, status, NULL, &err);
}

/* This host lost the leadership while the call was waiting. The call must not have changed
 * anything yet, because `tessera` sends it again. */
static inline void refusal_lead_lost(struct cluster_op *op)
{
    refusal_answer(op, TSR_ENOTLEADER, REASON_NO_LEADER, "leadership changed meanwhile");
}

#endif
