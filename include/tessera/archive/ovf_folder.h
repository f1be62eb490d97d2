/* Reads a machine that was exported to a folder as if it were an OVA: a tar with the descriptor,
 * its manifest, lists of checksums, and the other files. So unpack.h judges both alike. If the path
 * is a descriptor, the other files are only those that it or its manifest names.
 * Lifetime: open, read, close. All calls block. */
#ifndef TESSERA_ARCHIVE_OVF_FOLDER_H
#define TESSERA_ARCHIVE_OVF_FOLDER_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/err.h"

struct ovf_folder;

bool ovf_folder_is_descriptor(const char *path);
/* @path: a descriptor, or a folder that has exactly one. TSR_EMEDIA if it has not; errors of files.
 */
int ovf_folder_open(const char *path, struct ovf_folder **out, struct err *err);
/* The descriptor's name, without the folder. */
const char *ovf_folder_descriptor(const struct ovf_folder *f);
/* The name of a file of the tar, or NULL behind the last. */
const char *ovf_folder_file(const struct ovf_folder *f, size_t index);
/* Returns that file, which the caller closes, or an error. */
int ovf_folder_open_file(const struct ovf_folder *f, const char *name, struct err *err);
/* Returns the number of bytes, 0 at the end, or an error. A file that changes meanwhile is one. */
long ovf_folder_read(struct ovf_folder *f, void *data, size_t size, struct err *err);
/* After the end: the next read begins the same tar again. */
void ovf_folder_rewind(struct ovf_folder *f);
void ovf_folder_close(struct ovf_folder *f); /* NULL is fine */

#endif
