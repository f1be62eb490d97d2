/* Makes an image of each disk of an OVA, and says what its descriptor has led to. The first image
 * lists the other disks (archive/unpack.h), whether this command or a host has unpacked it. */
#ifndef CLI_IMAGE_APPLIANCE_H
#define CLI_IMAGE_APPLIANCE_H

#include "cli/image/from_url.h"

/* Makes one active image, or none. */
typedef int appliance_step(struct cli *cli, const struct upload_options *o, json_t *fields,
                           char id_out[CLI_IMAGE_ID]);

/* Appends the records of the new images to @images, first the one that boots. If one disk fails,
 * the images that this run has made of the others are deleted, unless the next run can continue. */
int appliance_upload(struct cli *cli, const struct upload_options *o, json_t *fields,
                     appliance_step *upload, json_t *images);

#endif
