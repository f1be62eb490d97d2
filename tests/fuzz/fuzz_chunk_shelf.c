/* Names in the trash and the quarantine: what is accepted is the one name of its item. */
#include "chunk/shelf.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *name = calloc(1, size + 1), again[SHELF_NAME];
    struct shelf_item item;
    fuzz_check(name != NULL);
    if (size > 0) {
        memcpy(name, data, size);
    }
    for (enum shelf_type type = SHELF_TRASH; type <= SHELF_QUARANTINE; type++) {
        if (shelf_parse(type, name, &item)) {
            shelf_name(type, &item, again);
            fuzz_check(strcmp(name, again) == 0 && item.number >= 0 && item.bytes >= 0);
        }
    }
    free(name);
    return 0;
}
