/* Keeps the newest bytes of a tar or zip, for what libarchive does not tell: whether the archive
 * ends where its data does, and the bytes of a name. Pure. */
#ifndef ARCHIVE_TRAILER_H
#define ARCHIVE_TRAILER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TRAILER_KEPT = 1 << 18 }; /* the longest header of a zip, and what is read ahead */

/* It begins as zeros. */
struct trailer {
    uint64_t size, zeros_from;
    uint8_t ring[TRAILER_KEPT];
};

enum trailer_state { TRAILER_GOOD, TRAILER_MISSING, TRAILER_FOLLOWED, TRAILER_OTHER_FILES };

/* Takes every byte of the archive. */
void trailer_write(struct trailer *t, const uint8_t *data, size_t size);
/* @files_end: the offset behind the last member. */
enum trailer_state trailer_of_tar(const struct trailer *t, uint64_t files_end);
/* @entries: how many were read. The directory of the zip must have as many. */
enum trailer_state trailer_of_zip(const struct trailer *t, uint64_t entries);
/* The name in the header of a zip that ends at @end, which the caller frees. NULL: there is no such
 * header, or no memory. */
char *trailer_zip_name(const struct trailer *t, uint64_t end);
/* Whether the header of a tar that ends at @end continues a file of another volume. */
bool trailer_tar_continues(const struct trailer *t, uint64_t end);

#endif
