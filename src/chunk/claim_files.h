/* Copies of a manifest's claims on the image disks, as claims/DIGEST.
 *
 * The index may be rolled back while the disks are not. These files then still name the images that
 * it has forgotten. They only ever add reasons to keep data, so a file that is lost does no harm
 * alone.
 *
 * When a surplus replica is dropped, its claims are kept as claims/DIGEST.DUE. They belong to the
 * one entry of the trash that is due at that second, and never to a later replica or entry with the
 * same digest. The parameter @due_s names such a file. The calls block. */
#ifndef CHUNK_CLAIM_FILES_H
#define CHUNK_CLAIM_FILES_H

#include "chunk/file_list.h"
#include "tessera/base/buf.h"
#include "tessera/chunk.h"

enum { CLAIMS_OF_REPLICA = -1 }; /* as @due_s: the file of a manifest that is not in the trash */

/* Appends what all working disks have to @out, as struct chunk_claim. */
int claim_files_read(struct chunks *c, const struct chunk_id *manifest, struct buf *out);
/* Replaces the file on all working disks, as far as they let it. @list has struct chunk_claim. */
void claim_files_write(struct chunks *c, const struct chunk_id *manifest, int64_t due_s,
                       const struct buf *list);
/* Gives the file of the disk @from to the disk @to, unless that has one. */
void claim_files_copy(struct chunk_store *from, struct chunk_store *to,
                      const struct chunk_id *manifest, int64_t due_s);
void claim_files_remove(struct chunks *c, const struct chunk_id *manifest, int64_t due_s);
/* Appends the entries of the trash for which @disk has claims to @out, as struct file_list_item
 * without a size. An entry may be gone. */
int claim_files_list_trashed(struct chunk_store *disk, struct buf *out);
/* Reads the claims of one of them into the empty @out. TSR_ECORRUPT: a line is damaged. */
int claim_files_read_trashed(struct chunk_store *disk, const struct file_list_item *entry,
                             struct buf *out);
/* Removes the folder of one disk, with all files. */
int claim_files_erase(struct chunk_store *disk);
/* Appends the claims in a file's @text to @out, and skips lines that are damaged. TSR_ENOMEM. */
int claim_files_parse(const char *text, struct buf *out);
/* Whether the disks keep a copy of such claims. */
bool claim_files_keep(enum chunk_claim_kind kind);

#endif
