#include "tessera/archive/plain.h"

#include <string.h>

#include "tessera/inspect/other.h"

enum { TAR_RECORD = 10240 };
/* The record at the end of a zip (APPNOTE 4.3.16). */
enum { ZIP_AT_PART = 4, ZIP_AT_COMMENT_SIZE = 20, ZIP_END = 22 };

static int refuse_packed(const char *is, struct err *err)
{
    return err_set(err, TSR_EMEDIA,
                   "The data cannot be unpacked to a disk: what remains is %s. Unpack all its "
                   "layers yourself, and upload the disk.",
                   is);
}

static int refuse(const char *is, struct err *err)
{
    return err_set(err, TSR_EMEDIA, "The data cannot be unpacked to a disk: it is %s.", is);
}

static int check_head(const uint8_t *head, size_t size, struct err *err)
{
    const char *is = inspect_packing(head, size).name;
    if (is != NULL) {
        return refuse_packed(is, err);
    }
    if (memmem(head, size, "Envelope", strlen("Envelope")) != NULL && inspect_is_text(head, size)) {
        return refuse("only a descriptor. Pack it with its disks into a tar, or upload their "
                      "folder with `tessera image upload FOLDER`",
                      err);
    }
    is = size == 0 ? "empty" : inspect_other_type(head, size).name;
    return is != NULL ? refuse(is, err) : 0;
}

static void keep_tail(struct plain *p, const uint8_t *data, size_t size)
{
    size_t n = size < PLAIN_TAIL ? size : PLAIN_TAIL;
    if (p->tail_size + n > sizeof(p->tail)) {
        memmove(p->tail, p->tail + p->tail_size - (PLAIN_TAIL - n), PLAIN_TAIL - n);
        p->tail_size = PLAIN_TAIL - n;
    }
    memcpy(p->tail + p->tail_size, data + size - n, n);
    p->tail_size += n;
}

int plain_write(struct plain *p, const void *data, size_t size, struct err *err)
{
    if (size == 0) {
        return 0;
    }
    size_t room = p->size < PLAIN_HEAD ? PLAIN_HEAD - (size_t)p->size : 0;
    memcpy(p->head + PLAIN_HEAD - room, data, size < room ? size : room);
    keep_tail(p, data, size);
    p->size += size;
    return room > 0 && size >= room ? check_head(p->head, PLAIN_HEAD, err) : 0;
}

/* Some boot sectors begin like a program of Windows. */
static bool is_program(const struct plain *p)
{
    return (memcmp(p->head, "MZ", 2) == 0 || memcmp(p->head, "\177ELF", 4) == 0) &&
           memcmp(p->head + PLAIN_HEAD - 2, "\x55\xaa", 2) != 0;
}

/* A disk may hold a zip near its end, so the zip must end where the data does. Only a program that
 * extracts itself may have more behind it, which is its signature. */
static const char *zip_at_end(const struct plain *p)
{
    size_t size = p->tail_size < PLAIN_TAIL ? p->tail_size : PLAIN_TAIL;
    for (size_t back = ZIP_END; back <= size; back++) {
        const uint8_t *at = p->tail + p->tail_size - back;
        if (memcmp(at, "PK\5\6", 4) != 0) {
            continue;
        }
        size_t comment = at[ZIP_AT_COMMENT_SIZE] | (size_t)at[ZIP_AT_COMMENT_SIZE + 1] << 8;
        if (back == ZIP_END + comment || is_program(p)) {
            return memcmp(at + ZIP_AT_PART, "\0\0", 2) != 0 ? "the last part of a split zip archive"
                                                            : "a zip archive behind other data";
        }
    }
    return NULL;
}

static bool is_empty_tar(const struct plain *p)
{
    return p->size <= TAR_RECORD && p->size % PLAIN_HEAD == 0 && p->tail[0] == 0 &&
           memcmp(p->tail, p->tail + 1, p->tail_size - 1) == 0;
}

int plain_end(const struct plain *p, struct err *err)
{
    int rv = check_head(p->head, p->size < PLAIN_HEAD ? (size_t)p->size : PLAIN_HEAD, err);
    if (rv != 0) {
        return rv;
    }
    if (is_empty_tar(p)) {
        return refuse("an empty tar archive", err);
    }
    const char *is = zip_at_end(p);
    return is != NULL ? refuse_packed(is, err) : 0;
}
