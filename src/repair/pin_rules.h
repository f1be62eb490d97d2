/* Compares pins with the store. Private to replica/. */
#ifndef REPAIR_PIN_RULES_H
#define REPAIR_PIN_RULES_H

#include "tessera/repair.h"

/* Whether the pin's image exists and has that data. *image_out is then a new reference, or NULL if
 * the store cannot tell. */
bool pin_stands(struct meta_view *view, const struct chunk_pin *pin, json_t **image_out);
/* Whether an image of that size may be fetched for a pin. */
bool pin_has_room(struct replica_ctx *ctx, int64_t bytes);

#endif
