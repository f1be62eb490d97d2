/* Lists of checksums. Input: the list. A refusal has a sentence. What is found is a well-formed
 * checksum, and a section of BLAKE2B sums behind the list does not change it. */
#include "fuzz.h"
#include "tessera/base/checksums.h"

#define DIGITS "0123456789abcdef0123456789abcdef"
#define URL "http://h/a/disk.img"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char more[] = "\n# BLAKE2B HASH\n" DIGITS DIGITS DIGITS DIGITS "  a/disk.img\n";
    struct checksums_list list = {(const char *)data, size, "SUMS", "x"};
    struct checksums_found found, again;
    struct err err = {0};
    if (checksums_find_url(&list, URL, &found, &err) != 0) {
        fuzz_check(err.code == TSR_EINVAL && err.msg[0] != '\0');
        return 0;
    }
    fuzz_check(checksum_parse(found.sum.hex, &again.sum) &&
               strcmp(found.sum.algo, again.sum.algo) == 0);
    char *longer = malloc(size + sizeof(more));
    memcpy(longer, data, size);
    memcpy(longer + size, more, sizeof(more));
    list.text = longer;
    list.size += strlen(more);
    fuzz_check(checksums_find_url(&list, URL, &again, &err) == 0);
    fuzz_check(strcmp(found.sum.hex, again.sum.hex) == 0);
    free(longer);
    return 0;
}
