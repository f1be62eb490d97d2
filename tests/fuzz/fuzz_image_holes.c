/* X-Tessera-Data: accepted parts lie within the piece, in order and without overlap, and read the
 * same after they were written again. Input: four bytes of the piece's size, and the header. */
#include "fuzz.h"
#include "image/pieces/pieces.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    uint32_t piece_bytes = (uint32_t)fuzz_uint(&in, 4), end = 0;
    char_auto_t *text = fuzz_text(in);
    struct piece_parts parts, again;
    int rv = piece_parts_parse(text, piece_bytes, &parts);
    if (rv != 0) {
        fuzz_check(rv == TSR_EINVAL && parts.parts == NULL);
        return 0;
    }
    buf_auto_t written = {0};
    uint64_t bytes = 0;
    for (size_t i = 0; i < parts.count; i++) {
        struct piece_part part = parts.parts[i];
        fuzz_check(end <= part.from && part.from < part.to && part.to <= piece_bytes);
        fuzz_check(buf_printf(&written, ",%u-%u", part.from, part.to - 1) == 0);
        end = part.to;
        bytes += part.to - part.from;
    }
    fuzz_check(bytes == parts.bytes);
    fuzz_check((parts.count == 0) == (strcmp(text, "none") == 0));
    fuzz_check(piece_parts_parse(bytes > 0 ? written.data + 1 : "none", piece_bytes, &again) == 0);
    fuzz_check(again.count == parts.count);
    fuzz_check(memcmp(again.parts, parts.parts, parts.count * sizeof(*parts.parts)) == 0);
    piece_parts_free(&again);
    piece_parts_free(&parts);
    return 0;
}
