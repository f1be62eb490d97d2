/* What --salvage says about the bytes that it could not read. */
#ifndef CLI_IMAGE_SALVAGE_REPORT_H
#define CLI_IMAGE_SALVAGE_REPORT_H

#include "tessera/client/extract.h"

/* Lists the lost ranges on standard error, because the image may go to standard output. Returns the
 * exit code. */
int salvage_report_print(const struct extract *x);
/* Adds `lost` and `lost_bytes` to a command's @result. */
void salvage_report_add(const struct extract *x, json_t *result);

#endif
