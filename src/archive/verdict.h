/* Decides whether what was passed on is the archive's one whole disk, and whether every descriptor
 * and checksum holds. A refusal is TSR_EMEDIA with a sentence. */
#ifndef ARCHIVE_VERDICT_H
#define ARCHIVE_VERDICT_H

#include "archive/contents.h"

/* What speaks against the files so far, unless a descriptor follows. */
int verdict_so_far(const struct contents *c, struct err *err);
/* Whether a manifest lists all files, and all its files are there. */
bool verdict_all_listed(const struct contents *c);
/* Call it once, after the last file and the last unpacked byte. */
int verdict_final(struct contents *c, struct err *err);

#endif
