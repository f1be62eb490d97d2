/* Lists of checksums. Input: the list. A refusal has a sentence. What is found is a well-formed
 * checksum, and a section of BLAKE2B sums behind the list does not change it. */
#include "fuzz.h"
#include "tessera/base/checksums.h"

#define DIGITS "0123456789abcdef0123456789abcdef"
#define URL "http://h/a/disk.img"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char more[] = "\n# BLAKE2B HASH\n" DIGITS DIGITS DIGITS DIGITS "  a/disk.img\n";
    struct checksum found, again;
    struct err err = {0};
    if (checksums_find_url((const char *)data, size, URL, "x", &found, &err) != 0) {
        fuzz_check(err.code == TSR_EINVAL && err.msg[0] != '\0');
        return 0;
    }
    fuzz_check(checksum_parse(found.hex, &again) && strcmp(found.algo, again.algo) == 0);
    char *longer = malloc(size + sizeof(more));
    memcpy(longer, data, size);
    memcpy(longer + size, more, sizeof(more));
    fuzz_check(checksums_find_url(longer, size + strlen(more), URL, "x", &again, &err) == 0);
    fuzz_check(strcmp(found.hex, again.hex) == 0);
    free(longer);
    return 0;
}
