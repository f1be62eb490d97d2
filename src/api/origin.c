/* The name with which a client reached this host, and the client's address.
 *
 * Both come from the connection, unless its other end is one of trusted_proxies. Then they come
 * from that proxy's X-Forwarded-Proto, -Host and -For. A proxy appends to the headers that it
 * received, so only the end of each header is its own. The last scheme and name count, and the last
 * address that does not belong to a trusted proxy. Invalid schemes, names and addresses are
 * ignored. */
#include "api/face.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/network.h"
#include "tessera/model/config.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { ITEM_MAX = 256 };

static bool trusts(const struct api_req *r, const char *address)
{
    uint8_t bytes[NETWORK_ADDRESS];
    return network_address(address, bytes) && config_list_has_address(r->o->trusted_proxies, bytes);
}

/* All headers with that name as one list (RFC 9110 section 5.3). The caller frees it. */
static struct buf list_of(const struct api_req *r, const char *header)
{
    struct buf list = {0};
    const char *name, *value;
    for (size_t n = 0; http_header_at(r->http, n, &name, &value); n++) {
        if (str_ieq(name, header)) {
            (void)buf_printf(&list, ",%s", value);
        }
    }
    return list;
}

/* Removes the last item from @list. False: there is none, or it is too long. */
static bool take_last(struct buf *list, char out[ITEM_MAX])
{
    while (list->size > 0 && strchr(" \t,", list->data[list->size - 1]) != NULL) {
        list->data[--list->size] = '\0';
    }
    char *comma = list->size > 0 ? strrchr(list->data, ',') : NULL;
    if (comma == NULL) {
        return false;
    }
    bool whole = str_copy(out, ITEM_MAX, comma + 1 + strspn(comma + 1, " \t"));
    *comma = '\0';
    list->size = (size_t)(comma - list->data);
    return whole;
}

static bool last_of(const struct api_req *r, const char *header, char out[ITEM_MAX])
{
    buf_auto_t list = list_of(r, header);
    return take_last(&list, out);
}

void api_origin(const struct api_req *r, char *out, size_t size)
{
    char own[512], scheme[ITEM_MAX], host[ITEM_MAX];
    http_origin(r->http, own, sizeof(own));
    if (!trusts(r, conn_peer_address(http_conn(r->http)))) {
        (void)str_copy(out, size, own);
        return;
    }
    char *name = strstr(own, "://");
    *name = '\0';
    bool given = last_of(r, "X-Forwarded-Proto", scheme) &&
                 (str_ieq(scheme, "https") || str_ieq(scheme, "http"));
    bool named = last_of(r, "X-Forwarded-Host", host) && http_host_valid(host);
    (void)snprintf(out, size, "%s://%s",
                   !given                     ? own
                   : str_ieq(scheme, "https") ? "https"
                                              : "http",
                   named ? host : name + 3);
}

void api_trim_slashes(char *url)
{
    size_t size = strlen(url);
    while (size > 0 && url[size - 1] == '/') {
        url[--size] = '\0';
    }
}

void api_public_url(const struct api_req *r, char *out, size_t size)
{
    if (r->o->public_endpoint != NULL && r->o->public_endpoint[0] != '\0') {
        (void)str_copy(out, size, r->o->public_endpoint);
        api_trim_slashes(out);
        return;
    }
    api_origin(r, out, size);
}

bool api_segment_known(const char *segment, size_t size)
{
    static const char *const known[] = {"v2",     "identity",    "v1", "metrics",
                                        "health", "healthcheck", "ui", "versions"};
    for (size_t i = 0; i < array_len(known); i++) {
        if (strlen(known[i]) == size && memcmp(known[i], segment, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Does @path begin like paths of our own? */
static bool path_known(const char *path)
{
    return path[0] == '/' &&
           (str_starts(path, "/v2.") || api_segment_known(path + 1, strcspn(path + 1, "/")));
}

/* "$URL/v2/images" begins with two slashes if the URL ends in one. */
static size_t extra_slashes(const char *path)
{
    return path[0] == '/' ? strspn(path + 1, "/") : 0;
}

void api_prefix_skip(const struct api_req *r)
{
    http_path_skip(r->http, extra_slashes(http_path(r->http)));
    const char *url = r->o->public_endpoint != NULL ? r->o->public_endpoint : "";
    const char *host = strstr(url, "://");
    const char *prefix = host != NULL ? strchr(host + 3, '/') : NULL;
    const char *path = http_path(r->http);
    size_t size = prefix != NULL ? strlen(prefix) : 0;
    while (size > 0 && prefix[size - 1] == '/') {
        size--;
    }
    if (size == 0 || strncmp(path, prefix, size) != 0 || path_known(path)) {
        return;
    }
    size += extra_slashes(path + size);
    /* Other paths stay as they are: with a version in Accept, "/images/ID" is one of ours. */
    if (strcmp(path + size, "/") == 0 || path_known(path + size)) {
        http_path_skip(r->http, size);
    }
}

/* network_address does not read the port, so any text could reach the logs in its place. */
static bool is_address(const char *text)
{
    uint8_t bytes[NETWORK_ADDRESS];
    return text[strspn(text, "0123456789abcdefABCDEF.:[]")] == '\0' && network_address(text, bytes);
}

void api_client(const struct api_req *r, char out[API_CLIENT_TEXT])
{
    char item[ITEM_MAX];
    buf_auto_t list = list_of(r, "X-Forwarded-For");
    (void)str_copy(out, API_CLIENT_TEXT, conn_peer_address(http_conn(r->http)));
    while (trusts(r, out) && take_last(&list, item) && is_address(item)) {
        (void)str_copy(out, API_CLIENT_TEXT, item);
    }
}
