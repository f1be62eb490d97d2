/* A migration says at its end where an image came from, and how old it is. The command for this is
 * newer than the first release, whose hosts would stop at it. So it is sent only when all hosts
 * have reported that they know it. */
#include "cluster/origins.h"

#include "cluster/abilities.h"

static void on_applied(struct cluster *c, void *arg, int status, json_t *result,
                       const struct err *err)
{
    (void)c;
    op_done(arg, status, json_incref(result), err);
}

void origins_op_set(struct cluster_op *op)
{
    if (!abilities_check(op, ABILITY_ORIGINS, "does not know where images come from")) {
        return;
    }
    cluster_submit_for(op,
                       json_pack("{s:s,s:s,s:s,s:I,s:I}", "op", "image.origin", "id",
                                 json_str_or(op->args, "id", ""), "from",
                                 json_str_or(op->args, "from", ""), "created_at",
                                 (json_int_t)json_int(op->args, "created_at", 0), "updated_at",
                                 (json_int_t)json_int(op->args, "updated_at", 0)),
                       on_applied, op);
}

void origins_op_requeue(struct cluster_op *op)
{
    if (abilities_check(op, ABILITY_REQUEUE, "cannot give data to an empty image")) {
        cluster_submit_for(
            op,
            json_pack("{s:s,s:s}", "op", "image.requeue", "id", json_str_or(op->args, "id", "")),
            on_applied, op);
    }
}
