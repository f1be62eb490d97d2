#include "cluster/endpoint/move_cause.h"

#include <string.h>

#define REASONS(text) text, text ", without the virtual IP"

static const struct {
    const char *handed_over, *otherwise;
} reasons[MOVE_CAUSE_COUNT] = {
    [MOVE_OPERATOR] = {REASONS("moved by operator")},
    [MOVE_STOP] = {REASONS("moved because the holder stops")},
    [MOVE_DEPARTURE] = {REASONS("moved because the holder is removed or becomes a witness")},
    [MOVE_MAINTENANCE] = {REASONS("moved because the holder is drained or in maintenance")},
    [MOVE_OUT_OF_REACH] = {REASONS("moved because the holder's API cannot be reached")},
    [MOVE_NO_ADDRESS] = {REASONS("moved because the holder cannot set the address")},
    [MOVE_NO_RENEWAL] = {REASONS("moved because the holder did not renew its lease")},
    [MOVE_NO_COMMIT] = {REASONS("moved because the holder cannot write changes")},
    [MOVE_BORROWED] = {REASONS("moved to the host that has borrowed the address")},
    [MOVE_HUNG_DISK] = {REASONS("moved because a disk of the holder hangs")},
    [MOVE_ISOLATED] = {REASONS("moved because the holder cannot send image data to others")},
    [MOVE_DEAF] = {REASONS("moved because the holder's consensus port is blocked")},
    [MOVE_NO_KEYSTONE] = {REASONS("moved because the holder cannot use Keystone")},
    [MOVE_DELAYED] = {REASONS("moved because the holder answers too slowly")},
    [MOVE_TOO_OLD] = {REASONS("moved because the holder runs too old a version")},
};

const char *move_cause_reason(enum move_cause cause, bool handed_over)
{
    return handed_over ? reasons[cause].handed_over : reasons[cause].otherwise;
}

bool move_cause_handed_over(const char *reason)
{
    for (unsigned cause = 0; cause < MOVE_CAUSE_COUNT; cause++) {
        if (strcmp(reason, reasons[cause].handed_over) == 0) {
            return true;
        }
    }
    return false;
}
