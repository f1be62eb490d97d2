/* The blocks of any file lie within it, in order. One that is not damaged is written in a form that
 * has no flaw, and that is written again as the same. */
#include "fuzz.h"

#include "tessera/base/scoped.h"
#include "tessera/sys/pem_blocks.h"

static void check_mended(const struct pem_block *block)
{
    buf_auto_t once = {0}, twice = {0};
    struct pem_block again;
    pem_blocks_append(block, &once);
    fuzz_check(!once.failed);
    if (block->damage != NULL) {
        return;
    }
    struct pem_blocks blocks = {.at = once.data};
    fuzz_check(pem_blocks_next(&blocks, &again) && again.damage == NULL && again.flaw == NULL);
    pem_blocks_append(&again, &twice);
    fuzz_check(!twice.failed && strcmp(once.data, twice.data) == 0);
    fuzz_check(!pem_blocks_next(&blocks, &again));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char_auto_t *file = calloc(1, size + 1);
    if (size > 0) {
        memcpy(file, data, size);
    }
    pem_blocks_string(file, size);
    char_auto_t *text = strdup(file);
    const char *passed = text, *end = text + strlen(text);
    unsigned count = 0, line = 1;
    struct pem_blocks blocks = {.at = text};
    for (struct pem_block block; pem_blocks_next(&blocks, &block);) {
        fuzz_check(block.number == ++count && block.line >= line);
        fuzz_check(block.text >= passed && block.size > 0 && block.text + block.size <= end);
        passed = block.text + block.size;
        line = block.line;
        check_mended(&block);
    }
    return 0;
}
