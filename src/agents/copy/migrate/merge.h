/* The three-way merge of an image that two sites may have changed (ADR 0020). Pure.
 *
 * A state is an image's metadata (metadata_of) with two more keys: `status` is "active" or
 * "deactivated", and `members` is {project: answer}, which is empty unless the image is shared.
 * Visibility, members and status together are its access. */
#ifndef AGENTS_COPY_MIGRATE_MERGE_H
#define AGENTS_COPY_MIGRATE_MERGE_H

#include "tessera/base/json.h"

/* The key of a state's members. No property can have this name. */
#define STATE_MEMBERS "os_glance_members"

enum merge_conflict {
    MERGE_CLEAN,
    MERGE_MEMBERS, /* both sides changed members, and all these changes apply */
    MERGE_ACCESS,  /* both changed the access: only those may read whom both allow */
    MERGE_NO_BASE, /* the access differs, and nothing says who changed it: the same */
    MERGE_REWOUND, /* a side has lost changes, so its differences grant nothing */
    MERGE_OWNER,   /* as MERGE_ACCESS, and everything else stays as it is here */
};

/* The evidence that a side has lost changes which the base has. */
struct rewind {
    bool ours;     /* it is about our side, and not theirs */
    bool restored; /* the site has lost changes since it showed the base */
    bool older;    /* its image was last changed before the base was */
};

struct merge {
    const json_t *base; /* what was last copied; NULL: there is no record */
    const json_t *ours, *theirs;
    bool ours_later; /* our side was changed later than theirs */
    struct rewind rewind;
};

/* Returns the state of @image, which has `members` or is a state itself. @projects translates the
 * ids of its owner and members, and may be NULL. New reference. */
json_t *merge_state(const json_t *image, const json_t *projects);
/* Returns the state that the image should have here. New reference. */
json_t *merge_states(const struct merge *m, enum merge_conflict *conflict_out);
/* Returns the state @have without the readers that @want lacks. It has no owner if @want has
 * another one. Nobody gains anything by it, and no other field differs. New reference. */
json_t *merge_closed(const json_t *have, const json_t *want);
/* Whether the state @to lets some project read that the state @from keeps out. */
bool merge_widens(const json_t *from, const json_t *to);
bool merge_is_shared(const json_t *image);
/* What to tell the operator; NULL for MERGE_CLEAN. */
const char *merge_conflict_text(enum merge_conflict conflict);

#endif
