/* Rewrites the VMDK that comes out of an archive, so that Nova and Cinder accept it. It stands
 * behind the last layer of archive/unpack.c, whose checks have thus seen the original bytes.
 * Private to sys/. Lifetime: new; take for all data, and give whenever it has output; end; give;
 * free. */
#ifndef ARCHIVE_REWRITE_H
#define ARCHIVE_REWRITE_H

#include "tessera/archive/unpack.h"

struct rewrite;

/* NULL: out of memory. */
struct rewrite *rewrite_new(struct unpack_rewrite *plan, uint64_t size_max);
void rewrite_free(struct rewrite *r); /* NULL is fine */

/* How many of @room bytes the next rewrite_take may bring. */
size_t rewrite_room(const struct rewrite *r, size_t room);
/* Takes the next bytes of the unpacked data, and changes them in place. *@size becomes 0 if they
 * are withheld. Data that is not @from_archive stays as it is. */
int rewrite_take(struct rewrite *r, uint8_t *data, size_t *size, bool from_archive,
                 struct err *err);
/* All data was taken, and the archive was found good. */
int rewrite_end(struct rewrite *r, struct err *err);
/* Whether bytes that were withheld must be fetched with rewrite_give before anything else. */
bool rewrite_has_output(const struct rewrite *r);
int rewrite_give(struct rewrite *r, uint8_t *out, size_t *size, struct err *err);

/* See unpack_withheld and unpack_must_repeat. */
uint64_t rewrite_withheld(const struct rewrite *r);
bool rewrite_must_repeat(const struct rewrite *r);
/* Adds a note for each change so far. */
void rewrite_describe(const struct rewrite *r, json_t *properties);

#endif
