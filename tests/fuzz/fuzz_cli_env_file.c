/* The first line is a value, and the rest is a backup.conf. Setting the value there gives a file
 * from which it is read again, and changes no other value. */
#include "fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "cli/env_file.h"
#include "tessera/base/scoped.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char_auto_t *value = calloc(1, size + 2);
    if (size > 0) {
        memcpy(value, data, size);
    }
    char *text = value + strcspn(value, "\n");
    *text++ = '\0';
    char_auto_t *changed = env_file_set(text, "DIRECTORY", value);
    char_auto_t *read = env_file_get(changed, "DIRECTORY", "none");
    fuzz_check(strcmp(read, value) == 0);
    char_auto_t *before = env_file_get(text, "KEEP", "none");
    char_auto_t *after = env_file_get(changed, "KEEP", "none");
    fuzz_check(strcmp(before, after) == 0);
    char_auto_t *again = env_file_set(changed, "DIRECTORY", value);
    fuzz_check(strcmp(again, changed) == 0);
    return 0;
}
