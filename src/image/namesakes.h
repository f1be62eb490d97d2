/* The listed images that a new version would take the name from, and who must still find it. */
#ifndef IMAGE_NAMESAKES_H
#define IMAGE_NAMESAKES_H

#include "tessera/image.h"

/* @version has the name, visibility and owner of the new version, and its id if it exists.
 *
 * *images_out: the records of its owner's other listed images with that name. *members_out: by
 * project, the member records that it must take over from them. Both are new references.
 * TSR_EFORBIDDEN: the caller may not change one of them. TSR_ECONFLICT: other projects would lose
 * the name, or it would keep two matches for all of them. */
int namesakes_find(struct meta_view *view, const struct caller *caller, const json_t *version,
                   json_t **images_out, json_t **members_out, struct err *err);
/* The records of the owner's other images with the name of @version: the @hidden or the listed
 * ones. A new reference. */
int namesakes_list(struct meta_view *view, const json_t *version, bool hidden, json_t **images_out);
/* Whether the answer in the member record @candidate should replace that in @present, which may be
 * NULL. A project's latest answer counts. */
bool namesakes_answer_counts(const json_t *candidate, const json_t *present);

#endif
