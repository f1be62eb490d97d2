/* Finds where the disks of an exported machine lie in an OVA or a folder. It reads only headers and
 * descriptors, so it is quick at any size, and it proves nothing: whether the export is whole is
 * for unpack.h to say. All calls block. */
#ifndef TESSERA_ARCHIVE_LAYOUT_H
#define TESSERA_ARCHIVE_LAYOUT_H

#include "tessera/base/json.h"
#include "tessera/sys/file_view.h"

struct layout;
struct ovf_folder;

struct layout_disk {
    /* It has no ranges if the disk does not lie there as it is: it is compressed, or a sparse file
     * of tar, or missing, or several files have its name. */
    struct file_view view;
    int64_t size; /* of the ranges */
};

/* Both return NULL if no usable descriptor names a disk. @fd is a regular file, which must stay
 * open, and whose position is lost. */
struct layout *layout_of_tar(int fd);
struct layout *layout_of_folder(const struct ovf_folder *folder);
void layout_free(struct layout *l); /* NULL is fine */

size_t layout_count(const struct layout *l);
/* The disk that unpack_choose would take for @disk, or NULL. It lasts as long as @l. */
const struct layout_disk *layout_find(struct layout *l, const char *disk);
/* As unpack_properties for @disk, as far as the descriptors tell. */
json_t *layout_properties(struct layout *l, const char *disk, const json_t *given);

#endif
