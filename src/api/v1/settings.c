/* Cluster API /v1 about the settings of the whole cluster. */
#include "api/v1/cluster.h"

/* The leader decides which settings need the local socket. */
static json_t *caller_args(const struct api_req *r)
{
    return r->local ? json_pack("{s:b}", "local", true) : json_object();
}

void api_settings(struct api_req *r)
{
    api_cluster_call(r, "setting.list", caller_args(r), 200);
}

/* {"value": ...}; null: the hosts' settings files count again. */
void api_setting_put(struct api_req *r)
{
    json_t *value = json_object_get(r->body, "value");
    if (value == NULL || json_object_size(r->body) != 1) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object with a value.");
        return;
    }
    json_t *args = caller_args(r);
    (void)json_set_str(args, "name", r->args[0]);
    (void)json_object_set(args, "value", value);
    api_cluster_call(r, "setting.put", args, 204);
}

void api_settings_adopt(struct api_req *r)
{
    api_cluster_call(r, "setting.adopt", NULL, 200);
}

void api_settings_confirm(struct api_req *r)
{
    api_cluster_call(r, "setting.confirm", NULL, 200);
}
