/* The addresses from which a download can continue. It decides which one is next, how long that one
 * may be silent, and when the download gives up. No I/O: the caller passes the time.
 *
 * A silent connection is given up after a few seconds, because continuing costs little. An address
 * that was silent gets more time at its next turn, so a slow server still gets through. A
 * long gap between two calls is not silence: the command was stopped, or its reader was slow. */
#ifndef TESSERA_CLIENT_SOURCES_H
#define TESSERA_CLIENT_SOURCES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SOURCES_MAX = 16, SOURCE_URL = 512 };
enum {
    SOURCES_QUIET_MS = 4000,    /* the silence after which an address is first given up */
    SOURCES_SILENT_MS = 120000, /* the download gives up if no data arrives for so long */
    SOURCES_REFUSED_MS = 15000, /* or if all addresses have failed for so long */
};

struct sources {
    struct source_address {
        char url[SOURCE_URL];
        unsigned silences; /* since data last arrived */
        bool failed;       /* its last attempt ended with an error, and brought no data */
    } all[SOURCES_MAX];
    size_t count, now;
    uint64_t clock_ms;       /* the caller's time at its last call */
    uint64_t waited_ms;      /* since new data last arrived, or the download began */
    uint64_t silent_ms;      /* since any data last arrived, or the present attempt began */
    uint64_t slowest_ms;     /* the longest silence that ended with data */
    bool had_data, has_data; /* in any attempt; in the present one */
};

void sources_init(struct sources *s, const char *first, uint64_t now_ms);
/* Skips a URL that is known already, or is less secure than the first. */
void sources_add(struct sources *s, const char *url);
/* Begins an attempt, and returns its address. */
const char *sources_begin(struct sources *s, uint64_t now_ms);
/* Data has arrived. @is_new is false for bytes that the caller had already. */
void sources_heard(struct sources *s, bool is_new, uint64_t now_ms);
/* Whether the present attempt has been silent for too long. Call it at least once a second. */
bool sources_silent(struct sources *s, uint64_t now_ms);
/* The attempt has ended early, by @silence or by an error. Chooses the next address. Returns the
 * pause before it, or -1 to give up. */
int sources_next(struct sources *s, bool silence, uint64_t now_ms);

#endif
