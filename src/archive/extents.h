/* Reads the descriptor of a VMDK whose data is in other files (Virtual Disk Format 5.0). Pure. */
#ifndef ARCHIVE_EXTENTS_H
#define ARCHIVE_EXTENTS_H

#include <stdbool.h>

#include "archive/name.h"

struct extents {
    const char *trouble; /* why no single file is the whole disk, or NULL */
    struct name file;    /* otherwise this one is, as a raw disk */
    uint64_t size;
    bool all_beside; /* it has extents and no parent, and names no file outside its folder */
};

struct extents extents_read(const char *path, const char *text, size_t size);

#endif
