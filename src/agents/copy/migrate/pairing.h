/* Decides which project here is the partner of each project of one source (ADR 0020). Pure.
 * docs/internals/metadata.md describes the fields of a pair. A project without a partner has an
 * entry too, whose `stand_in` is the id that its images and shares carry here. */
#ifndef AGENTS_COPY_MIGRATE_PAIRING_H
#define AGENTS_COPY_MIGRATE_PAIRING_H

#include "tessera/base/json.h"

struct pairing {
    json_t *pairs;         /* {their id: pair} */
    json_t *theirs, *ours; /* the projects: {id: {name, domain}}, with the domain's name */
    json_t *reverse;       /* the source's pairs with this cluster, by our ids; may be NULL */
    /* The source's pairs with other clusters whose images it has promoted. This cluster may replace
     * one of those. An array, or NULL. */
    json_t *inherited;
    /* Who owns the copies from before there were pairs: {their id: {our id: whether such a copy is
     * unchanged on both sides}}. May be NULL. */
    json_t *owners;
    /* The members of those copies: [{theirs, ours, follows}]. The first two are {id: when it became
     * a member, or ""}, and the last says that only a mirror can have changed ours. May be NULL. */
    json_t *shares;
    json_t *notes; /* gets a sentence for each pair that the operator should check */
};

/* Ends the pairs that the source's own have overruled, so that pairing_update can follow those.
 * Returns whether there were any. */
bool pairing_end_overruled(const struct pairing *p);
/* Adds and updates the entries of `pairs`. It never gives a project another partner. */
void pairing_update(const struct pairing *p);
/* Returns the entry of the project @theirs, which it adds without a partner if necessary. */
json_t *pairing_entry(const struct pairing *p, const char *theirs);
/* Gives @pair the partner @project, or none for NULL. */
void pairing_set(json_t *pair, const char *project, const char *reason, const json_t *ours);
/* The id that the images and shares of @pair have here. */
const char *pairing_local_id(const json_t *pair);
/* Returns {id at the source: id here}. Other ids stay, and are those of no project here.
 * @returning: the source has promoted copies of this cluster's images. New reference. */
json_t *pairing_translation(const struct pairing *p, bool returning);
/* Adds {stand-in: partner} to @out for the stand-in that @pair may have had before. */
void pairing_add_former(const json_t *pair, const json_t *ours, json_t *out);

#endif
