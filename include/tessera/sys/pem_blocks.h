/* Finds the blocks of a PEM text (RFC 7468) as people hand it in: joined without a line end,
 * indented, with byte-order marks, with any line ends, and with comments in any encoding.
 *
 * OpenSSL skips such a block or stops at it, and a chain then lacks an issuer. Here every block is
 * found, and one that cannot be mended says why. Pure. Thread: any. */
#ifndef TESSERA_SYS_PEM_BLOCKS_H
#define TESSERA_SYS_PEM_BLOCKS_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/buf.h"

struct pem_block {
    unsigned number, line; /* both count from 1 */
    char label[48];        /* such as "CERTIFICATE"; "" if it is unknown */
    const char *text;      /* all of the block, within the text that is read */
    size_t size;
    const char *body; /* what stands between its two marks, unless it is damaged */
    size_t body_size;
    /* Each of these is NULL, or continues the words "block 2 (line 14)". */
    const char *damage; /* why it cannot be read */
    const char *flaw;   /* why OpenSSL may not read it as it stands */
};

struct pem_blocks {
    const char *at; /* set this to the text, and the rest to 0 */
    unsigned count, line_ends;
    bool in_line; /* a block has ended in the present line */
};

/* False: there is no further block. Blocks that were commented out with # or ; are skipped. */
bool pem_blocks_next(struct pem_blocks *blocks, struct pem_block *out);
/* Appends @block in the strict form, or as it stands if it is damaged. Sets out->failed. */
void pem_blocks_append(const struct pem_block *block, struct buf *out);
/* Makes a string of the @size bytes of a file, in place, by removing its 0 bytes. Of PEM in UTF-16,
 * as PowerShell writes it, that leaves the same in ASCII. @data must have room for a final 0. */
void pem_blocks_string(char *data, size_t size);

#endif
