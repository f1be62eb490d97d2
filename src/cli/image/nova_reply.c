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

/* The rest of the link is of no use, because its host can be wrong behind a proxy. */
static bool copy_marker(const char *link, char out[NOVA_MARKER_TEXT])
{
    const char *at = strchr(link, '?');
    while (at != NULL && !str_starts(at + 1, "marker=")) {
        at = strchr(at + 1, '&');
    }
    const char *marker = at != NULL ? at + strlen("&marker=") : "";
    size_t length = strcspn(marker, "&#");
    if (length == 0 || length >= NOVA_MARKER_TEXT) {
        return false;
    }
    memcpy(out, marker, length);
    out[length] = '\0';
    return true;
}

static bool read_links(const json_t *links, char marker_out[NOVA_MARKER_TEXT])
{
    for (size_t i = 0; i < json_array_size(links); i++) {
        const json_t *link = json_array_get(links, i);
        if (strcmp(json_str_or(link, "rel", ""), "next") == 0) {
            return copy_marker(json_str_or(link, "href", ""), marker_out);
        }
    }
    return links == NULL || json_is_null(links) || json_is_array(links);
}

int nova_reply_page(const json_t *reply, const char *name, char marker_out[NOVA_MARKER_TEXT],
                    struct err *err)
{
    const json_t *servers = json_arr(reply, "servers");
    marker_out[0] = '\0';
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        bool on_volume = strcmp(json_str_or(server, "image", "?"), "") == 0;
        if (!on_volume && !has_text(json_obj(server, "image"), "id")) {
            return err_set(err, TSR_EUNAVAILABLE,
                           "%s does not tell the image of server %s, whose cell may be down", name,
                           json_str_or(server, "id", "?"));
        }
        if (!has_text(server, "id") || !has_text(server, "status")) {
            return unreadable(name, err);
        }
    }
    bool whole = servers != NULL && read_links(json_object_get(reply, "servers_links"), marker_out);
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
