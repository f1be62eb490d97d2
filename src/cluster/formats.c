#include "cluster/formats.h"

#include "cluster/abilities.h"
#include "cluster/send.h"

static void format_set(struct cluster *c, void *arg, int status, json_t *result,
                       const struct err *err)
{
    (void)c;
    op_done(arg, status, json_incref(result), err);
}

void formats_op_set(struct cluster_op *op)
{
    if (!abilities_check(op, ABILITY_FORMATS,
                         "cannot change the format of an image that has its data")) {
        return;
    }
    json_t *command = json_copy(op->args);
    (void)json_object_del(command, "key");
    (void)json_set_str(command, "op", "image.format");
    cluster_submit_for(op, command, format_set, op);
}
