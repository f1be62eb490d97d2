#include "tessera/client/observer.h"

#include <stdarg.h>
#include <stdio.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

static struct observer current;

void observer_set(struct observer observer)
{
    current = observer;
}

void observer_tell(enum notice kind, const char *format, ...)
{
    if (current.notice == NULL) {
        return;
    }
    char_auto_t *text = NULL;
    va_list args;
    va_start(args, format);
    int size = vasprintf(&text, format, args);
    va_end(args);
    current.notice(current.arg, kind, tsr_need(size >= 0 ? text : NULL));
}

bool observer_follows_transfers(void)
{
    return current.transfer_moves != NULL;
}

void observer_transfer_moves(const struct reading *reading)
{
    if (current.transfer_moves != NULL) {
        current.transfer_moves(current.arg, reading);
    }
}

void observer_transfer_waits(uint64_t seconds)
{
    if (current.transfer_waits != NULL) {
        current.transfer_waits(current.arg, seconds);
    }
}

void observer_transfer_clear(void)
{
    if (current.transfer_clear != NULL) {
        current.transfer_clear(current.arg);
    }
}

void observer_work_left(struct progress *p, int64_t images, int64_t bytes)
{
    if (current.work_left != NULL) {
        current.work_left(current.arg, p, images, bytes);
    }
}

void observer_work_end(const struct progress *p)
{
    if (current.work_end != NULL) {
        current.work_end(current.arg, p);
    }
}
