/* Reads the descriptor of a VMDK whose data is in other files (Virtual Disk Format 5.0). Pure. */
#ifndef ARCHIVE_EXTENTS_H
#define ARCHIVE_EXTENTS_H

#include "archive/name.h"

struct extents {
    const char *trouble; /* why no single file is the whole disk, or NULL */
    struct name file;    /* otherwise this one is, as a raw disk */
    uint64_t size;
};

struct extents extents_read(const char *path, const char *text, size_t size);

#endif
