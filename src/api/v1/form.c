#include "api/v1/form.h"

#include <string.h>

#include "image/compare/base.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/image_form.h"

bool form_stored_is_asked(struct api_req *r)
{
    const char *form = api_param(r, "form");
    return form != NULL && strcmp(form, "stored") == 0;
}

/* The checksums are those of the image, and must not be sent with other bytes. */
json_t *form_stored_record(const json_t *record)
{
    json_t *stored = tsr_need(json_deep_copy(record));
    if (image_form_is_mapped(record)) {
        (void)json_set_int(stored, "size", image_form_length(record));
        (void)json_object_del(stored, IMAGE_FORM_MAP);
        (void)json_object_del(stored, "checksum");
        (void)json_object_del(stored, "os_hash_value");
    }
    return stored;
}

/* A site that has the stored form already must be able to repair it, whatever the setting is now.
 */
static bool names_manifest(struct api_req *r, const json_t *record)
{
    const char *name = api_param(r, "manifest");
    return name != NULL && strcmp(name, json_str_or(record, "manifest", "")) == 0;
}

json_t *form_asked_record(struct api_req *r, json_t *record)
{
    if (!image_form_is_mapped(record) || !form_stored_is_asked(r)) {
        return json_incref(record);
    }
    if (!r->caller.local_admin && !caller_is_admin(&r->caller)) {
        api_errorf(r, TSR_EFORBIDDEN, "Only administrators may read the stored form of an image.");
        return NULL;
    }
    if (!base_sharing_is_on(r->o->image) && !names_manifest(r, record)) {
        api_errorf(r, TSR_ECONFLICT,
                   "The stored form is not given out while share_snapshot_blocks is off.");
        return NULL;
    }
    return form_stored_record(record);
}

bool form_take_sha512(struct image_stored_form *form, const char *text)
{
    return text != NULL && str_copy(form->sha512, sizeof(form->sha512), text) &&
           strspn(text, "0123456789abcdef") == sizeof(form->sha512) - 1;
}
