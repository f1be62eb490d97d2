#include "image/verdict.h"

#include <stdio.h>

#include "tessera/base/json.h"
#include "tessera/base/log.h"

bool verdict_marked(const json_t *image)
{
    const json_t *props = json_obj(image, "props");
    return json_object_get(props, IMAGE_DATA_IS) != NULL ||
           json_object_get(props, IMAGE_MISSING_BYTES) != NULL;
}

void verdict_log(const char *id, const struct inspect *inspect)
{
    const struct inspect_verdict *v = inspect != NULL ? inspect_verdict(inspect) : NULL;
    if (v != NULL && v->data_is[0] != 0) {
        log_warn("image", "image=%s is declared raw, but its data is %s: no guest can boot it", id,
                 v->data_is);
    }
    if (v != NULL && v->missing_bytes > 0) {
        log_warn("image", "image=%s is at least %llu bytes shorter than its own tables say", id,
                 (unsigned long long)v->missing_bytes);
    }
}

/* Sets the mark @name, or removes it if @value is empty. */
static int mark(json_t *set, json_t *unset, const char *name, const char *value)
{
    return value[0] != 0 ? json_object_set_new(set, name, json_string(value))
                         : json_array_append_new(unset, json_string(name));
}

json_t *verdict_command(json_t *command, const struct inspect *inspect, bool marked, json_t *props)
{
    static const struct inspect_verdict good;
    const struct inspect_verdict *v = inspect != NULL ? inspect_verdict(inspect) : &good;
    char missing[24] = "";
    if (command == NULL ||
        (v->data_is[0] == 0 && v->missing_bytes == 0 && !marked && json_object_size(props) == 0)) {
        json_decref(props);
        return command;
    }
    if (v->missing_bytes > 0) {
        (void)snprintf(missing, sizeof(missing), "%llu", (unsigned long long)v->missing_bytes);
    }
    json_t *set = props != NULL ? props : json_object(), *unset = json_array(), *batch = NULL;
    if (mark(set, unset, IMAGE_DATA_IS, v->data_is) == 0 &&
        mark(set, unset, IMAGE_MISSING_BYTES, missing) == 0) {
        batch = json_pack("{s:s, s:[O, {s:s, s:s, s:{}, s:O, s:O}]}", "op", "batch", "commands",
                          command, "op", "image.update", "id", json_str(command, "id"), "set",
                          "props_set", set, "props_unset", unset);
    }
    json_decref(command);
    json_decref(set);
    json_decref(unset);
    return batch;
}
