#include "tessera/model/image_status.h"

#include <string.h>

#include "tessera/base/assert.h"

static const struct {
    enum image_status status;
    const char *name;
} statuses[] = {
    {IMAGE_ACTIVE, "active"},       {IMAGE_QUEUED, "queued"},
    {IMAGE_SAVING, "saving"},       {IMAGE_UPLOADING, "uploading"},
    {IMAGE_IMPORTING, "importing"}, {IMAGE_DEACTIVATED, "deactivated"},
};

const char *image_status_name(enum image_status status)
{
    for (size_t i = 0; i < array_len(statuses); i++) {
        if (statuses[i].status == status) {
            return statuses[i].name;
        }
    }
    tsr_assert(status == IMAGE_STATUS_UNKNOWN); /* a set has no name */
    return "";
}

enum image_status image_status_find(const char *name)
{
    for (size_t i = 0; name != NULL && i < array_len(statuses); i++) {
        if (strcmp(statuses[i].name, name) == 0) {
            return statuses[i].status;
        }
    }
    return IMAGE_STATUS_UNKNOWN;
}

enum image_status image_status_of(const json_t *image)
{
    return image_status_find(json_str(image, "status"));
}

bool image_status_in(const json_t *image, unsigned set)
{
    return ((unsigned)image_status_of(image) & set) != 0;
}
