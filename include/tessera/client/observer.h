/* How transfers and engines tell what they are doing. They return their results, but work that
 * takes hours also has something to say on the way. They give that to the program's observer, which
 * decides whether and where it is shown. So they know nothing of terminals, --quiet or --json.
 *
 * A process has one user, and so one observer, as the daemon has one log. Without an observer,
 * nothing is shown. Thread: any, except observer_set. */
#ifndef TESSERA_CLIENT_OBSERVER_H
#define TESSERA_CLIENT_OBSERVER_H

#include <stdbool.h>
#include <stdint.h>

enum notice {
    NOTICE_PROBLEM, /* the cause of a failure, its remedy, or a warning; the user must see it */
    NOTICE_REMARK,  /* explains something that may surprise, but needs no action */
    NOTICE_PAUSE,   /* explains a wait, and matters only to a user who is watching */
    NOTICE_DONE,    /* a step of the work that was asked for has ended */
};

/* One measurement of a meter (meter.h). */
struct reading {
    const char *what;    /* "sent", or NULL */
    int64_t done, total; /* in bytes; @total 0: it is not known */
    double rate;         /* bytes a second */
};

/* What the observer remembers about one piece of work on many images. It begins as zeros. */
struct progress {
    uint64_t began_ms, shown_ms;
    int64_t began_images, began_bytes;
};

/* Each function may be NULL. */
struct observer {
    void (*notice)(void *arg, enum notice kind, const char *text);
    /* The state of the current transfer. Each call replaces what the last one has said. */
    void (*transfer_moves)(void *arg, const struct reading *reading);
    void (*transfer_waits)(void *arg, uint64_t seconds);
    void (*transfer_clear)(void *arg);
    void (*work_left)(void *arg, struct progress *p, int64_t images, int64_t bytes);
    void (*work_end)(void *arg, const struct progress *p);
    void *arg;
};

/* Call it while no other thread runs. */
void observer_set(struct observer observer);

/* The text has neither the program's name nor a final line break. */
void observer_tell(enum notice kind, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Tells a NOTICE_PROBLEM. */
#define observer_problem(...) observer_tell(NOTICE_PROBLEM, __VA_ARGS__)

bool observer_follows_transfers(void);
void observer_transfer_moves(const struct reading *reading);
void observer_transfer_waits(uint64_t seconds);
void observer_transfer_clear(void);
void observer_work_left(struct progress *p, int64_t images, int64_t bytes);
void observer_work_end(const struct progress *p);

#endif
