/* Reads a file, a pipe or an exported folder, and unpacks the data if it is packed
 * (archive/unpack.h).
 */
#ifndef CLI_IMAGE_UNPACKED_H
#define CLI_IMAGE_UNPACKED_H

#include "cli/cli.h"
#include "tessera/archive/unpack.h"

struct digest;
struct ovf_folder;
struct unpacked;

/* Reads @folder, or @fd if that is NULL. @digest gets all that is read. @disk: see unpack_choose.
 * These two may be NULL, and all arguments stay the caller's. */
struct unpacked *unpacked_new(int fd, struct ovf_folder *folder, struct digest *digest,
                              const char *disk);
/* Before the first read: an exported VMDK is made fit for Nova and Cinder. The first read may then
 * take as long as reading all data, and shows its progress. @known: what an earlier
 * reading has found, or NULL. */
void unpacked_rewrite_vmdk(struct unpacked *u, const struct unpack_rewrite *known);
void unpacked_free(struct unpacked *u); /* NULL is fine */
/* Before the first read: reads up to the beginning of the disk. Returns 1 if the long search for a
 * VMDK's footer comes next, 0 if not, or an error. */
int unpacked_find_disk(struct unpacked *u, struct err *err);
/* Returns the number of bytes; 0 at the end, when all data was verified; or an error code, with the
 * cause in @err. */
long unpacked_read(struct unpacked *u, void *data, size_t size, struct err *err);
/* See unpack_properties. */
json_t *unpacked_properties(const struct unpacked *u, const json_t *given);
/* See unpack_is_archive. */
bool unpacked_is_archive(const struct unpacked *u);
/* See unpack_size. */
int64_t unpacked_size(const struct unpacked *u);
/* After the upload: corrects the @early result of unpacked_properties, with which the image was
 * created, by what the rest of the archive has shown. */
int unpacked_settle(struct cli *cli, const struct unpacked *u, const json_t *given, json_t *early,
                    const char *id);
/* This is known after the first read. */
bool unpacked_was_packed(const struct unpacked *u);
/* Whether a file of @size bytes has nothing to unpack, and nothing that unpacked_read refuses. */
bool unpacked_is_plain_file(int fd, int64_t size);

#endif
