/* Images that were stored as `raw` and are something else: what mends them. */
#ifndef CLI_IMAGE_WRONG_FORMAT_H
#define CLI_IMAGE_WRONG_FORMAT_H

#include "cli/cli.h"

/* What the data of @image (as the Image API shows it) is instead; NULL: it is what it should be. */
const char *wrong_format(const json_t *image);
/* By how many bytes the data of @image is shorter than its tables say; 0: it is not. */
int64_t wrong_format_missing_bytes(const json_t *image);
enum { MISSING_TEXT = 80 };
void wrong_format_missing_text(int64_t bytes, char out[MISSING_TEXT]);
#define MISSING_ADVICE "get the file again"
/* Whether data that is @is only needs another disk_format. */
bool wrong_format_is_known(const char *is);
/* What to do about data that is @is, of the image @id. */
void wrong_format_advice(const char *is, const char *id, char out[160]);

#endif
