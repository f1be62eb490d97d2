/* Reads a file or a pipe, and unpacks the data if it is packed (sys/unpack.h). */
#ifndef CLI_IMAGE_UNPACKED_H
#define CLI_IMAGE_UNPACKED_H

#include "cli/cli.h"
#include "tessera/sys/unpack.h"

struct digest;
struct unpacked;

/* @fd and @digest stay the caller's. @digest gets all that is read, and may be NULL. */
struct unpacked *unpacked_new(int fd, struct digest *digest);
void unpacked_free(struct unpacked *u); /* NULL is fine */
/* Returns the number of bytes; 0 at the end, when all data was verified; or an error code, with the
 * cause in @err. */
long unpacked_read(struct unpacked *u, void *data, size_t size, struct err *err);
struct inspect_hardware unpacked_hardware(const struct unpacked *u);
/* See unpack_size. */
int64_t unpacked_size(const struct unpacked *u);
/* After the upload: sets what a descriptor behind the disk has said, unless the image was @created
 * with these properties. If that fails, the image is deleted. */
int unpacked_add_hardware(struct cli *cli, const struct unpacked *u, const json_t *created,
                          const char *id);
/* This is known after the first read. */
bool unpacked_was_packed(const struct unpacked *u);
/* Whether a file of @size bytes has nothing to unpack, and nothing that unpacked_read refuses. */
bool unpacked_is_plain_file(int fd, int64_t size);

#endif
