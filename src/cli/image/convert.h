/* `image upload --convert`: converts a disk with qemu-img on the user's machine. */
#ifndef CLI_IMAGE_CONVERT_H
#define CLI_IMAGE_CONVERT_H

#include "cli/image/source.h"

/* What an upload will store, with or without a conversion, as far as that is known beforehand. */
struct convert_result {
    const char *format;
    int64_t least_size;
};
struct convert_result convert_foresee(const struct upload_options *o, const struct file_view *file,
                                      int64_t size);
/* The same for a stream that seems to have the @format. @size may be -1. */
struct convert_result convert_foresee_stream(const struct upload_options *o, const char *format,
                                             int64_t size);

/* The calls below return an exit code, and print why they failed. */

/* Whether this machine has qemu-img. */
int convert_check_program(void);
/* Makes @s a temporary file, unless it is a file of its own already. @fields: the image's
 * properties that the user gave. */
int convert_prepare(struct source *s, const json_t *fields);
/* Then makes it a temporary file in the format @target. An ISO image stays as it is, and so does a
 * disk that is in that format already, unless Nova would refuse it. *@format is what the user has
 * declared, or NULL, and becomes the format of the result. */
int convert_source(const struct cli *cli, struct source *s, const char *target,
                   const char **format);

#endif
