/* Passes on the bytes of a descriptor or manifest, which arrives in pieces of any size. It drops a
 * byte order mark, and turns UTF-16, which tools on Windows write, into UTF-8. Pure. */
#ifndef ARCHIVE_TEXT_H
#define ARCHIVE_TEXT_H

#include <stddef.h>
#include <stdint.h>

/* It begins as zeros, apart from @take and @arg. */
struct text {
    void (*take)(void *arg, char c); /* never gets a 0 */
    void *arg;
    /* TEXT_BYTES: nothing shows the encoding. TEXT_UTF8: it began with that mark. */
    enum { TEXT_UNKNOWN, TEXT_BYTES, TEXT_UTF8, TEXT_LITTLE, TEXT_BIG } encoding;
    uint8_t held[3];
    size_t held_count;
    uint32_t surrogate;
};

/* Writes the code point @c as UTF-8, and returns the number of bytes. */
size_t text_encode(uint32_t c, char out[4]);
void text_write(struct text *t, const void *data, size_t size);
void text_end(struct text *t);

#endif
