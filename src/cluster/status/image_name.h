/* The name of an image in a warning. */
#ifndef CLUSTER_STATUS_IMAGE_NAME_H
#define CLUSTER_STATUS_IMAGE_NAME_H

#include "tessera/meta.h"

enum { IMAGE_NAME_SHOWN = 64 };

/* Writes the start of the name as one line, because users choose it. Parentheses that do not pair
 * become brackets, so that old_text_parts finds the end of "ID (name)" in an event. */
void image_name_shown(const struct meta_text *record, char out[IMAGE_NAME_SHOWN]);

#endif
