/* The leader judges a host by the time since its last report. If suspect_ms or down_ms is too short
 * for the interval of these reports, healthy hosts seem to be silent. Such a value is accepted, as
 * it always was, but whatever sets, checks or uses it gives this warning.
 * Thread: any; no state. */
#ifndef TESSERA_MODEL_SILENCE_H
#define TESSERA_MODEL_SILENCE_H

#include <stdbool.h>
#include <stdint.h>

enum { REPORT_EVERY_MS = 500, SILENCE_TEXT = 160 };

/* Whether @ms is too short for the setting @name. If so, @text says that. Other settings than those
 * two may have any value. */
bool silence_too_short(const char *name, int64_t ms, char text[SILENCE_TEXT]);

#endif
