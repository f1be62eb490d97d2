#include "tessera/identity/asker.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

json_t *asker_of(const struct caller *caller)
{
    bool usual = strcmp(caller->user_domain_id, "default") == 0;
    const struct {
        const char *key, *value;
    } texts[] = {
        {"user", caller->user_name},        {"user_id", caller->user_id},
        {"project", caller->project_name},  {"project_id", caller->project_id},
        {"request_id", caller->request_id}, {"user_domain", usual ? "" : caller->user_domain_name},
    };
    json_t *who = json_object();
    for (size_t i = 0; i < array_len(texts); i++) {
        if (texts[i].value[0] != '\0') {
            (void)json_set_str(who, texts[i].key, texts[i].value);
        }
    }
    if (caller->host != 0) {
        (void)json_set_int(who, "host", (int64_t)caller->host);
    }
    if (json_object_size(who) == 0) {
        json_decref(who);
        return NULL;
    }
    return who;
}

void asker_read(const json_t *who, struct caller *caller)
{
    (void)str_copy(caller->user_name, sizeof(caller->user_name), json_str_or(who, "user", ""));
    (void)str_copy(caller->user_id, sizeof(caller->user_id), json_str_or(who, "user_id", ""));
    (void)str_copy(caller->user_domain_name, sizeof(caller->user_domain_name),
                   json_str_or(who, "user_domain", ""));
    (void)str_copy(caller->project_name, sizeof(caller->project_name),
                   json_str_or(who, "project", ""));
    (void)str_copy(caller->project_id, sizeof(caller->project_id),
                   json_str_or(who, "project_id", ""));
    (void)str_copy(caller->request_id, sizeof(caller->request_id),
                   json_str_or(who, "request_id", ""));
    caller->host = (uint64_t)json_int(who, "host", 0);
}

void asker_sign(const struct caller *caller, json_t *command)
{
    json_t *who = command != NULL ? asker_of(caller) : NULL;
    if (who != NULL) {
        (void)json_object_set_new(command, "who", who);
    }
}
