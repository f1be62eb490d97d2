#include "tessera/client/settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { KEY_ROOM = 128 };

/* --- reading -------------------------------------------------------------------------------- */

static void replace_dashes(char *key)
{
    for (char *dash = strchr(key, '-'); dash != NULL; dash = strchr(dash, '-')) {
        *dash = '_';
    }
}

const char *settings_text(const json_t *cloud, const char *key)
{
    const char *text = json_str(cloud, key);
    return text != NULL && text[0] != '\0' ? text : NULL;
}

const char *settings_service_text(const json_t *cloud, const char *type, const char *key)
{
    char name[KEY_ROOM];
    (void)snprintf(name, sizeof(name), "%.60s_%.60s", type, key);
    replace_dashes(name);
    return settings_text(cloud, name);
}

static bool has(const json_t *cloud, const char *key)
{
    return settings_text(cloud, key) != NULL;
}

static bool is_one_of(const json_t *cloud, const char *key, const char *const *words)
{
    while (*words != NULL && !str_ieq(json_str_or(cloud, key, ""), *words)) {
        words++;
    }
    return *words != NULL;
}

static const char *const no[] = {"false", "no", "off", NULL};
static const char *const yes[] = {"true", "yes", "on", NULL};

bool settings_verifies(const json_t *cloud)
{
    return !is_one_of(cloud, "verify", no) && !is_one_of(cloud, "insecure", yes);
}

enum settings_method settings_method(const json_t *cloud)
{
    static const char *const passwords[] = {"password", "v3password", "v2password", NULL};
    static const char *const tokens[] = {"token", "v3token", "v2token", NULL};
    static const char *const fixed[] = {"admin_token", "token_endpoint", NULL};
    static const char *const others[] = {"", "v3applicationcredential", NULL};
    bool token = has(cloud, "token"), password = has(cloud, "password");
    bool wants_password = is_one_of(cloud, "auth_type", passwords);
    bool wants_token = is_one_of(cloud, "auth_type", tokens);
    if (is_one_of(cloud, "auth_type", fixed)) {
        return has(cloud, "endpoint") || !has(cloud, "auth_url") ? CLOUDS_FIXED_TOKEN
                                                                 : CLOUDS_TOKEN;
    }
    if (!wants_password && !wants_token && !is_one_of(cloud, "auth_type", others)) {
        return CLOUDS_UNSUPPORTED;
    }
    if ((wants_password && password) || (wants_token && token)) {
        return wants_token ? CLOUDS_TOKEN : CLOUDS_PASSWORD;
    }
    /* The type leaves it open, so the secrets that are there decide. */
    if (has(cloud, "application_credential_id") || has(cloud, "application_credential_name")) {
        return CLOUDS_CREDENTIAL;
    }
    if (token && has(cloud, "endpoint") && !has(cloud, "auth_url")) {
        return CLOUDS_FIXED_TOKEN;
    }
    return (token || wants_token) && !password ? CLOUDS_TOKEN : CLOUDS_PASSWORD;
}

/* --- layers --------------------------------------------------------------------------------- */

static void copy_members(json_t *to, json_t *from)
{
    const char *key;
    json_t *value;
    json_object_foreach(from, key, value)
    {
        char name[KEY_ROOM];
        if (str_copy(name, sizeof(name), key) && strcmp(key, "auth") != 0) {
            replace_dashes(name);
            (void)json_object_set(to, name, value);
        }
    }
}

static void set_if_missing(json_t *cloud, const char *key, const char *other_key)
{
    if (!has(cloud, key) && has(cloud, other_key)) {
        (void)json_object_set(cloud, key, json_object_get(cloud, other_key));
    }
}

void settings_overlay(json_t *cloud, json_t *entry)
{
    static const struct {
        const char *name, *old;
    } aliases[] = {
        {"project_id", "tenant_id"},
        {"project_name", "tenant_name"},
        {"username", "user_name"},
        {"token", "auth_token"},
        {"interface", "endpoint_type"},
        {"image_interface", "image_endpoint_type"},
        {"image_endpoint_override", "image_endpoint"},
    };
    json_auto_t *layer = tsr_need(json_object());
    copy_members(layer, entry);
    copy_members(layer, json_obj(entry, "auth"));
    for (size_t i = 0; i < array_len(aliases); i++) {
        set_if_missing(layer, aliases[i].name, aliases[i].old);
    }
    if (json_object_get(layer, "regions") != NULL) {
        (void)json_object_del(cloud, "region_name"); /* the list replaces a profile's region */
    }
    (void)json_object_update(cloud, layer);
}

