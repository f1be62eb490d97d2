#include "tessera/model/silence.h"

#include <stdio.h>
#include <string.h>

bool silence_too_short(const char *name, int64_t ms, char text[SILENCE_TEXT])
{
    bool down = strcmp(name, "down_ms") == 0;
    /* A report takes time too, so the interval itself is not enough. */
    if ((!down && strcmp(name, "suspect_ms") != 0) || ms > REPORT_EVERY_MS) {
        return false;
    }
    (void)snprintf(text, SILENCE_TEXT,
                   "%s is %lld ms, but hosts report only every %d ms, so healthy hosts %s", name,
                   (long long)ms, REPORT_EVERY_MS,
                   down ? "are recorded as down" : "count as suspect, and get no new work");
    return true;
}
