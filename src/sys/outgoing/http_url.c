/* Parses and joins URLs as libcurl will when it calls them, and resolves their hosts. */
#include <ctype.h>
#include <curl/curl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tessera/sys/http_client.h"

static bool url_part(CURLU *u, CURLUPart part, char *out, size_t size)
{
    char *text = NULL;
    if (curl_url_get(u, part, &text, part == CURLUPART_PORT ? CURLU_DEFAULT_PORT : 0) !=
        CURLUE_OK) {
        return false;
    }
    size_t n = strlen(text);
    bool fits = n > 0 && n < size;
    if (fits) {
        memcpy(out, text, n + 1);
    }
    curl_free(text);
    return fits;
}

static bool url_has(CURLU *u, CURLUPart part)
{
    char *text = NULL;
    bool has = curl_url_get(u, part, &text, 0) == CURLUE_OK;
    curl_free(text);
    return has;
}

static void host_plain(char *host)
{
    size_t size = strlen(host);
    if (size > 2 && host[0] == '[' && host[size - 1] == ']') {
        memmove(host, host + 1, size - 2);
        host[size - 2] = 0;
        host[strcspn(host, "%")] = 0; /* a zone is no part of the address */
    }
    for (char *p = host; *p != 0; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
}

/* Requires "scheme://something" without blanks and control characters, because libcurl accepts more
 * than it should. */
static bool url_strict(const char *url)
{
    const char *slashes = strstr(url, "://");
    if (slashes == NULL || slashes[3] == '/') {
        return false;
    }
    for (const char *p = url; *p != 0; p++) {
        if ((unsigned char)*p <= ' ' || *p == 0x7f || *p == '\\') {
            return false;
        }
    }
    return true;
}

int http_client_url_parse(const char *url, struct http_client_url *out)
{
    char port[8];
    memset(out, 0, sizeof *out);
    if (!url_strict(url)) {
        return TSR_EINVAL;
    }
    CURLU *u = curl_url();
    if (u == NULL) {
        return TSR_ENOMEM;
    }
    bool ok = curl_url_set(u, CURLUPART_URL, url, CURLU_NON_SUPPORT_SCHEME) == CURLUE_OK &&
              url_part(u, CURLUPART_SCHEME, out->scheme, sizeof out->scheme) &&
              url_part(u, CURLUPART_HOST, out->host, sizeof out->host) &&
              url_part(u, CURLUPART_PORT, port, sizeof port);
    out->has_user = ok && (url_has(u, CURLUPART_USER) || url_has(u, CURLUPART_PASSWORD));
    curl_url_cleanup(u);
    if (!ok) {
        return TSR_EINVAL;
    }
    host_plain(out->host);
    out->port = (unsigned)strtoul(port, NULL, 10);
    return out->host[0] != 0 && out->port > 0 && out->port <= 65535 ? 0 : TSR_EINVAL;
}

int http_client_url_join(const char *base, const char *location, char **out)
{
    char *text = NULL;
    CURLU *u = curl_url();
    if (u == NULL) {
        return TSR_ENOMEM;
    }
    *out = NULL;
    bool ok = curl_url_set(u, CURLUPART_URL, base, 0) == CURLUE_OK &&
              curl_url_set(u, CURLUPART_URL, location,
                           CURLU_URLENCODE | CURLU_NON_SUPPORT_SCHEME) == CURLUE_OK &&
              curl_url_set(u, CURLUPART_FRAGMENT, NULL, 0) == CURLUE_OK &&
              curl_url_get(u, CURLUPART_URL, &text, 0) == CURLUE_OK;
    if (ok) {
        *out = strdup(text);
    }
    curl_free(text);
    curl_url_cleanup(u);
    return !ok ? TSR_EINVAL : *out == NULL ? TSR_ENOMEM : 0;
}

int http_client_resolve(const char *host, http_client_address_fn allowed, void *arg)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM}, *list = NULL;
    if (getaddrinfo(host, NULL, &hints, &list) != 0 || list == NULL) {
        return TSR_ECONNECT;
    }
    int status = TSR_EFORBIDDEN;
    for (const struct addrinfo *a = list; a != NULL && status != 0; a = a->ai_next) {
        status = allowed(arg, a->ai_addr) ? 0 : TSR_EFORBIDDEN;
    }
    freeaddrinfo(list);
    return status;
}
