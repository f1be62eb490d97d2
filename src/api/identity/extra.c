/* Properties that the service does not know, such as those of `openstack project set --property`.
 * It stores and shows texts, numbers and booleans, as Keystone does. */
#include "api/identity/face.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { EXTRA_MAX = 64, KEY_MAX = 255, TEXT_MAX = 1024 };

/* Whether users, projects or domains have a field of that name, or a request or reply about them.
 */
static bool is_field(const char *key)
{
    static const char *const fields[] = {
        "id",      "name",      "description",         "enabled",           "domain_id",
        "tags",    "options",   "parent_id",           "is_domain",         "explicit_domain_id",
        "links",   "parents",   "password_expires_at", "original_password", "password",
        "subtree", "federated",
    };
    bool found = false;
    for (size_t i = 0; i < array_len(fields); i++) {
        found = found || strcmp(key, fields[i]) == 0;
    }
    return found;
}

static bool is_own(const char *key, const char *const *own)
{
    while (own != NULL && *own != NULL && strcmp(*own, key) != 0) {
        own++;
    }
    return own != NULL && *own != NULL;
}

/* Whether there is room for it. Requests of the first release had any fields, so one that does not
 * fit is ignored, as all were then. */
static bool fits(const json_t *extra, const char *key, const json_t *value)
{
    bool room = json_object_get(extra, key) != NULL || json_object_size(extra) < EXTRA_MAX;
    const char *text = json_is_string(value) ? json_string_value(value) : "";
    return room && utf8_length(key) <= KEY_MAX && utf8_length(text) <= TEXT_MAX;
}

void ident_extra_put(const json_t *given, const char *const *own, json_t *record)
{
    json_t *old = json_obj(record, "extra");
    json_auto_t *extra = old != NULL ? json_copy(old) : json_object();
    json_t *value;
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)given, key, value)
    {
        if (is_field(key) || is_own(key, own) || json_is_object(value) || json_is_array(value)) {
            continue;
        }
        if (json_is_null(value)) {
            (void)json_object_del(extra, key);
        } else if (fits(extra, key, value)) {
            (void)json_object_set(extra, key, value);
        }
    }
    if (old != NULL || json_object_size(extra) > 0) {
        (void)json_object_set(record, "extra", extra);
    }
}

void ident_extra_show(const json_t *record, json_t *shown)
{
    (void)json_object_update_missing(shown, json_obj(record, "extra"));
}
