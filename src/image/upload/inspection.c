#include "image/upload/inspection.h"

#include <stdio.h>
#include <string.h>

#include "image/change.h"
#include "image/upload/hosts.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/image/examine.h"

enum { MARK_MAX = 64 };

void declared_of(const json_t *record, struct declared *out)
{
    const json_t *props = json_obj(record, "props");
    (void)str_copy(out->disk_format, sizeof(out->disk_format),
                   json_str_or(record, "disk_format", ""));
    (void)str_copy(out->container_format, sizeof(out->container_format),
                   json_str_or(record, "container_format", ""));
    /* Nova makes images without data, as qcow2, for snapshots of servers that boot from volumes.
     * Their properties name the snapshots of the volumes. */
    out->may_be_empty = json_object_get(props, "block_device_mapping") != NULL ||
                        strcmp(json_str_or(props, "image_type", ""), "snapshot") == 0;
    out->marked = json_object_get(props, IMAGE_DATA_IS) != NULL;
}

int inspection_begin(struct inspection *s, const struct image_ctx *ctx,
                     const struct declared *declared)
{
    s->declared = *declared;
    s->inspect = upload_inspect_new(ctx, s->declared.disk_format, s->declared.container_format);
    if (s->inspect != NULL && declared->may_be_empty) {
        inspect_may_be_empty(s->inspect);
    }
    return s->inspect != NULL ? 0 : TSR_ENOMEM;
}

int inspection_write(struct inspection *s, const void *data, size_t size, struct err *err)
{
    return s->inspect != NULL ? inspect_write(s->inspect, data, size, err) : 0;
}

int inspection_finish(struct inspection *s, uint64_t size, struct err *err)
{
    return s->inspect != NULL ? inspect_finish(s->inspect, size, &s->virtual_size, err) : 0;
}

bool inspection_knows_rest(const struct inspection *s)
{
    return s->inspect != NULL && inspect_knows_rest(s->inspect);
}

/* Whether the image needs a mark. Of "an OVA: import the disk that is in it", @out gets the part
 * before the colon. */
static bool mark_of(const struct inspection *s, char out[MARK_MAX])
{
    const char *wrong = s->inspect != NULL ? inspect_wrong_raw(s->inspect) : NULL;
    if (wrong != NULL) {
        (void)snprintf(out, MARK_MAX, "%.*s", (int)strcspn(wrong, ":"), wrong);
    }
    return wrong != NULL;
}

json_t *inspection_apply(const struct inspection *s, json_t *command)
{
    char mark[MARK_MAX];
    const char *id = json_str(command, "id");
    if (command == NULL || s->inspect == NULL) {
        return command;
    }
    (void)json_set_str(command, "disk_format", s->declared.disk_format);
    (void)json_set_str(command, "container_format", s->declared.container_format);
    if (mark_of(s, mark)) {
        return change_batch(command, SIZE_MAX,
                            json_pack("{s:s, s:s, s:{}, s:{s:s}, s:[]}", "op", "image.update", "id",
                                      id, "set", "props_set", IMAGE_DATA_IS, mark, "props_unset"));
    }
    if (s->declared.marked) {
        return change_batch(command, SIZE_MAX,
                            json_pack("{s:s, s:s, s:{}, s:{}, s:[s]}", "op", "image.update", "id",
                                      id, "set", "props_set", "props_unset", IMAGE_DATA_IS));
    }
    return command;
}

void inspection_log(const struct inspection *s, const char *id)
{
    char mark[MARK_MAX];
    if (mark_of(s, mark)) {
        log_warn("image", "image=%s is declared raw, but its data is %s: no guest can boot it", id,
                 mark);
    }
}

void inspection_end(struct inspection *s)
{
    inspect_free(s->inspect);
    s->inspect = NULL;
}
