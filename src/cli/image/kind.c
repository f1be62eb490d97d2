#include "cli/image/kind.h"

#include <string.h>

enum kind kind_named(const char *name)
{
    static const char *const names[KIND_COUNT] = {"image", "snapshot", "backup"};
    enum kind kind = KIND_IMAGE;
    while (kind < KIND_COUNT && strcmp(names[kind], name) != 0) {
        kind++;
    }
    return kind;
}

enum kind kind_of_image(const json_t *image)
{
    enum kind kind = kind_named(json_str_or(image, "image_type", ""));
    return kind != KIND_COUNT ? kind : KIND_IMAGE;
}

bool kind_is_volume_snapshot(const json_t *image)
{
    return json_str(image, "block_device_mapping") != NULL && json_int(image, "size", 0) == 0;
}

bool kind_is_shelved(const json_t *image)
{
    const char *ending = strrchr(json_str_or(image, "name", ""), '-');
    return kind_of_image(image) == KIND_SNAPSHOT && ending != NULL &&
           strcmp(ending, "-shelved") == 0;
}
