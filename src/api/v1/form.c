#include "api/v1/form.h"

#include <string.h>

#include "api/image/face.h"
#include "image/compare/base.h"
#include "image/upload/ledger.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/image/missing_chunks.h"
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

static bool number_param(const struct api_req *r, const char *name, int64_t least, int64_t *out)
{
    const char *text = api_param(r, name);
    return text != NULL && str_to_i64(text, least, INT64_MAX, out) == 0;
}

bool form_take_sha512(struct image_stored_form *form, const char *text)
{
    return text != NULL && str_copy(form->sha512, sizeof(form->sha512), text) &&
           strspn(text, "0123456789abcdef") == sizeof(form->sha512) - 1;
}

static int read_form(const struct api_req *r, struct image_stored_form *out, struct err *err)
{
    int64_t chunk_bytes = 0;
    out->added = -1;
    if (!number_param(r, "size", 1, &out->size) ||
        !number_param(r, "chunk_bytes", 1, &chunk_bytes) ||
        (api_param(r, "added") != NULL && !number_param(r, "added", -1, &out->added)) ||
        !form_take_sha512(out, api_param(r, "sha512"))) {
        return err_set(err, TSR_EINVAL,
                       "A stored form needs the image's size, its sha512 and its chunk_bytes.");
    }
    return image_chunks_check_form(r->o->image, chunk_bytes, true, err);
}

void form_put_stored(struct api_req *r)
{
    const char *dry_run = api_param(r, "dry_run");
    struct image_stored_form form;
    struct err err = {0};
    int rv = read_form(r, &form, &err);
    if (rv == 0 && dry_run != NULL && strcmp(dry_run, "true") == 0) {
        if ((rv = upload_check_free(r->o->image, &r->caller, r->args[0], &err)) == 0) {
            api_empty(r, 204);
            return;
        }
    } else if (rv == 0 && http_content_length(r->http) <= 0) {
        rv = err_set(&err, TSR_EINVAL, "A stored form needs a Content-Length.");
    }
    if (rv != 0) {
        api_error(r, rv, &err);
    } else if (!image_awaits_abort(r, r->args[0], form_put_stored)) {
        api_image_upload_stored(r, &form);
    }
}
