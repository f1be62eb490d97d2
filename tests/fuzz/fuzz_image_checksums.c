/* Lists of checksums. Input: the list. What is found is a checksum that could be given as a value.
 */
#include "fuzz.h"
#include "image/checksums.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct checksum found, again;
    struct err err = {0};
    if (checksums_find((const char *)data, size, "http://h/a/disk.img", &found, &err) == 0) {
        fuzz_check(checksum_parse(found.hex, &again) && strcmp(found.algo, again.algo) == 0);
    }
    return 0;
}
