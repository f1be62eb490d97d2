#include "cluster/status/image_name.h"

#include <string.h>

#include "tessera/base/quote.h"
#include "tessera/base/str.h"

static bool parentheses_pair(const char *text)
{
    int open = 0;
    for (; *text != '\0' && open >= 0; text++) {
        open += (*text == '(') - (*text == ')');
    }
    return open == 0;
}

void image_name_shown(const struct meta_text *record, char out[IMAGE_NAME_SHOWN])
{
    static const char *const members[] = {"name", NULL};
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    const char *name = json_str_or(image, "name", "");
    size_t size = 0;
    while (size < IMAGE_NAME_SHOWN - sizeof("...") && name[size] != '\0') {
        out[size] = name[size];
        size++;
    }
    while (!utf8_valid(out, size)) {
        size--; /* do not cut within a character */
    }
    memcpy(out + size, name[size] != '\0' ? "..." : "", name[size] != '\0' ? 4 : 1);
    if (!parentheses_pair(text_replace_controls(out, ' '))) {
        for (char *at = out; (at = strpbrk(at, "()")) != NULL;) {
            *at = *at == '(' ? '[' : ']';
        }
    }
}
