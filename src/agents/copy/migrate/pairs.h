/* Reads and stores the pairs of projects, and brings them up to date for a run. */
#ifndef AGENTS_COPY_MIGRATE_PAIRS_H
#define AGENTS_COPY_MIGRATE_PAIRS_H

#include "agents/copy/migrate/migration.h"

/* What a run knows about its source. */
struct pairs_source {
    const char *cluster; /* its id; NULL for a Glance, which is recognized by its projects */
    json_t *reverse;     /* as in struct pairing */
    json_t *inherited;   /* the same */
    bool returning;      /* as for pairing_translation */
    /* The images that either has mirrored from the other: {id: whether ours follows the source}. */
    json_t *mirrored;
};

/* Appends the pairs of all sources to @all. @query ends with the parameter for the marker. */
int pairs_read_at(struct site_link *link, const char *query, json_t *all, struct err *err);
/* The same for this cluster's pairs. */
int pairs_read(struct site_link *link, json_t *all, struct err *err);
/* Returns copies of those of @all that belong to @source, by the ids there. New reference. */
json_t *pairs_of_source(const json_t *all, const char *source);
/* TSR_ECONFLICT: one of the array @pairs was changed since it was read, or its project is taken. */
int pairs_store(struct site_link *link, const json_t *pairs, struct err *err);

/* Pairs new projects, and sets the fields of @m that translate ids. It stores the pairs before any
 * image depends on them, unless the run only looks. */
int pairs_prepare(struct migration *m, const struct pairs_source *source, struct err *err);
/* An operator may correct a pair while a run goes on. This brings the ids in @w up to date.
 * Call it before an image gets an owner or members. */
int pairs_refresh(struct worker *w, struct err *err);
/* After the survey, notes the owners that the source's identity service has not listed. */
int pairs_add_owners(struct migration *m, struct err *err);

#endif
