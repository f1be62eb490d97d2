/* Inspects stored images again, reading their data from the hosts that have it. Administrators use
 * it for images that were stored before a rule existed, or in a container format that is not
 * inspected. Thread: the loop of the image_ctx. */
#ifndef TESSERA_IMAGE_EXAMINE_H
#define TESSERA_IMAGE_EXAMINE_H

#include "tessera/image.h"

/* The property of an image that was declared `raw` and is something else: what its data is. */
#define IMAGE_DATA_IS "tessera_data_is"
/* The property of an image that is shorter than its own tables say: by how many bytes at least. */
#define IMAGE_MISSING_BYTES "tessera_missing_bytes"
/* The property of an image that Nova, Cinder or QEMU will refuse: why (inspect_nova). */
#define IMAGE_UNBOOTABLE "tessera_unbootable"

struct image_examination;

/* @record has data. Unless stopped, @cb runs once: with 0 and {"image_id", "disk_format",
 * "container_format", "size", "virtual_size", "format" (what was found), "ok", "finding" (a
 * sentence or null), "nova" (see inspect_nova), and the members of inspect_verdict}, or with the
 * reason why the data could not be read. Only the parts that matter are read. TSR_ENOMEM,
 * TSR_ECORRUPT: @cb never runs. */
int image_examine(struct image_ctx *ctx, const json_t *record, image_cb cb, void *arg,
                  struct image_examination **out);
/* The client left. */
void image_examine_stop(struct image_examination *e);

#endif
