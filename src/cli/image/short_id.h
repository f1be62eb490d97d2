/* Every command takes the end of an id, so ids yield their room on a narrow terminal. */
#ifndef CLI_IMAGE_SHORT_ID_H
#define CLI_IMAGE_SHORT_ID_H

#include "tessera/base/json.h"

/* How much of their ids a table of @images shows. @other_columns: its width without id and name. */
size_t short_id_length(const json_t *images, size_t other_columns);
/* The last @length characters of the image's id. */
const char *short_id_end(const json_t *image, size_t length);

#endif
