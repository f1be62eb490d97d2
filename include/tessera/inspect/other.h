/* Recognizes data that is no disk, by its first @size bytes. Pure. */
#ifndef TESSERA_INSPECT_OTHER_H
#define TESSERA_INSPECT_OTHER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INSPECT_SNAPSHOT "a part of a VMware snapshot"

struct inspect;

/* Whether the data is the delta of such a snapshot, which inspect_write refuses as a VMDK. */
bool inspect_found_delta(const struct inspect *i);

/* Is this the beginning of a text, such as the error message of a server? */
bool inspect_is_text(const uint8_t *head, size_t size);
/* Is this a header of any kind of tar, with the right checksum? */
bool inspect_is_tar(const uint8_t *head, size_t size);
/* What compressed data or an archive is: "packed with lz4", "a 7z archive". NULL: it is neither. */
const char *inspect_packing(const uint8_t *head, size_t size);
/* What data is that users often take for a disk: "packed with gzip", "an HTML page". Or NULL. */
const char *inspect_other_name(const uint8_t *head, size_t size);
/* The same for data that shows no format, if the name of its file says that it is no disk. */
const char *inspect_other_by_ending(const char *path);
/* Whether the data is a tar whose first file is a descriptor. */
bool inspect_is_ova(const uint8_t *head, size_t size);

#endif
