/* What the descriptors of an appliance say (OVF, DMTF DSP0243): its files, which of them are disks,
 * and the machines that boot from them. Some vendors add a descriptor for each hypervisor, so
 * several add up, and all must hold. */
#ifndef ARCHIVE_OVF_H
#define ARCHIVE_OVF_H

#include "archive/name.h"
#include "archive/ovf_hardware.h"

enum { OVF_FILES_MAX = 256 };

struct ovf_file {
    struct name href; /* in UTF-8 */
    /* Without the escapes of a URL, and in the descriptor's encoding, which the program that packed
     * the archive may also have used for its names. */
    struct name decoded;
    struct name id;
    int64_t size, chunk_size; /* -1: not given */
    char compression[16];     /* "": none */
};

struct ovf_disk {
    const struct ovf_file *file;
    const char *format;      /* if it is said to be one with tables, or NULL */
    uint64_t least_capacity; /* in bytes, as the capacity may be rounded up; 0: not given */
    bool boots;
    struct machine machine; /* that boots from it */
};

/* An element Disk that has a file. */
struct ovf_disk_element {
    struct name id, file_id;
    struct ovf_disk disk;
};

/* An element Disk that has none. */
struct ovf_empty_disk {
    struct name id;
    uint64_t least_capacity;
};

/* It begins as zeros. */
struct ovf {
    size_t descriptors, file_count, disk_count;
    struct ovf_file files[OVF_FILES_MAX];
    struct ovf_disk disks[OVF_FILES_MAX]; /* the first one boots */
    struct ovf_disk unnamed; /* without a file: what descriptors say that list no disk */
    const char *trouble;     /* why the archive must be refused, or NULL */
    char xml_trouble[XML_TROUBLE_MAX + 16]; /* `trouble` may point here */

    /* of the descriptor that is being read */
    const char *path;
    struct xml xml;
    bool in_references;
    size_t first_file, element_count, empty_count;
    struct ovf_disk_element elements[OVF_FILES_MAX];
    struct ovf_empty_disk empties[OVF_FILES_MAX];
    struct ovf_hardware hardware;
};

/* @path must last until ovf_end. */
void ovf_begin(struct ovf *o, const char *path);
void ovf_write(struct ovf *o, const void *data, size_t size);
void ovf_end(struct ovf *o);
/* Abandons a descriptor that has begun and not ended, if there is one. */
void ovf_free(struct ovf *o);
enum likeness ovf_likeness(const struct ovf_file *file, const struct name *name);
/* The disk whose file is most like @name, or NULL. */
const struct ovf_disk *ovf_disk_named(const struct ovf *o, const struct name *name);

#endif
