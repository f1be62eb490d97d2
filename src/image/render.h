/* Records in the form of the Image API. */
#ifndef IMAGE_RENDER_H
#define IMAGE_RENDER_H

#include "tessera/image.h"

/* Member record -> API form; NULL when out of memory (or @member is NULL). */
json_t *render_member(const json_t *member);

/* Whether image_show adds only `stores` for @caller, and removes nothing. */
bool render_shows_record(const struct image_shown *shown, const struct caller *caller);

#endif
