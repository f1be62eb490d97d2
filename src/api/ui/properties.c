/* The command warns of values that Nova rejects from a table that is linked into it. The web UI
 * cannot link it, so it asks a host. Nothing is read from the store or changed. */
#include "api/ui/properties.h"

#include "tessera/inspect/property.h"

static int list_rejected(json_t *properties, json_t *out)
{
    const char *key;
    json_t *member;
    json_object_foreach(properties, key, member)
    {
        const char *value = json_string_value(member);
        const char *accepted = value != NULL ? property_expected(key, value) : NULL;
        if (accepted != NULL &&
            json_array_append_new(out, json_pack("{s:s,s:O,s:s}", "property", key, "value", member,
                                                 "accepted", accepted)) != 0) {
            return TSR_ENOMEM;
        }
    }
    return 0;
}

void properties_check(struct api_req *r)
{
    json_t *properties = json_obj(r->body, "properties");
    if (properties == NULL) {
        api_errorf(r, TSR_EINVAL, "properties must be an object of names and values.");
        return;
    }
    json_auto_t *rejected = json_array();
    int rv = rejected != NULL ? list_rejected(properties, rejected) : TSR_ENOMEM;
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    api_json(r, 200, json_pack("{s:O}", "rejected", rejected));
}
