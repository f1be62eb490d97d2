/* Which kind of request a route serves, for the histograms of /metrics. See face.h. */
#include "api/face.h"

#include <string.h>

#include "tessera/base/str.h"

static bool ends_with(const char *text, const char *end)
{
    size_t size = strlen(text), end_size = strlen(end);
    return size >= end_size && memcmp(text + size - end_size, end, end_size) == 0;
}

static enum request_kind kind_of_image_route(const struct api_route *route)
{
    if (route->method != HTTP_METHOD_GET) {
        return REQUEST_change;
    }
    return ends_with(route->pattern, "{}") ? REQUEST_show : REQUEST_list;
}

enum request_kind api_request_kind(const struct api_route *route)
{
    const char *path = route->pattern;
    if ((route->flags & (API_DATA | API_HEAR_OUT)) != 0) {
        return REQUEST_upload;
    }
    if (route->method == HTTP_METHOD_GET &&
        (ends_with(path, "/file") || ends_with(path, "/compressed") || ends_with(path, "/data") ||
         (route->flags & (API_TICKET | API_LINK)) != 0)) {
        return REQUEST_download;
    }
    if (str_starts(path, "/identity")) {
        return REQUEST_identity;
    }
    if (str_starts(path, "/v2/") || str_starts(path, "/v1/uploads")) {
        return kind_of_image_route(route);
    }
    if (strcmp(path, "/v1/events") == 0) { /* clients that follow events wait for the next one */
        return REQUEST_KIND_COUNT;
    }
    return str_starts(path, "/v1/") ? REQUEST_cluster : REQUEST_KIND_COUNT;
}

void api_request_timed(const struct api_req *r)
{
    enum request_kind kind =
        r->route != NULL ? api_request_kind(r->route) : REQUEST_KIND_COUNT; /* no such route */
    if (kind != REQUEST_KIND_COUNT) {
        request_time_add(kind, loop_now_ns(r->o->loop) - r->started_ns);
    }
}
