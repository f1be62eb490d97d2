/* Before a host gives up a disk that it could not drain, each of its images is read somewhere. */
#include "cluster/disks/disks.h"
#include "cluster/placement/guard.h"
#include "tessera/base/str.h"

enum { WAIT_MS = 4000 }; /* then the caller asks again, and the check goes on meanwhile */

static void checked(void *arg, int status, const struct guard_result *result, const struct err *err)
{
    static const char consent[] = "or give up the data with --accept-data-loss";
    struct cluster_op *op = arg;
    char images[COUNT_TEXT];
    if (status != 0) {
        op_done(op, status, NULL, err);
    } else if (result->needed.count > 0) {
        op_fail(op, TSR_ECONFLICT,
                "the disk may have the only copy of %s (%s is one): bring back the disk%s, %s",
                str_count(images, (int64_t)result->needed.count, "image"), result->needed.ids[0],
                result->silent_count > 0 ? " or the hosts that do not answer" : "", consent);
    } else if (result->uploads.count > 0) {
        op_fail(op, TSR_ECONFLICT,
                "the disk may have the only copy of pieces of %s (that of image %s is one): bring "
                "back the disk, %s",
                str_count(images, (int64_t)result->uploads.count, "unfinished upload"),
                result->uploads.ids[0], consent);
    } else if (result->orphans > 0 || result->orphans_unknown) {
        op_fail(op, TSR_ECONFLICT,
                "the disk may have the only copy of data that `tessera orphans` shows: bring back "
                "the disk, %s",
                consent);
    } else {
        op_done(op, 0, json_object(), NULL);
    }
}

/* Args: disks (a text that changes with the host's disks). */
void disks_op_loss_check(struct cluster_op *op)
{
    guard_ask_disk(op->c, op->from, json_str_or(op->args, "disks", ""), WAIT_MS, checked, op);
}
