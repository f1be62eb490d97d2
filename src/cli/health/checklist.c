#include "cli/health/checklist.h"

#include <stdio.h>
#include <string.h>

void checklist_print(const json_t *status)
{
    const json_t *items = json_arr(status, "setup");
    if (json_array_size(items) > 0) {
        (void)puts("\nA safe setup:");
    }
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        bool done = json_bool(item, "done", false);
        (void)printf("  [%c] %s\n", done ? 'x' : ' ', json_str_or(item, "text", ""));
        if (!done) {
            (void)printf("      %s\n", json_str_or(item, "command", ""));
        }
    }
}

bool checklist_is_done(const json_t *status, const char *item)
{
    const json_t *items = json_arr(status, "setup");
    for (size_t i = 0; i < json_array_size(items); i++) {
        if (strcmp(json_str_or(json_array_get(items, i), "item", ""), item) == 0) {
            return json_bool(json_array_get(items, i), "done", false);
        }
    }
    return false;
}
