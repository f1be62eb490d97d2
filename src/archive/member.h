/* What one file of an archive is, judged by its name and its first bytes alone. */
#ifndef ARCHIVE_MEMBER_H
#define ARCHIVE_MEMBER_H

#include "archive/name.h"
#include "archive/sums.h"
#include "tessera/archive/unpack.h"

enum member_role {
    MEMBER_OTHER,
    MEMBER_DISK,
    MEMBER_NO_DISK, /* it is named like a disk, but `is` something else */
    MEMBER_LINK,
    MEMBER_OVF,
    MEMBER_MANIFEST,
    MEMBER_LIST, /* of checksums */
    MEMBER_CERTIFICATE,
    MEMBER_EXTENTS, /* the descriptor of a VMDK whose data is in other files */
};

struct member {
    struct name name;
    /* Without what marks it as a piece of a disk: d.vmdk for d.vmdk.000000002 and d-flat.vmdk. */
    struct name whole;
    struct name stem;   /* `whole` without the endings of disks and of compression: d */
    struct name target; /* of a link. In a zip, that is a short file with the target's path. */
    enum member_role role;
    enum unpack_kind compression;
    struct data_type is;  /* what it is in place of a disk, such as a 7z archive */
    int64_t chunk;        /* its number among the chunks of a file of an OVA; -1: it is none */
    uint64_t family;      /* equal for names that differ only as those of a split file's parts do */
    uint64_t stem_family; /* the same for `stem` */
    unsigned system;      /* a bit for the folder of an operating system that it is in, or 0 */
    bool disk_name;       /* `whole` is named like a disk */
    bool disk_head;       /* it begins like a disk */
    bool slice;           /* it is named like one part of a split file */
    bool iso, text;
    bool note;        /* a small text that may have checksums, although its name does not say so */
    bool nondescript; /* its name does not say what it is, as disk1 and data.bin do not */
    bool sibling;     /* it is another disk than the one that was asked for, or a chunk of one */
    bool xva;         /* it belongs to an export of XenServer */
    uint64_t explained; /* up to this size, its name or its text says that it is no disk */
    uint64_t size;
    unsigned changes; /* how often a byte differs from the one before, up to MEMBER_CHANGES */
    struct sums sums;
};

enum { MEMBER_CHANGES = 64 };   /* a file with fewer is blank */
enum { MEMBER_HEAD = 1 << 20 }; /* bzip2 yields nothing before the end of its first block */

/* Fills @m, but for its size, changes and sums. @head has the first MEMBER_HEAD bytes, or all.
 * @link: its target, or NULL. *@unpacked_out becomes `whole` without an ending such as .gz.
 * TSR_ENOMEM. */
int member_identify(struct member *m, const char *path, const char *link, const void *head,
                    size_t size, struct name *unpacked_out);
/* Whether the first @size bytes of @path end like a disk's name, or with an ending such as .gz. */
bool member_is_disk_name(const char *path, size_t size);
bool member_is_packed_name(const char *path, size_t size);

#endif
