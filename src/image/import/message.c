/* Recognizes a download that is a server's message, and no image: a text, JSON, XML or a pointer of
 * Git LFS. The inspection cannot say that, because it skips kernels and most container formats. */
#include <string.h>

#include "image/import/job.h"
#include "tessera/inspect/other.h"

enum {
    HEAD_MAX = 64 << 10,
    PROSE_MAX = 1 << 20, /* more may be a disk that is filled with a pattern */
};

int import_message_keep(struct buf *head, const void *data, size_t size)
{
    size_t room = HEAD_MAX - head->size;
    return room > 0 ? buf_append(head, data, size < room ? size : room) : 0;
}

/* Servers on Windows send it, with a byte order mark. */
static bool is_utf16_text(const uint8_t *head, size_t size)
{
    bool little = size >= 4 && memcmp(head, "\xff\xfe", 2) == 0;
    if (size < 4 || size % 2 != 0 || (!little && memcmp(head, "\xfe\xff", 2) != 0)) {
        return false;
    }
    for (size_t at = 2; at < size; at += 2) {
        const uint8_t *low = head + at + !little;
        if (head[at + little] == 0 && *low < 0x80 && !inspect_is_text(low, 1)) {
            return false;
        }
    }
    return true;
}

static bool begins(const struct buf *head, const char *start)
{
    return head->size >= strlen(start) && memcmp(head->data, start, strlen(start)) == 0;
}

/* JSON or XML, perhaps behind a byte order mark and blanks. */
static bool is_structured(const struct buf *head)
{
    size_t at = begins(head, "\xef\xbb\xbf") ? 3 : 0;
    while (at < head->size && strchr(" \t\r\n", head->data[at]) != NULL) {
        at++;
    }
    return at < head->size && strchr("{[<", head->data[at]) != NULL;
}

/* With escape codes for colours, or in an encoding such as GBK. A few bytes of any kind can lack
 * control characters, so the text must also begin or end as one does. */
static bool is_unusual_text(const struct buf *head)
{
    for (size_t at = 0; at < head->size; at++) {
        const uint8_t *byte = (const uint8_t *)head->data + at;
        if (*byte < 0x80 && *byte != '\033' && !inspect_is_text(byte, 1)) {
            return false;
        }
    }
    return is_structured(head) || head->data[head->size - 1] == '\n';
}

const char *import_message_name(const struct buf *head, uint64_t size)
{
    const uint8_t *data = (const uint8_t *)head->data;
    if (head->size == 0) {
        return NULL;
    }
    if (!inspect_is_text(data, head->size)) {
        bool is_text = is_utf16_text(data, head->size) || is_unusual_text(head);
        return size <= PROSE_MAX && is_text ? DATA_TYPE_TEXT.name : NULL;
    }
    struct data_type type = inspect_other_type(data, head->size);
    if (type.kind != DATA_UNREMARKABLE) { /* a PDF or an archive may consist of letters, too */
        return begins(head, "<") || begins(head, "version ") ? type.name : NULL;
    }
    bool pattern = memcmp(data, data + 1, head->size - 1) == 0;
    return size <= PROSE_MAX || (is_structured(head) && !pattern) ? DATA_TYPE_TEXT.name : NULL;
}
