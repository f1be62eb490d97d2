/* Says what an archive has shown beside its disk, as properties of the image: see
 * unpack_properties and unpack_disks. Pure. */
#ifndef ARCHIVE_REPORT_H
#define ARCHIVE_REPORT_H

#include "archive/contents.h"

json_t *report_properties(const struct contents *c, const json_t *given);
char *report_disks(const struct contents *c, const struct ovf_disk *taken);

#endif