/* An item of `regions` is a name, or {name, values}. */
static const char *region_name(const json_t *item)
{
    return json_is_string(item) ? json_string_value(item) : json_str_or(item, "name", "");
}

int settings_select_region(json_t *cloud, const char *wanted, struct err *err)
{
    char name[256];
    json_t *list = json_arr(cloud, "regions");
    json_auto_t *values = NULL;
    list = list != NULL ? list : json_arr(cloud, "region_name");
    wanted = wanted != NULL ? wanted : settings_text(cloud, "region_name");
    wanted = wanted != NULL ? wanted : region_name(json_array_get(list, 0));
    if (!str_copy(name, sizeof(name), wanted)) {
        return err_set(err, TSR_EINVAL, "the name of the region is too long");
    }
    name[strcspn(name, ",")] = '\0'; /* an old form of the list */
    for (size_t i = 0; i < json_array_size(list) && values == NULL; i++) {
        if (strcmp(region_name(json_array_get(list, i)), name) == 0) {
            values = json_incref(json_obj(json_array_get(list, i), "values"));
        }
    }
    settings_overlay(cloud, values);
    return json_set_str(cloud, "region_name", name);
}

/* --- the result ----------------------------------------------------------------------------- */

/* Replaces "{region_name}" and the like with those settings, and "~/" with the home folder. */
static void expand(json_t *cloud, const char *key)
{
    const char *at = json_str_or(cloud, key, ""), *home = getenv("HOME");
    buf_auto_t out = {0};
    if (str_starts(at, "~/") && home != NULL) {
        (void)buf_append_str(&out, home);
        at++;
    }
    while (*at != '\0') {
        char name[KEY_ROOM] = "";
        size_t size = *at == '{' ? strcspn(at, "}") : 0;
        if (size > 1 && size < sizeof(name) && at[size] == '}') {
            memcpy(name, at + 1, size - 1);
        }
        const char *value = name[0] != '\0' ? json_str(cloud, name) : NULL;
        (void)(value != NULL ? buf_append_str(&out, value) : buf_append(&out, at, 1));
        at += value != NULL ? size + 1 : 1;
    }
    if (out.failed) {
        tsr_out_of_memory();
    }
    if (out.size > 0) {
        (void)json_set_str(cloud, key, out.data);
    }
}

static void expand_all(json_t *cloud)
{
    static const char *const keys[] = {"auth_url", "cacert", "cert", "key"};
    const char *key;
    json_t *value;
    for (size_t i = 0; i < array_len(keys); i++) {
        expand(cloud, keys[i]);
    }
    json_object_foreach(cloud, key, value)
    {
        if (strstr(key, "endpoint") != NULL) {
            expand(cloud, key); /* replaces a value, which does not disturb the loop */
        }
    }
}

/* A list or mapping in such a place would count as "not set", and so select something else. */
static int check_texts(const json_t *cloud, struct err *err)
{
    static const char *const keys[] = {"auth_url",  "auth_type",  "username",
                                       "password",  "project_id", "project_name",
                                       "interface", "cacert",     "image_endpoint_override"};
    for (size_t i = 0; i < array_len(keys); i++) {
        if (json_arr(cloud, keys[i]) != NULL || json_obj(cloud, keys[i]) != NULL) {
            return err_set(err, TSR_EINVAL,
                           "%s must be a single value; quote it if it begins with [ or {", keys[i]);
        }
    }
    return 0;
}

int settings_finish(json_t *cloud, struct err *err)
{
    enum settings_method method = settings_method(cloud);
    int rv = check_texts(cloud, err);
    if (rv != 0) {
        return rv;
    }
    if (method == CLOUDS_UNSUPPORTED) {
        return err_set(err, TSR_EINVAL,
                       "auth_type %.40s is not supported: use an application credential, or "
                       "v3token with a token from `openstack token issue`",
                       json_str_or(cloud, "auth_type", ""));
    }
    if (method == CLOUDS_FIXED_TOKEN && (!has(cloud, "endpoint") || !has(cloud, "token"))) {
        return err_set(err, TSR_EINVAL, "auth_type admin_token needs an endpoint and a token");
    }
    if (method != CLOUDS_FIXED_TOKEN && !has(cloud, "auth_url")) {
        return err_set(err, TSR_EINVAL, "there is no auth_url");
    }
    /* Any other text is the path of the authorities. A number is a truth value, too. */
    const char *verify = json_str_or(cloud, "verify", "");
    if (!is_one_of(cloud, "verify", no) && !is_one_of(cloud, "verify", yes) &&
        verify[strspn(verify, "0123456789")] != '\0') {
        set_if_missing(cloud, "cacert", "verify");
    }
    expand_all(cloud);
    return 0;
}
