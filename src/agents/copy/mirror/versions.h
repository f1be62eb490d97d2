/* The versions of an image share an owner and a name, and only the current one is listed. The
 * source switches to a new one at once, but its data takes a while to get here. Until then the new
 * copy is hidden and the old one stays listed, so that the name always finds one whole image.
 *
 * Each function reads both clusters as they are now, so a run may end between any two requests. */
#ifndef AGENTS_COPY_MIRROR_VERSIONS_H
#define AGENTS_COPY_MIRROR_VERSIONS_H

#include "agents/copy/mirror/mirror.h"

/* Whether another copy is listed here under the owner and name of the source's listed @original. */
int versions_has_predecessor(struct worker *w, const json_t *original, bool *out, struct err *err);
/* Keeps the copy @local from changing which image its name finds: it sets os_hidden and the name
 * in the state @want that the copy is about to get, and says in @o what it has put off. */
int versions_hold(struct worker *w, const json_t *original, const json_t *local, json_t *want,
                  struct outcome *o, struct err *err);
/* Lists the whole copy of @original that was held hidden, and hides the versions that it replaces.
 */
int versions_switch(struct worker *w, const json_t *original, struct err *err);
/* Hides the copy @local, whose original is gone, if an active copy is listed in its place. */
int versions_hide_withdrawn(struct worker *w, const json_t *local, bool *hidden_out,
                            struct err *err);
/* The other @hidden or listed images here with the owner and name of @local, or the newest of them
 * if they are very many. A new reference. */
int versions_list_here(struct worker *w, const json_t *local, bool hidden, json_t **out,
                       struct err *err);
/* Whether the name of @original finds its copy @local, which may be NULL, and that has the data. */
bool versions_is_in_place(const json_t *local, const json_t *original);
int versions_hide(struct worker *w, const char *id, struct err *err);

#endif
