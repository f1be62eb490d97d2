/* What the descriptors of an appliance say (OVF, DMTF DSP0243): its files, which of them is the
 * disk, and the machine's firmware and disk bus. Some vendors add a descriptor for each hypervisor,
 * so several add up, and all must hold. Pure. */
#ifndef SYS_ARCHIVE_OVF_H
#define SYS_ARCHIVE_OVF_H

#include "sys/archive/name.h"
#include "sys/archive/xml.h"
#include "tessera/inspect.h"

enum { OVF_FILES_MAX = 256, OVF_ITEMS_MAX = 256, OVF_WORD = 48 };

struct ovf_file {
    struct name href, decoded; /* as it is written, and without the escapes of a URL */
    struct name id;
    int64_t size, chunk_size; /* -1: not given */
    char compression[16];     /* "": none */
};

/* A controller or a disk drive. */
struct ovf_item {
    char id[OVF_WORD], parent[OVF_WORD];
    long type;
    bool ahci, has_the_disk;
};

/* It begins as zeros. */
struct ovf {
    size_t descriptors, file_count;
    struct ovf_file files[OVF_FILES_MAX];
    const struct ovf_file *disk; /* NULL: no descriptor says which file is the disk */
    const char *format;          /* of the disk, if it is said to be one with tables, or NULL */
    uint64_t least_capacity;     /* in bytes, as the capacity may be rounded up; 0: not given */
    struct inspect_hardware hardware;
    const char *trouble; /* why the archive must be refused, or NULL */

    /* of the descriptor that is being read */
    const char *path;
    struct xml xml;
    bool in_references;
    size_t first_file, item_count;
    struct name disk_file, disk_id;
    struct ovf_item item, items[OVF_ITEMS_MAX];
    const char *firmware;
};

/* @path must last until ovf_end. */
void ovf_begin(struct ovf *o, const char *path);
void ovf_write(struct ovf *o, const void *data, size_t size);
void ovf_end(struct ovf *o);
enum likeness ovf_likeness(const struct ovf_file *file, const struct name *name);

#endif
