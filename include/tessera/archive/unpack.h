/* Unpacks a disk while it streams by. The data is compressed (gzip, xz, zstd, bzip2), or it is a
 * tar or zip archive with a disk, such as an OVA. The archive may be compressed, and so may the
 * disk in it. Each decompression uses at most some 128 MiB of memory, whatever the data asks for.
 * Thread: one owner at a time; calls only block for computing, and for the file of unpack_rewrite.
 */
#ifndef TESSERA_ARCHIVE_UNPACK_H
#define TESSERA_ARCHIVE_UNPACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/json.h"
#include "tessera/inspect.h"
#include "tessera/inspect/vmdk.h"

struct digest;
struct unpack;

enum unpack_kind {
    UNPACK_NONE,
    UNPACK_GZIP,
    UNPACK_XZ,
    UNPACK_ZSTD,
    UNPACK_BZIP2,
    UNPACK_TAR,
    UNPACK_ZIP
};
enum { UNPACK_HEAD = 512 }; /* the bytes that reveal the kind */
enum { UNPACK_DISK_NAME = 256 };

/* Properties of an image that came from an OVA (docs/vmware.md). */
#define UNPACK_NOTES "tessera_import_notes"
#define UNPACK_DISKS "tessera_disks"

/* Of data that begins with @head. */
enum unpack_kind unpack_detect(const void *head, size_t size);
const char *unpack_name(enum unpack_kind kind);

/* TSR_ENOMEM. */
int unpack_new(enum unpack_kind kind, struct unpack **out);
void unpack_free(struct unpack *u); /* NULL is fine */
/* Before the first step: the output must pass the check of archive/plain.h. */
void unpack_demand_plain(struct unpack *u);
/* Before the first step: an archive that announces a larger disk is refused with TSR_ETOOBIG. */
void unpack_limit(struct unpack *u, uint64_t size_max);
/* Before the first step: takes @disk from an archive that may have several. It is the name of a
 * file or a number, and "1" is the disk that boots. */
void unpack_choose(struct unpack *u, const char *disk);
/* Before the first step of a tar or zip: the descriptor's other disks are not hashed, because each
 * has an unpacker of its own that gets the same data. */
void unpack_leave_siblings(struct unpack *u);

/* Nova and Cinder refuse most exported VMDKs as they are, so a few bytes at their beginning are
 * rewritten (archive/rewrite.c). That needs the footer at their end, and therefore either a
 * temporary file or a second reading. At least one of the two must be allowed. */
struct unpack_rewrite {
    const char *scratch_dir; /* for the temporary file; NULL: none is made */
    uint64_t keep_free;      /* the bytes that it leaves free on its file system */
    bool can_repeat;         /* the caller heeds unpack_must_repeat */
    /* What a reading has found, for the next one. It begins as zeros. */
    bool searched;
    uint8_t header[VMDK_HEADER];
};
/* Before the first step, and after unpack_limit: rewrites a VMDK that comes out of an archive. The
 * archive's checksums are still compared with the original. @plan stays the caller's. TSR_ENOMEM.
 */
int unpack_rewrite_vmdk(struct unpack *u, struct unpack_rewrite *plan);
/* How many bytes were unpacked, but are withheld until the footer has been found. */
uint64_t unpack_withheld(const struct unpack *u);
/* After the last step: there was no output, and a new unpacker with the same plan must get all data
 * again. */
bool unpack_must_repeat(const struct unpack *u);

/* Refuses @disk, which may be empty, for data that is no archive, unless it means the only disk. */
int unpack_check_sole(const char *disk, struct err *err);
/* One step. *@in and *@in_size move past the bytes that were used, and *@out_size becomes the
 * number of bytes written to @out. @last: no input follows this. If nothing was used and nothing
 * written, and it has not paused, more input is needed; with @last, all data has then been unpacked
 * and verified. Until then, the output may be a part of the disk, or the wrong file.
 * TSR_EMEDIA, with a sentence in @err that says what is wrong with the data; TSR_ETOOBIG;
 * TSR_ENOMEM; errors of the temporary file. */
int unpack_step(struct unpack *u, const void **in, size_t *in_size, bool last, void *out,
                size_t *out_size, struct err *err);
/* The bytes that all layers have allocated now. Imports are scheduled by this. */
size_t unpack_memory(const struct unpack *u);
/* Whether the last step ended only to stay short, so that the next one has more to do. */
bool unpack_paused(const struct unpack *u);
/* Whether one of the layers that were found so far is a tar or a zip. @u may be NULL. */
bool unpack_is_archive(const struct unpack *u);
/* The size of all output, if a header that was read has announced it, or -1. */
int64_t unpack_size(const struct unpack *u);
/* A new object with the properties that follow from the descriptor of an OVA, as far as the archive
 * has been read. It has none of those that the image was @given, and fits the others to them. */
json_t *unpack_properties(const struct unpack *u, const json_t *given);
/* Appends @line to the UNPACK_NOTES among @properties. */
void unpack_add_note(json_t *properties, const char *line);
/* After a refusal: the value for UNPACK_DISKS, which the caller frees, or NULL. */
char *unpack_disks(const struct unpack *u);
/* After the last step of a tar or zip: adds the names of its files to @d, and the checksums that
 * were computed of them. Those cover everything but the other disks. */
void unpack_digest_files(const struct unpack *u, struct digest *d);

/* Where the descriptor of a VMDK has its data. */
enum unpack_extents {
    UNPACK_EXTENTS_NONE,  /* it is no descriptor of a whole disk whose files are all beside it */
    UNPACK_EXTENTS_FLAT,  /* the file @flat is the disk, in the format raw */
    UNPACK_EXTENTS_OTHER, /* qemu-img can make one file of it */
};
enum unpack_extents unpack_extents_of(const char *text, size_t size, const char *flat);

#endif
