/* Finds properties that make Nova refuse an image. Image services store any value, so the user
 * would hear of the mistake only when a server fails to start. */
#ifndef CLI_IMAGE_NOVA_VALUES_H
#define CLI_IMAGE_NOVA_VALUES_H

#include "tessera/base/json.h"

/* Prints a warning for each such member of @fields. */
void nova_values_warn(const json_t *fields);

#endif
