#include "tessera/image/disk_formats.h"

#include <string.h>

#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/config.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"

bool disk_formats_offer(const struct image_limits *limits, const char *format)
{
    const struct config_list *list = limits->disk_formats;
    if (strcmp(format, "gpt") == 0) {
        return limits->gpt_allowed;
    }
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        if (str_ieq(list->items[i], format)) {
            return true;
        }
    }
    return list == NULL;
}

int disk_formats_check(const struct image_limits *limits, const char *format, struct err *err)
{
    if (format == NULL || disk_formats_offer(limits, format)) {
        return 0;
    }
    if (strcmp(format, "gpt") == 0) {
        return err_blame(err, "disk_format_gpt",
                         err_set(err, TSR_EINVAL, "The disk_format gpt is not enabled here."));
    }
    const struct config_list *list = limits->disk_formats;
    buf_auto_t offered = {0};
    for (size_t i = 0; list != NULL && i < list->count; i++) {
        (void)buf_printf(&offered, "%s%s", i > 0 ? ", " : "", list->items[i]);
    }
    if (buf_append_str(&offered, limits->gpt_allowed ? ", gpt." : ".") != 0 || offered.failed) {
        return TSR_ENOMEM;
    }
    int rv =
        err_set(err, TSR_EINVAL, "The disk_format %s is not enabled here. New images can be %s",
                format, offered.data);
    return err_blame(err, "disk_formats", rv);
}

int disk_formats_check_change(const struct image_limits *limits, const struct caller *caller,
                              const json_t *record, const char *format, struct err *err)
{
    /* Only the mirror can change its copies. A migrated image belongs to its project. */
    bool follows_source = json_obj(record, "mirror") != NULL ||
                          (json_str(record, "origin") != NULL && caller_is_admin(caller));
    bool same = format != NULL && strcmp(format, json_str_or(record, "disk_format", "")) == 0;
    struct image_limits lifted = disk_formats_lifted(limits);
    return disk_formats_check(follows_source || same ? &lifted : limits, format, err);
}

bool disk_formats_begins_provisional(const json_t *properties)
{
    bool backup = strcmp(json_str_or(properties, "image_type", ""), "backup") == 0 &&
                  json_str(properties, IMAGE_FORM_SERVER) != NULL;
    bool of_volumes = json_str(properties, "block_device_mapping") != NULL;
    return (backup || of_volumes) &&
           json_object_get(properties, DISK_FORMATS_STORED_BEFORE) == NULL;
}

bool disk_formats_is_provisional(const json_t *record)
{
    bool copied = json_str(record, "origin") != NULL || json_obj(record, "mirror") != NULL;
    return !copied && !image_status_in(record, IMAGE_COMPLETE) &&
           disk_formats_begins_provisional(json_obj(record, "props"));
}

int disk_formats_check_properties(const struct image_limits *limits, const json_t *record,
                                  const json_t *properties, struct err *err)
{
    bool becomes_final =
        disk_formats_is_provisional(record) && !disk_formats_begins_provisional(properties);
    return becomes_final ? disk_formats_check(limits, json_str(record, "disk_format"), err) : 0;
}

struct image_limits disk_formats_lifted(const struct image_limits *limits)
{
    struct image_limits lifted = *limits;
    lifted.disk_formats = NULL;
    return lifted;
}
