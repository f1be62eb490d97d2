#include "cli/health/checklist.h"

#include <stdio.h>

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

void checklist_print_interrupted(const json_t *status)
{
    const json_t *items = json_arr(status, "setup");
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);
        if (json_bool(item, "interrupted", false)) {
            (void)printf("Note: %s\n", json_str_or(item, "text", ""));
        }
    }
}
