#include "tessera/model/lineage.h"

#include <string.h>

#include "tessera/base/need.h"

json_t *lineage_continued(const json_t *lineage)
{
    const json_t *newest_first = json_arr(lineage, "generations");
    json_t *continued = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(newest_first); i++) {
        const json_t *generation = json_array_get(newest_first, i);
        const char *parent = json_str(generation, "parent");
        /* A takeover that may have lost changes is recorded as a recovery. */
        if (parent == NULL || strcmp(json_str_or(generation, "cause", ""), "takeover") != 0) {
            break;
        }
        json_set_int(continued, parent, json_int(generation, "index", 0));
    }
    return continued;
}
