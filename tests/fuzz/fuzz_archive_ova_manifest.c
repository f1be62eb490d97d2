/* The manifest of an OVA. Input: its bytes. In one piece and in small ones it has the same lines;
 * each line is found by its own name; names can be printed. */
#include "fuzz.h"
#include "archive/ova_manifest.h"
#include "tessera/base/str.h"

static struct ova_manifest *read_in_pieces(const uint8_t *data, size_t size, size_t piece)
{
    struct ova_manifest *m = calloc(1, sizeof(*m));
    fuzz_check(m != NULL);
    ova_manifest_begin(m, "vm/a.mf", (enum ova_manifest_kind)(size % (MANIFEST_NOTE + 1)));
    for (size_t at = 0; at < size; at += piece) {
        ova_manifest_write(m, data + at, size - at < piece ? size - at : piece);
    }
    ova_manifest_end(m);
    return m;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ova_manifest *a = read_in_pieces(data, size, size);
    struct ova_manifest *b = read_in_pieces(data, size, 1 + size % 5);
    fuzz_check(a->trouble == b->trouble && a->count == b->count);
    for (size_t n = 0; n < a->count; n++) {
        const struct ova_manifest_line *line = &a->lines[n], *same = &b->lines[n];
        fuzz_check(name_likeness(&line->name, &same->name) == LIKE_PATH);
        fuzz_check(line->algo == same->algo);
        fuzz_check(memcmp(line->value, same->value, sizeof(line->value)) == 0);
        fuzz_check(line->algo == SUM_ALGOS ||
                   (ova_manifest_algos(a, &line->name) & 1u << line->algo) != 0);
        fuzz_check(utf8_valid(line->name.shown, strlen(line->name.shown)));
    }
    ova_manifest_free(a);
    ova_manifest_free(b);
    free(a);
    free(b);
    return 0;
}
