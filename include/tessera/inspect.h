/* What an image file contains: its format, its virtual size, and whether it is safe. The code is
 * pure. It trusts no length in the data.
 *
 * Call inspect_new, inspect_write for each piece, inspect_finish, and inspect_free. The bytes come
 * in order, in pieces of any size, and a few windows of them are kept (3 MiB at most). A reader
 * that can seek asks inspect_wants which bytes matter next, and skips the others with inspect_skip.
 * Thread: one owner. */
#ifndef TESSERA_INSPECT_H
#define TESSERA_INSPECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/inspect/other.h"

struct inspect;

/* @disk_format and @container_format are as declared. With "" or NULL for @disk_format the data may
 * be in any format, and each format has its own virtual size. Only `bare` containers are inspected.
 * NULL: out of memory. */
struct inspect *inspect_new(const char *disk_format, const char *container_format);
void inspect_free(struct inspect *i);
/* The declared format is only a guess. The data is treated as if it had been declared in its own
 * format, which inspect_disk_format names after inspect_finish. The guess still holds for data
 * that is no disk, such as a web page. */
void inspect_guessed(struct inspect *i);
/* Refuses data that is declared `raw` but that QEMU would open as another format. Partition tables,
 * ISO images and LUKS volumes stay allowed, because raw disks contain them. */
void inspect_raw_strict(struct inspect *i);
/* Whether inspect_raw_strict refuses data of this format (a name as inspect_found_name returns
 * it). */
bool inspect_raw_refuses(const char *format);
/* Refuses the gravest part of what inspect_nova reports: a broken partition table, a qcow2 with
 * extended L2 entries, and an image without data. */
void inspect_nova_strict(struct inspect *i);
/* Refuses a disk that certainly lacks its end. Otherwise only inspect_verdict reports that. */
void inspect_refuse_cut_off(struct inspect *i);
/* For the copy of an image that another service has accepted: plain data is not refused for having
 * been declared as another format, and inspect_nova reports that. */
void inspect_keep_odd(struct inspect *i);
/* For a container that may or may not be a plain disk: only data that has the signature of its
 * declared format is judged. All other data is accepted without a verdict. */
void inspect_only_if_declared(struct inspect *i);
/* The image may have no data at all. */
void inspect_may_be_empty(struct inspect *i);

/* TSR_EMEDIA as soon as the result is certain: "Image disk_format X does not match stream data Y",
 * or "Image failed safety checks: why". TSR_ENOMEM. */
int inspect_write(struct inspect *i, const void *data, size_t size, struct err *err);
/* At the end, after @size bytes: results as above. *virtual_size_out is -1 if the image has
 * none. */
int inspect_finish(struct inspect *i, uint64_t size, int64_t *virtual_size_out, struct err *err);

/* Whether data in the declared format begins with a signature. If so, the rest of such data without
 * its beginning is refused. Raw disks and partitions may begin with anything. */
bool inspect_knows_rest(const struct inspect *i);

/* In data of @size bytes: the offset of the next bytes that matter, or @size if there are none. It
 * is never before what was written or skipped. */
uint64_t inspect_wants(const struct inspect *i, uint64_t size);
/* Skips the bytes up to @to, which is at most what inspect_wants returned. */
void inspect_skip(struct inspect *i, uint64_t to);

/* The format that was found so far: "raw", "qcow2", "vmdk", "vhd", "vhdx", "vdi", "iso", "gpt" (a
 * partition table of either kind), "luks", "qed", "ploop". */
const char *inspect_found_name(const struct inspect *i);
/* The disk_format to declare for that: "raw" unless the Image API has a name for it. */
const char *inspect_disk_format(const struct inspect *i);
/* What the data is if it is in none of these formats, such as a gzip file or a web page. */
struct data_type inspect_found_other(const struct inspect *i);
/* Whether the data is the delta of a VMware snapshot, which inspect_write refuses as a VMDK. */
bool inspect_found_delta(const struct inspect *i);
/* After inspect_finish, of data that was declared `raw`: what it is instead, if no guest can read
 * it as a raw disk. */
struct data_type inspect_wrong_raw(const struct inspect *i);
/* After inspect_finish: why Nova, Cinder or QEMU will refuse the disk in its declared format, and
 * what helps. It is a static text without a final period. NULL: no reason is known. */
const char *inspect_nova(const struct inspect *i);
/* Whether such a text, as a host has stored it with an image, says that QEMU cannot open the disk.
 */
bool inspect_nova_means_unreadable(const char *text);

/* What is wrong with data that may be stored nevertheless. */
struct inspect_verdict {
    /* What data that was declared `raw` is instead: "qcow2", "packed with xz", "a text", "empty".
     */
    struct data_type data_is;
    /* By how much the data is shorter than its own tables say, at least; 0: it is not. */
    uint64_t missing_bytes;
    /* It certainly lacks its end. Of a raw disk that is never certain. */
    bool cut_off;
    /* It ends within its last cluster or grain. A whole disk may, and so does one cut there. */
    bool may_go_on;
    /* QEMU cannot open the disk, so no release of Nova or Cinder can use it. inspect_nova says why.
     */
    bool unreadable;
};
/* After inspect_finish, also if that refused the data for its missing end. */
const struct inspect_verdict *inspect_verdict(const struct inspect *i);

#endif
