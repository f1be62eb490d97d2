#include "cluster/status/image_name.h"

#include <string.h>

#include "tessera/base/str.h"

void image_name_shown(const struct meta_text *record, char out[IMAGE_NAME_SHOWN])
{
    static const char *const members[] = {"name", NULL};
    json_t *image = json_parse_members(record->text, record->size, members);
    const char *name = json_str_or(image, "name", "");
    size_t size = 0;
    while (size < IMAGE_NAME_SHOWN - sizeof("...") && name[size] != '\0') {
        out[size] = name[size];
        if ((unsigned char)name[size] < ' ' || name[size] == 127) {
            out[size] = ' ';
        }
        size++;
    }
    while (!utf8_valid(out, size)) {
        size--; /* do not cut within a character */
    }
    memcpy(out + size, name[size] != '\0' ? "..." : "", name[size] != '\0' ? 4 : 1);
    json_decref(image);
}
