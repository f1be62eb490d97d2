#include "tessera/identity/keystone_registration.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

enum { REGIONS_MAX = 1000, URL_TEXT = 1100 };

/* --- the store ------------------------------------------------------------------------------ */

int keystone_registration_list(struct meta_view *view, json_t **list_out)
{
    return meta_dir_list(view, DIR_REGISTRATION, "", "", REGIONS_MAX, list_out);
}

static void add_url(json_t *urls, const char *url)
{
    if (url != NULL && url[0] != '\0') {
        (void)json_array_append_new(urls, json_string(url));
    }
}

int keystone_registration_host_urls(struct meta_view *view, const char *virtual_url,
                                    json_t **urls_out)
{
    json_auto_t *hosts = NULL;
    int rv = meta_host_list(view, &hosts);
    if (rv != 0) {
        return rv;
    }
    *urls_out = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        add_url(*urls_out, json_str(json_array_get(hosts, i), "api_url"));
    }
    add_url(*urls_out, virtual_url);
    return 0;
}

void keystone_registration_add_urls(const json_t *registration, json_t *urls)
{
    const char *interface;
    json_t *url;
    json_object_foreach(json_obj(registration, "urls"), interface, url)
    {
        add_url(urls, json_string_value(url));
    }
}

/* --- comparing ------------------------------------------------------------------------------ */

static void cut_end(char *text, const char *end)
{
    size_t size = strlen(text), end_size = strlen(end);
    if (size > end_size && strcmp(text + size - end_size, end) == 0) {
        text[size - end_size] = '\0';
    }
}

static void normalize(const char *url, char out[URL_TEXT])
{
    const char *host = strstr(url, "://");
    size_t origin = host != NULL ? (size_t)(host - url) + 3 + strcspn(host + 3, "/") : 0;
    (void)snprintf(out, URL_TEXT, "%.*s", (int)origin, url);
    cut_end(out, host == url + strlen("https") ? ":443" : ":80");
    (void)str_copy(out + strlen(out), URL_TEXT - strlen(out), url + origin);
    cut_end(out, "/");
    cut_end(out, "/v2");
}

static bool is_same_url(const char *one, const char *other)
{
    char a[URL_TEXT], b[URL_TEXT];
    normalize(one, a);
    normalize(other, b);
    return str_ieq(a, b);
}

bool keystone_registration_has_url(const json_t *urls, const char *url)
{
    for (size_t i = 0; i < json_array_size(urls); i++) {
        const char *known = json_string_value(json_array_get(urls, i));
        if (known != NULL && is_same_url(known, url)) {
            return true;
        }
    }
    return false;
}

/* A new array of the URLs that clients find for images. */
static json_t *urls_in(const json_t *catalog, const char *region, const char *interface)
{
    json_t *urls = tsr_need(json_array()), *service, *e;
    size_t i, n;
    json_array_foreach(catalog, i, service)
    {
        bool is_image = strcmp(json_str_or(service, "type", ""), "image") == 0;
        json_array_foreach(is_image ? json_arr(service, "endpoints") : NULL, n, e)
        {
            if (strcmp(json_str_or(e, "region_id", json_str_or(e, "region", "")), region) == 0 &&
                strcmp(json_str_or(e, "interface", ""), interface) == 0) {
                add_url(urls, json_str(e, "url"));
            }
        }
    }
    return urls;
}

void keystone_registration_follow(json_t *registration, const json_t *catalog,
                                  const json_t *host_urls)
{
    static const char *const interfaces[] = {"public", "internal"};
    json_t *urls = json_obj(registration, "urls");
    for (size_t i = 0; i < array_len(interfaces); i++) {
        json_auto_t *found = urls_in(catalog, json_str_or(registration, "id", ""), interfaces[i]);
        json_t *url = json_array_size(found) == 1 ? json_array_get(found, 0) : NULL;
        if (url != NULL && keystone_registration_has_url(host_urls, json_string_value(url)) &&
            keystone_registration_has_url(host_urls, json_str_or(urls, interfaces[i], ""))) {
            (void)json_object_set(urls, interfaces[i], url);
        }
    }
}

/* @moves_to is NULL except for the admin endpoint, which may also be absent: deployment tools such
 * as Kolla do without one. */
static void compare_interface(const json_t *registration, const json_t *catalog,
                              const char *interface, const json_t *moves_to, struct buf *text)
{
    const char *region = json_str_or(registration, "id", "");
    const char *wanted = json_str_or(json_obj(registration, "urls"), interface, "");
    const char *stray = NULL, *other = NULL;
    json_auto_t *found = urls_in(catalog, region, interface);
    bool present = false;
    for (size_t i = 0; i < json_array_size(found); i++) {
        const char *url = json_string_value(json_array_get(found, i));
        if (is_same_url(url, wanted) || keystone_registration_has_url(moves_to, url)) {
            present = true;
        } else if (keystone_registration_has_url(json_arr(registration, "others"), url)) {
            other = url;
        } else {
            stray = url;
        }
    }
    const char *wrong = stray != NULL || present ? stray : other;
    const char *separator = text->size > 0 ? "; " : "";
    if (wrong != NULL) {
        (void)buf_printf(text, "%s%s %s endpoint of region %s is %s instead of %s", separator,
                         present ? "a second" : "the", interface, region, wrong, wanted);
    } else if (!present && moves_to == NULL) {
        (void)buf_printf(text, "%sthe %s endpoint of region %s, %s, is missing or disabled",
                         separator, interface, region, wanted);
    }
}

void keystone_registration_compare(const json_t *registration, const json_t *catalog,
                                   const json_t *host_urls, struct buf *text)
{
    compare_interface(registration, catalog, "public", NULL, text);
    compare_interface(registration, catalog, "internal", NULL, text);
    compare_interface(registration, catalog, "admin", host_urls, text);
}
