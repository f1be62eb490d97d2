/* Closing access comes first, and nothing holds it up.
 *
 * A run may copy data for hours, and a limit or a quota here may refuse an image's other changes.
 * Neither must keep a reader whom the source has removed. So a run begins with a pass that does
 * nothing but take access away, and a thread repeats that pass until the run ends.
 *
 *     closing_pass(&c, &err);
 *     closing_start(&c);
 *     ... the rest of the run ...
 *     closing_stop(&c);
 *
 * A pass compares the lists of both sides, and calls `close` for each copy that may be more open
 * than its original. It reports no failure of an image: the rest of the run meets that again. */
#ifndef AGENTS_COPY_MIGRATE_CLOSING_H
#define AGENTS_COPY_MIGRATE_CLOSING_H

#include "agents/copy/migrate/migration.h"
#include "tessera/sys/loop.h"

enum { CLOSING_EVERY_MS = 30000 };

struct closing {
    struct migration *m;
    int64_t every_ms; /* the pause between two passes */
    /* Adds the ids of this source's copies to @ids, as keys. */
    int (*list_copies)(struct worker *w, json_t *ids, struct err *err);
    /* Reads the copy and then its original again, and closes what is too open. */
    int (*close)(struct worker *w, const char *id, struct err *err);
    bool follows_deletions; /* `close` is also called for copies that the source does not list */
    /* private */
    struct pool *pool;
    struct work work;
    atomic_bool ended;
};

/* Fails if one of the sides does not answer. */
int closing_pass(struct closing *c, struct err *err);
/* The pairs in `m` must not change until closing_stop. */
void closing_start(struct closing *c);
/* Does nothing if the thread does not run. */
void closing_stop(struct closing *c);

#endif
