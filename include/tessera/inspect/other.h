/* Recognizes data that is no disk, by its first @size bytes. Pure. */
#ifndef TESSERA_INSPECT_OTHER_H
#define TESSERA_INSPECT_OTHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What was found in place of the disk that was expected. Each kind has a remedy of its own. */
enum data_kind {
    DATA_UNREMARKABLE,     /* nothing speaks against the data */
    DATA_DISK,             /* a disk in another format, whose disk_format is the name */
    DATA_COMPRESSED,       /* with gzip, xz, zstd or bzip2, which Tessera unpacks */
    DATA_COMPRESSED_OTHER, /* with any other program */
    DATA_ARCHIVE,
    DATA_OVA,
    DATA_WEB_PAGE,
    DATA_SNAPSHOT, /* only the changes since a snapshot of VMware */
    DATA_EMPTY,
    DATA_TEXT, /* prose, JSON, XML or a pointer of Git LFS, which servers send as messages */
    DATA_OTHER,
};

/* Code decides by the kind. The name is for people, and completes the sentence "The data is ...":
 * "qcow2", "packed with xz", "an HTML page". It is NULL for DATA_UNREMARKABLE. */
struct data_type {
    enum data_kind kind;
    const char *name;
};

#define DATA_TYPE_SNAPSHOT_NAME "a part of a VMware snapshot"
#define DATA_TYPE_SNAPSHOT ((struct data_type){DATA_SNAPSHOT, DATA_TYPE_SNAPSHOT_NAME})
#define DATA_TYPE_EMPTY ((struct data_type){DATA_EMPTY, "empty"})
#define DATA_TYPE_TEXT ((struct data_type){DATA_TEXT, "a text"})

/* Records and replies have only the name, so this finds its kind again. A name that this release
 * does not know is DATA_OTHER. The result borrows @name, which may be NULL. */
struct data_type inspect_type_named(const char *name);
/* Whether no guest can boot such data, whichever format is declared for it. */
bool inspect_is_no_disk(enum data_kind kind);
/* Whether a disk may come out of such data when it is unpacked. */
bool inspect_is_container(enum data_kind kind);

/* Is this the beginning of a text, such as the error message of a server? */
bool inspect_is_text(const uint8_t *head, size_t size);
/* Is this a header of any kind of tar, with the right checksum? */
bool inspect_is_tar(const uint8_t *head, size_t size);
/* Recognizes compressed data and archives, also rare ones. */
struct data_type inspect_packing(const uint8_t *head, size_t size);
/* Recognizes what users often take for a disk, such as a gzip file or a web page. */
struct data_type inspect_other_type(const uint8_t *head, size_t size);
/* The same for data of @total bytes that has no disk's signature. It also recognizes texts and the
 * lack of any data. @head should have the first 32 KiB or more. */
struct data_type inspect_no_disk(const uint8_t *head, size_t size, uint64_t total);
/* The same for data that shows no format, if the name of its file says that it is no disk. */
struct data_type inspect_other_by_ending(const char *path);
/* Whether the data is a tar whose first file is a descriptor. */
bool inspect_is_ova(const uint8_t *head, size_t size);

#endif
