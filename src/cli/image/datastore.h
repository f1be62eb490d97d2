/* On a datastore of ESXi, and in Workstation, a VMDK is a small descriptor with one flat file or
 * several parts beside it. Tessera follows no name in a disk, so it cannot take the descriptor. */
#ifndef CLI_IMAGE_DATASTORE_H
#define CLI_IMAGE_DATASTORE_H

#include "cli/image/from_url.h"

/* If the source is such a descriptor or one of several parts, prints the command line that uploads
 * the whole disk. */
void datastore_advise(const struct upload_options *o);

#endif
