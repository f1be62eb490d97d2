#include "cli/image/short_id.h"

#include <string.h>

#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/width.h"

const char *short_id_end(const json_t *image, size_t length)
{
    const char *id = json_str_or(image, "id", "");
    return strlen(id) > length ? id + strlen(id) - length : id;
}

/* The shortest end of the ids that tells the images apart. Their start would not, because it is the
 * time at which they were made. Each length begins behind a hyphen, or within the last group. */
static size_t distinct_length(const json_t *images)
{
    static const size_t lengths[] = {8, 12, 17, 22, 27};
    for (size_t n = 0; n < array_len(lengths); n++) {
        json_auto_t *seen = json_object();
        for (size_t i = 0; i < json_array_size(images); i++) {
            (void)json_set_bool(seen, short_id_end(json_array_get(images, i), lengths[n]), true);
        }
        if (json_object_size(seen) == json_array_size(images)) {
            return lengths[n];
        }
    }
    return UUID_TEXT;
}

size_t short_id_length(const json_t *images, size_t other_columns)
{
    size_t screen = table_screen_width(), widest = 0;
    for (size_t i = 0; i < json_array_size(images); i++) {
        size_t width = text_width(json_str_or(json_array_get(images, i), "name", ""));
        widest = width > widest ? width : widest;
    }
    bool fits = screen == 0 || UUID_TEXT + widest + other_columns <= screen;
    return fits ? UUID_TEXT : distinct_length(images);
}
