/* Names in the trash and the quarantine: what is accepted is the one name of its item. */
#include "chunk/file_list.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *name = calloc(1, size + 1), again[FILE_LIST_NAME];
    struct file_list_item item;
    fuzz_check(name != NULL);
    if (size > 0) {
        memcpy(name, data, size);
    }
    for (enum file_list_type type = FILE_LIST_TRASH; type <= FILE_LIST_QUARANTINE; type++) {
        if (file_list_parse(type, name, &item)) {
            file_list_name(type, &item, again);
            fuzz_check(strcmp(name, again) == 0 && item.number >= 0 && item.bytes >= 0);
        }
    }
    free(name);
    return 0;
}
