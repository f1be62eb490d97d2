/* Extracts the one disk of a tar or zip archive while the archive streams by. Only this module uses
 * libarchive. Private to archive/; the calls behave like those of unpack.h. */
#ifndef ARCHIVE_EXTRACT_H
#define ARCHIVE_EXTRACT_H

#include "tessera/archive/unpack.h"
#include "tessera/sys/file_view.h"

struct extract;

int extract_new(enum unpack_kind kind, struct extract **out);
void extract_free(struct extract *x);
void extract_limit(struct extract *x, uint64_t size_max);
void extract_choose(struct extract *x, const char *disk);
void extract_leave_siblings(struct extract *x);
/* @last: no input follows this. */
int extract_step(struct extract *x, const void **in, size_t *in_size, bool last, void *out,
                 size_t *out_size, struct err *err);
bool extract_paused(const struct extract *x);
bool extract_ended(const struct extract *x);
/* Takes the output again after its decompression, or as it is if it needs none. */
void extract_unpacked(struct extract *x, const void *data, size_t size);
/* Call it once, after the end and the last extract_unpacked. Only if it returns 0 was the output
 * the archive's one whole disk. */
int extract_verdict(struct extract *x, struct err *err);
size_t extract_memory(const struct extract *x);
int64_t extract_size(const struct extract *x);
json_t *extract_properties(const struct extract *x, const json_t *given);
char *extract_disks(const struct extract *x);
void extract_digest_files(const struct extract *x, struct digest *d);

/* Reads only the headers of the tar in @fd, up to its end or its first damage, and calls @each for
 * the files that have data. @file is NULL if that does not lie in one range. */
void extract_list_tar(int fd,
                      void (*each)(void *arg, const char *path, const struct file_range *file),
                      void *arg);

#endif
