/* Ends the shares of projects that are being deleted.
 *
 * The log cannot change the members of a deleted image. So an entry of the kind `ended_shares`,
 * with the image's id, names those that must not come back with it. Both functions append to the
 * array
 * @commands, and return 0 or an error of the store. Thread: the view's owner. */
#ifndef TESSERA_META_SHARES_H
#define TESSERA_META_SHARES_H

#include "tessera/meta.h"

/* Adds as many commands as one change can hold, and none once no share is left. The ids of the
 * @projects are the keys of that object. The change fails with TSR_ENOENT or TSR_EVERSION if
 * another one was first, and must then be planned again. */
int shares_plan_end(struct meta_view *v, const json_t *projects, json_t *commands);
/* Adds what must follow the undeletion of an image in the same change. */
int shares_plan_undeletion(struct meta_view *v, const char *image_id, json_t *commands);

#endif
