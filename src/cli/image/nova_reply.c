#include "cli/image/nova_reply.h"

#include <string.h>

#include "tessera/base/str.h"

static int unreadable(const char *name, struct err *err)
{
    return err_set(err, TSR_EUNAVAILABLE, "the answer of %s cannot be understood", name);
}

static int cell_is_down(const char *name, struct err *err)
{
    return err_set(err, TSR_EUNAVAILABLE, "a cell of %s is down, so its servers cannot be seen",
                   name);
}

static bool has_text(const json_t *item, const char *key)
{
    return json_str_or(item, key, "")[0] != '\0';
}

static bool has_unknown_status(const json_t *item)
{
    return strcmp(json_str_or(item, "status", ""), "UNKNOWN") == 0;
}

int nova_reply_services(const json_t *reply, const char *name, struct err *err)
{
    const json_t *services = json_arr(reply, "services");
    for (size_t i = 0; i < json_array_size(services); i++) {
        if (has_unknown_status(json_array_get(services, i))) {
            return cell_is_down(name, err);
        }
    }
    return services != NULL ? 0 : unreadable(name, err);
}

bool nova_reply_has_next(const json_t *reply)
{
    const json_t *links = json_object_get(reply, "servers_links");
    for (size_t i = 0; i < json_array_size(links); i++) {
        if (strcmp(json_str_or(json_array_get(links, i), "rel", ""), "next") == 0) {
            return true;
        }
    }
    return false;
}

bool nova_reply_is_on_volume(const json_t *server)
{
    return strcmp(json_str_or(server, "image", "?"), "") == 0;
}

int nova_reply_page(const json_t *reply, const char *name, struct err *err)
{
    const json_t *servers = json_arr(reply, "servers");
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        if (!nova_reply_is_on_volume(server) && !has_text(json_obj(server, "image"), "id")) {
            return err_set(err, TSR_EUNAVAILABLE,
                           "%s does not tell the image of server %s, whose cell may be down", name,
                           json_str_or(server, "id", "?"));
        }
        if (!has_text(server, "id") || !has_text(server, "status")) {
            return unreadable(name, err);
        }
    }
    const json_t *links = json_object_get(reply, "servers_links");
    bool whole = servers != NULL && (links == NULL || json_is_null(links) || json_is_array(links));
    return whole ? 0 : unreadable(name, err);
}

bool nova_reply_is_shelved(const json_t *server)
{
    return str_starts(json_str_or(server, "status", ""), "SHELVED") ||
           str_starts(json_str_or(server, "OS-EXT-STS:vm_state", ""), "shelved") ||
           strstr(json_str_or(server, "OS-EXT-STS:task_state", ""), "shelving") != NULL;
}

int nova_reply_server(const json_t *reply, const char *name, struct err *err)
{
    const json_t *server = json_obj(reply, "server");
    if (nova_reply_is_shelved(server)) {
        return 0;
    }
    if (!has_text(server, "status")) {
        return unreadable(name, err);
    }
    return has_unknown_status(server) ? cell_is_down(name, err) : 0;
}
