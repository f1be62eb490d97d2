/* Compares pins with the store. Private to repair/. */
#ifndef REPAIR_PIN_RULES_H
#define REPAIR_PIN_RULES_H

#include "tessera/repair.h"
#include "tessera/repair/image_data.h"

enum pin_state {
    PIN_VOID,    /* the image is gone, or has other data now */
    PIN_STANDS,  /* the image exists, and has the pinned data */
    PIN_UNKNOWN, /* the store cannot tell, so the pin and its data stay */
};
/* After PIN_STANDS, @image is the pinned one. */
enum pin_state pin_check(struct meta_view *view, const struct chunk_pin *pin,
                         struct image_data *image);
/* Whether a copy that takes so much @room may be fetched for a pin. */
bool pin_has_room(struct replica_ctx *ctx, struct stored_bytes room);
/* What a new copy of @image takes on this host's disks at most. */
struct stored_bytes pin_room(const struct replica_ctx *ctx, const struct image_data *image);

#endif
