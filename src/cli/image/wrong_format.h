/* Images that no guest can boot, such as those that were stored as `raw` and are something else:
 * what mends them. */
#ifndef CLI_IMAGE_WRONG_FORMAT_H
#define CLI_IMAGE_WRONG_FORMAT_H

#include "cli/cli.h"
#include "tessera/inspect/other.h"

/* What the data of @image (as the Image API shows it) is instead of a raw disk. */
struct data_type wrong_format(const json_t *image);
/* By how many bytes the data of @image is shorter than its tables say; 0: it is not. */
int64_t wrong_format_missing_bytes(const json_t *image);
enum { MISSING_TEXT = 80 };
void wrong_format_missing_text(int64_t bytes, char out[MISSING_TEXT]);
#define MISSING_ADVICE "get the file again"

/* The formats that the service accepts. It is asked when they are first needed. Set only `cli`. */
struct format_offer {
    struct cli *cli;
    bool asked;
    char names[256]; /* each between commas; "": they are not known */
};
/* What to do about data that is @is, of the image @id. @offer may be NULL if the data is no disk.
 */
void wrong_format_advice(struct data_type is, const char *id, struct format_offer *offer,
                         char out[160]);

/* Prints the refusal of the file or download @what, which @is no disk. */
void wrong_format_print_no_disk(const char *what, struct data_type is);

/* Why Nova, Cinder or QEMU will refuse @image, as the host has noted it; or NULL. */
const char *wrong_format_obstacle(const json_t *image);
/* Prints such an @obstacle of the file or image @what: as an error if @fatal, else as a warning. */
void wrong_format_print_obstacle(const char *what, const char *obstacle, bool fatal);
/* Hosts note an obstacle when the data arrives. After the format of the image @id has changed, this
 * notes the one that the new format brings, and warns of it. @obstacle may be NULL. */
void wrong_format_note_obstacle(struct cli *cli, const char *id, const char *obstacle);

#endif
