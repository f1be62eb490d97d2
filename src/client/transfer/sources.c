#include "tessera/client/sources.h"

#include <string.h>

#include "tessera/base/str.h"

enum { PAUSE_MS = 500, GROWTH = 4, GAP_MAX_MS = 1200 };

static void advance(struct sources *s, uint64_t now_ms)
{
    uint64_t gap_ms = now_ms - s->clock_ms < GAP_MAX_MS ? now_ms - s->clock_ms : GAP_MAX_MS;
    s->clock_ms = now_ms;
    s->waited_ms += gap_ms;
    s->silent_ms += gap_ms;
}

void sources_init(struct sources *s, const char *first, uint64_t now_ms)
{
    *s = (struct sources){.count = 1, .clock_ms = now_ms};
    (void)str_copy(s->all[0].url, SOURCE_URL, first);
}

void sources_add(struct sources *s, const char *url)
{
    bool usable = str_starts(url, "https://") ||
                  (str_starts(url, "http://") && !str_starts(s->all[0].url, "https://"));
    for (size_t i = 0; i < s->count; i++) {
        usable = usable && strcmp(s->all[i].url, url) != 0;
    }
    if (usable && s->count < SOURCES_MAX && str_copy(s->all[s->count].url, SOURCE_URL, url)) {
        s->count++;
    }
}

const char *sources_begin(struct sources *s, uint64_t now_ms)
{
    advance(s, now_ms);
    s->silent_ms = 0;
    s->has_data = false;
    return s->all[s->now].url;
}

void sources_heard(struct sources *s, bool is_new, uint64_t now_ms)
{
    advance(s, now_ms);
    s->slowest_ms = s->silent_ms > s->slowest_ms ? s->silent_ms : s->slowest_ms;
    s->silent_ms = 0;
    if (!is_new) {
        return;
    }
    for (size_t i = 0; i < s->count; i++) {
        s->all[i].silences = 0;
        s->all[i].failed = false;
    }
    s->waited_ms = 0;
    s->had_data = s->has_data = true;
}

bool sources_silent(struct sources *s, uint64_t now_ms)
{
    uint64_t limit_ms = SOURCES_QUIET_MS;
    advance(s, now_ms);
    for (unsigned n = 0; n < s->all[s->now].silences && limit_ms < SOURCES_SILENT_MS; n++) {
        limit_ms *= GROWTH;
    }
    limit_ms = limit_ms > 2 * s->slowest_ms ? limit_ms : 2 * s->slowest_ms;
    /* A server without ranges may need long to repeat what the caller has, and is not silent. */
    return s->silent_ms >= limit_ms ||
           (s->waited_ms >= SOURCES_SILENT_MS && s->silent_ms >= SOURCES_QUIET_MS);
}

int sources_next(struct sources *s, bool silence, uint64_t now_ms)
{
    struct source_address *last = &s->all[s->now];
    bool all_failed = true;
    advance(s, now_ms);
    if (s->has_data && !silence) {
        return 0; /* the address may have moved to another host, so it comes first */
    }
    last->silences += silence ? 1 : 0;
    last->failed = !silence;
    for (size_t i = 0; i < s->count; i++) {
        all_failed = all_failed && s->all[i].failed;
    }
    /* A download that has not begun has nothing to lose, so it does not wait. */
    uint64_t refused_ms = s->had_data ? SOURCES_REFUSED_MS : 0;
    uint64_t limit_ms = all_failed ? refused_ms : SOURCES_SILENT_MS;
    if (s->waited_ms >= limit_ms) {
        return -1;
    }
    s->now = (s->now + 1) % s->count;
    return s->all[s->now].failed ? PAUSE_MS : 0;
}
