/* Reads and changes the state (merge.h) of an image, and keeps its merge base. */
#ifndef AGENTS_COPY_MIGRATE_STATE_H
#define AGENTS_COPY_MIGRATE_STATE_H

#include "agents/copy/migrate/merge.h"
#include "agents/copy/migrate/migration.h"

/* In a merge base: the generation of the cluster that showed it. Without it, the first one. */
#define STATE_GENERATION "os_glance_generation"

/* Returns {project: answer} of a shared image. */
int state_read_members(struct site_link *link, const char *id, json_t **out, struct err *err);
/* The same with another @field of the members. Returns as site_call. */
int state_read_member_field(struct site_link *link, const char *id, const char *field,
                            const char *otherwise, json_t **out, struct err *err);
/* Returns the state of @image, as @link has shown it, with the ids of that site. */
int state_read(struct site_link *link, const json_t *image, json_t **out, struct err *err);
/* Sends only the differences, so that it undoes no change that a user makes meanwhile. It takes
 * access away first, in requests of their own, so that no limit on other fields prevents it. */
int state_change(struct site_link *to, const char *id, const json_t *have, const json_t *want,
                 struct err *err);
int state_set_active(struct site_link *to, const char *id, bool active, struct err *err);

/* Returns the members of the image here whose state is @have, even if it hides them because it is
 * not shared. A record's `remove_members` removes such members. */
int state_read_all_members(struct site_link *link, const char *id, const json_t *have, json_t **out,
                           struct err *err);
/* *out is the record {source, image, promoted, at}, or NULL. */
int state_read_base(struct site_link *link, const char *id, json_t **out, struct err *err);
int state_store_base(struct site_link *link, const char *id, const json_t *record, struct err *err);

/* Whether the cluster with @history, as in struct migration, has lost changes of @generation. */
bool state_restored_since(const json_t *history, const char *generation);
/* Compares @base with the site that it was copied from, and with the @image there. The site that
 * stores a base needs no such check, because a restore rewinds both together. */
struct rewind state_rewind(const json_t *base, const json_t *history, const json_t *image);
/* Members change no time of their image. But a member of @state that @base lacks, although it is
 * older than the copy at @copied_us, was removed, and has come back with a database or a virtual
 * machine. Sets *out if there is one. Both states have the ids of @link. */
int state_find_returned_member(struct site_link *link, const char *id, const json_t *base,
                               const json_t *state, int64_t copied_us, bool *out, struct err *err);
/* As merge_state, but keeps what state_rewind needs. */
json_t *state_translate_base(const json_t *base, const json_t *projects);

/* Adds to a new merge @base what the state itself does not say: how the @projects were paired, and
 * which data the run has copied to the image @local, which may be NULL. */
void state_complete_base(json_t *base, const json_t *projects, const json_t *local);
/* Returns what has changed in the image @local since @base was copied, or NULL in *what_out. */
int state_find_change(struct worker *w, const json_t *local, const json_t *base,
                      const char **what_out, struct err *err);

/* The merge of one image. */
struct state_merge {
    json_t *copied;               /* the next merge base: the source's state, with its ids */
    json_t *have, *theirs, *want; /* with the ids here */
    json_t *unclosed; /* `have` as it was before state_merge_close; the same object without that */
    bool ours_later;  /* `unclosed` was changed later than the source's image */
    json_t *remove_members; /* [id]: members that the image hides, and that must go */
    enum merge_conflict conflict;
};
/* Returns the part of @source's @state that a run copies. @local may be NULL. */
json_t *state_to_copy(const json_t *state, const json_t *source, const json_t *local);
/* Reads the members on both sides, and merges. @base has the source's ids, and may be NULL.
 * Changes nothing. Call state_merge_free in either case. */
int state_merge_plan(struct worker *w, const json_t *source, const json_t *local,
                     const json_t *base, struct rewind rewind, struct state_merge *out,
                     struct err *err);
/* Changes the image, and then stores the new merge base if it differs from @base. TSR_ECONFLICT:
 * the owners conflict. */
int state_merge_apply(struct worker *w, const char *id, const struct state_merge *merge,
                      const json_t *base, struct err *err);
/* Applies only the part of @merge that takes access away. The base in @record then notes the state
 * before, so that the merge which follows does not take this for a change by a user. */
int state_merge_close(struct worker *w, const json_t *local, const struct state_merge *merge,
                      json_t *record, struct err *err);
void state_merge_free(struct state_merge *merge);
#define state_merge_auto_t struct state_merge __attribute__((cleanup(state_merge_free)))

#endif
