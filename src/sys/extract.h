/* Extracts the one disk of a tar or zip archive while the archive streams by. Only this module uses
 * libarchive. Private to sys/; the calls behave like those of unpack.h. */
#ifndef SYS_EXTRACT_H
#define SYS_EXTRACT_H

#include "tessera/sys/unpack.h"

struct extract;

int extract_new(enum unpack_kind kind, struct extract **out);
void extract_free(struct extract *x);
/* @last: no input follows this. */
int extract_step(struct extract *x, const void **in, size_t *in_size, bool last, void *out,
                 size_t *out_size, struct err *err);
bool extract_ended(const struct extract *x);
struct inspect_hardware extract_hardware(const struct extract *x);

#endif
