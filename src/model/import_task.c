#include "tessera/model/import_task.h"

#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/str.h"

/* An import that crashes its host should not do that to the whole cluster. */
enum { CRASHES_MAX = 2 };

static const json_t *method_of(const json_t *task)
{
    return json_obj(json_obj(json_obj(task, "input"), "import_req"), "method");
}

static bool has_method(const json_t *task, const char *name)
{
    return strcmp(json_str_or(method_of(task), "name", ""), name) == 0;
}

const char *import_task_original_of(const json_t *method)
{
    const char *url = json_str_or(method, "uri", "");
    bool copies = strcmp(json_str_or(method, "name", ""), "web-download") == 0 &&
                  str_starts(url, IMPORT_TASK_OWN_SCHEME);
    return copies ? strrchr(url, '/') + 1 : NULL;
}

const char *import_task_original(const json_t *task)
{
    return import_task_original_of(method_of(task));
}

const char *import_task_why_bound(const json_t *task)
{
    if (import_task_original(task) != NULL) {
        return "The host that was making the copy has stopped, and no other takes a copy over. "
               "Start it again.";
    }
    if (has_method(task, "glance-download")) {
        return "The host that received the request has failed, and the user's token for the "
               "other region is gone with it. Start the import again.";
    }
    return NULL;
}

const char *import_task_why_ended(const json_t *task, int64_t epoch)
{
    const char *bound = import_task_why_bound(task);
    int64_t crashes = epoch - (int64_t)json_array_size(json_arr(task, "stops"));
    if (bound == NULL && crashes >= CRASHES_MAX) {
        return "The import was interrupted twice because the hosts that ran it stopped. "
               "Start it again.";
    }
    return bound;
}

bool import_task_has_stop(const json_t *task, int64_t epoch)
{
    const json_t *stops = json_arr(task, "stops");
    for (size_t i = 0; i < json_array_size(stops); i++) {
        if (json_integer_value(json_array_get(stops, i)) == epoch) {
            return true;
        }
    }
    return false;
}

void import_task_add_stop(json_t *task, int64_t epoch)
{
    if (task == NULL || import_task_has_stop(task, epoch)) {
        return;
    }
    if (json_arr(task, "stops") == NULL) {
        (void)json_object_set_new(task, "stops", tsr_need(json_array()));
    }
    (void)json_array_append_new(json_arr(task, "stops"), tsr_need(json_integer(epoch)));
}
