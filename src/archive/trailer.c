#include "archive/trailer.h"

#include <stdlib.h>
#include <string.h>

enum { TAR_BLOCK = 512, TAR_AT_TYPE = 156 };
/* The header of a file in a zip (APPNOTE 4.3.7). */
enum {
    LOCAL_MAGIC = 0x04034b50,
    LOCAL_SIZE = 30,
    LOCAL_AT_NAME_SIZE = 26,
    LOCAL_AT_EXTRA_SIZE = 28
};
/* The last record of a zip, and the two that zip64 puts before it (APPNOTE 4.3.14 to 4.3.16). */
enum {
    END_MAGIC = 0x06054b50,
    END_SIZE = 22,
    END_AT_ENTRIES = 10,
    END_AT_LENGTH = 12,
    END_AT_OFFSET = 16,
    END_AT_COMMENT = 20,
    LOCATOR_MAGIC = 0x07064b50,
    LOCATOR_SIZE = 20,
    LOCATOR_AT_OFFSET = 8,
    END64_SIZE = 56,
};

void trailer_write(struct trailer *t, const uint8_t *data, size_t size)
{
    size_t used = size;
    while (used > 0 && data[used - 1] == 0) {
        used--;
    }
    t->zeros_from = used > 0 ? t->size + used : t->zeros_from;
    while (size > 0) {
        size_t at = t->size % TRAILER_KEPT, n = size < TRAILER_KEPT - at ? size : TRAILER_KEPT - at;
        memcpy(t->ring + at, data, n);
        t->size += n;
        data += n;
        size -= n;
    }
}

enum trailer_state trailer_of_tar(const struct trailer *t, uint64_t files_end)
{
    return t->zeros_from > files_end         ? TRAILER_FOLLOWED
           : t->size < files_end + TAR_BLOCK ? TRAILER_MISSING
                                             : TRAILER_GOOD;
}

static uint64_t number(const struct trailer *t, uint64_t at, size_t size)
{
    uint64_t value = 0;
    while (size-- > 0) {
        value = value << 8 | t->ring[(at + size) % TRAILER_KEPT];
    }
    return value;
}

/* The offsets in the last record of a second zip do not lead to that record. */
static bool ends_first_zip(const struct trailer *t, uint64_t at)
{
    uint64_t locator = at - LOCATOR_SIZE;
    if (number(t, locator, 4) == LOCATOR_MAGIC) {
        return number(t, locator + LOCATOR_AT_OFFSET, 8) + END64_SIZE == locator;
    }
    /* Some writers let the offset wrap at 4 GiB. */
    return (uint32_t)(number(t, at + END_AT_OFFSET, 4) + number(t, at + END_AT_LENGTH, 4)) ==
           (uint32_t)at;
}

enum trailer_state trailer_of_zip(const struct trailer *t, uint64_t entries)
{
    enum trailer_state state = TRAILER_MISSING;
    uint64_t oldest = t->size > TRAILER_KEPT ? t->size - TRAILER_KEPT : 0;
    for (uint64_t at = oldest + LOCATOR_SIZE; at + END_SIZE <= t->size; at++) {
        if (number(t, at, 4) != END_MAGIC) {
            continue;
        }
        uint64_t end = at + END_SIZE + number(t, at + END_AT_COMMENT, 2);
        if (end > t->size) {
            continue;
        }
        if (end >= t->zeros_from && ends_first_zip(t, at)) {
            uint64_t listed = number(t, at + END_AT_ENTRIES, 2);
            return listed == (uint16_t)entries || listed == UINT16_MAX ? TRAILER_GOOD
                                                                       : TRAILER_OTHER_FILES;
        }
        state = TRAILER_FOLLOWED;
    }
    return state;
}

char *trailer_zip_name(const struct trailer *t, uint64_t end)
{
    for (uint64_t size = LOCAL_SIZE; size <= end && t->size - end + size <= TRAILER_KEPT; size++) {
        uint64_t at = end - size, length = number(t, at + LOCAL_AT_NAME_SIZE, 2);
        if (number(t, at, 4) != LOCAL_MAGIC ||
            LOCAL_SIZE + length + number(t, at + LOCAL_AT_EXTRA_SIZE, 2) != size) {
            continue;
        }
        char *name = calloc(1, length + 1);
        for (uint64_t n = 0; name != NULL && n < length; n++) {
            name[n] = (char)number(t, at + LOCAL_SIZE + n, 1);
        }
        return name;
    }
    return NULL;
}

bool trailer_tar_continues(const struct trailer *t, uint64_t end)
{
    return end >= TAR_BLOCK && number(t, end - TAR_BLOCK + TAR_AT_TYPE, 1) == 'M';
}
