/* Parses the request of POST import. These are pure checks of the body and of the image, in the
 * order in which Glance reports errors. */
#include <string.h>

#include "image/import/job.h"
#include "tessera/model/image_status.h"
#include "tessera/base/str.h"

static int flag_check(const json_t *body, const char *name, struct err *err)
{
    const json_t *v = json_object_get(body, name);
    if (v != NULL && !json_is_boolean(v)) {
        return err_set(err, TSR_EINVAL, "The value of '%s' must be true or false.", name);
    }
    return 0;
}

static int stores_check(const json_t *body, const char *header_store, const char *store_id,
                        const char **unknown_out, struct err *err)
{
    const json_t *stores = json_object_get(body, "stores");
    bool all = json_bool(body, "all_stores", false);
    bool names = stores == NULL || json_is_array(stores);
    for (size_t i = 0; names && i < json_array_size(stores); i++) {
        const char *name = json_string_value(json_array_get(stores, i));
        names = name != NULL;
        *unknown_out = names && strcmp(name, store_id) != 0 ? name : *unknown_out;
    }
    if (!names) {
        return err_set(err, TSR_EINVAL, "'stores' must be a list of names.");
    }
    if (all && (stores != NULL || header_store != NULL)) {
        return err_set(err, TSR_EINVAL, "All_stores parameter can't be used with %s.",
                       stores != NULL ? "'stores'" : "the x-image-meta-store header");
    }
    if (stores != NULL && header_store != NULL) {
        return err_set(err, TSR_EINVAL,
                       "Stores parameter and x-image-meta-store header can't be both specified.");
    }
    if (header_store != NULL && strcmp(header_store, store_id) != 0) {
        *unknown_out = header_store;
    }
    return 0;
}

static const struct {
    const char *name;
    enum image_status status; /* the status that the image must have */
} methods[] = {[IMPORT_DIRECT] = {"glance-direct", IMAGE_UPLOADING},
               [IMPORT_WEB] = {"web-download", IMAGE_QUEUED},
               [IMPORT_COPY] = {"copy-image", IMAGE_ACTIVE},
               [IMPORT_REMOTE] = {"glance-download", IMAGE_QUEUED}};

const char *import_method_name(enum import_kind kind)
{
    return methods[kind].name;
}

static int method_parse(const struct import_rules *rules, const json_t *method,
                        struct import_request *out, struct err *err)
{
    out->method = json_str(method, "name");
    if (out->method == NULL) {
        return err_set(err, TSR_EINVAL, "Input does not contain 'method' with a 'name'.");
    }
    size_t n = 0;
    while (n < array_len(methods) && strcmp(methods[n].name, out->method) != 0) {
        n++;
    }
    bool exists = n < array_len(methods);
    if (exists && import_rules_method(rules, out->method)) {
        out->kind = (enum import_kind)n;
        return 0;
    }
    int rv = err_set(err, TSR_EINVAL, "Unknown import method name '%.60s'.",
                     utf8_valid(out->method, strnlen(out->method, 60)) ? out->method : "");
    return err_blame(err, exists ? "import_methods" : NULL, rv);
}

static int remote_parse(const struct import_rules *rules, const json_t *method,
                        struct import_request *out, struct err *err)
{
    const char *interface = json_str_or(method, "glance_service_interface", "public");
    out->region = json_str(method, "glance_region");
    out->remote_id = json_str(method, "glance_image_id");
    if (out->region == NULL || out->region[0] == 0 || out->remote_id == NULL) {
        return err_set(err, TSR_EINVAL,
                       "glance-download needs 'glance_region' and 'glance_image_id'.");
    }
    if (!uuid_valid(out->remote_id)) {
        return err_set(err, TSR_EINVAL, "Remote glance image id does not look like a UUID.");
    }
    /* An unknown region or interface makes the task fail, as with Glance. */
    if (import_rules_region(rules, out->region) == NULL) {
        out->remote_error = "The region that is named is not known here.";
    } else if (strcmp(interface, "public") != 0 && strcmp(interface, "internal") != 0 &&
               strcmp(interface, "admin") != 0) {
        out->remote_error = "'glance_service_interface' must be public, internal or admin.";
    }
    return 0;
}

static int disk_check(const json_t *method, struct err *err)
{
    if (json_object_get(method, "disk") == NULL) {
        return 0;
    }
    size_t size = strlen(json_str_or(method, "disk", ""));
    if (size == 0 || size >= UNPACK_DISK_NAME) {
        return err_set(err, TSR_EINVAL,
                       "'disk' must be a string with the name or the number of a disk, as in "
                       "\"vm-2.vmdk\" or \"2\".");
    }
    return json_bool(method, "unpack", true)
               ? 0
               : err_set(err, TSR_EINVAL, "'disk' needs the data to be unpacked.");
}

static int staged_image_parse(const json_t *method, struct import_request *out, struct err *err)
{
    if (json_object_get(method, "staged_image") == NULL) {
        return 0;
    }
    out->staged_image = json_str_or(method, "staged_image", "");
    if (out->kind != IMPORT_DIRECT || out->uri != NULL || !uuid_valid(out->staged_image)) {
        return err_set(
            err, TSR_EINVAL,
            "'staged_image' must be the id of an image, and is for glance-direct without 'uri'.");
    }
    return 0;
}

/* Our own members of "method": checksum, checksum_url, staged_image, unpack, disk, detect_format,
 * refuse_packed, and those that are only recorded. */
static int options_parse(const json_t *method, struct import_request *out, struct err *err)
{
    const json_t *value = json_object_get(method, "checksum");
    const json_t *url = json_object_get(method, "checksum_url");
    out->checksum_url = json_string_value(url);
    if (url != NULL && (out->checksum_url == NULL || out->kind != IMPORT_WEB || value != NULL)) {
        return err_set(err, TSR_EINVAL,
                       "'checksum_url' must be a URL, and is for web-download without 'checksum'.");
    }
    if (value != NULL && out->kind != IMPORT_WEB && out->kind != IMPORT_DIRECT) {
        return err_set(err, TSR_EINVAL, "'checksum' is for web-download and glance-direct.");
    }
    if (value != NULL && !checksum_parse(json_str_or(method, "checksum", ""), &out->checksum)) {
        return err_set(err, TSR_EINVAL,
                       "'checksum' must be an md5, sha1, sha256 or sha512 in hexadecimal digits, "
                       "as in 'sha256:9f86...'.");
    }
    int rv = disk_check(method, err);
    if (rv != 0 || (rv = staged_image_parse(method, out, err)) != 0) {
        return rv;
    }
    static const char *const flags[] = {"unpack", "detect_format", "refuse_packed", "all_disks"};
    for (size_t n = 0; n < array_len(flags) && rv == 0; n++) {
        rv = flag_check(method, flags[n], err);
    }
    return rv != 0 ? rv : import_record_check(method, err);
}

/* Other unknown members are accepted, as Glance does. */
static int misspelt_check(const json_t *object, struct err *err)
{
    static const char *const stems[] = {"checksum", "md5",  "sha1", "sha2",
                                        "sha3",     "sha5", "sha-", "os_hash"};
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)object, key, value)
    {
        bool known = strcmp(key, "checksum") == 0 || strcmp(key, "checksum_url") == 0;
        for (size_t n = 0; !known && !json_is_null(value) && n < array_len(stems); n++) {
            if (strcasestr(key, stems[n]) != NULL) {
                return err_set(err, TSR_EINVAL,
                               "A member with '%s' in its name would not be verified. Use "
                               "'checksum' or 'checksum_url' inside 'method'.",
                               stems[n]);
            }
        }
    }
    return 0;
}

/* A checksum that was overlooked would seem to have been verified. */
static int misplaced_check(const json_t *body, struct err *err)
{
    static const char *const names[] = {"checksum", "checksum_url", "unpack"};
    for (size_t n = 0; n < array_len(names); n++) {
        if (json_object_get(body, names[n]) != NULL) {
            return err_set(err, TSR_EINVAL, "'%s' belongs inside 'method'.", names[n]);
        }
    }
    int rv = misspelt_check(body, err);
    return rv != 0 ? rv : misspelt_check(json_obj(body, "method"), err);
}

int import_request_parse(const struct import_rules *rules, const json_t *body,
                         const char *header_store, const char *store_id, struct import_request *out,
                         struct err *err)
{
    memset(out, 0, sizeof(*out));
    if (!json_is_object(body)) {
        return err_set(err, TSR_EINVAL, "The body of an import must be an object.");
    }
    const json_t *method = json_obj(body, "method");
    int rv = method_parse(rules, method, out, err);
    out->uri = json_str(method, "uri");
    out->all_stores = json_bool(body, "all_stores", false);
    if (rv != 0) {
        return rv;
    }
    if (out->kind == IMPORT_WEB && (out->uri == NULL || out->uri[0] == 0)) {
        return err_set(err, TSR_EINVAL, "web-download needs 'uri'.");
    }
    if (out->kind == IMPORT_REMOTE) {
        rv = remote_parse(rules, method, out, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = options_parse(method, out, err);
    if (rv != 0) {
        return rv;
    }
    rv = misplaced_check(body, err);
    if (rv != 0) {
        return rv;
    }
    rv = flag_check(body, "all_stores", err);
    if (rv != 0) {
        return rv;
    }
    rv = flag_check(body, "all_stores_must_succeed", err);
    if (rv != 0) {
        return rv;
    }
    return stores_check(body, header_store, store_id, &out->unknown_store, err);
}

int import_request_check(const struct import_request *q, const json_t *image, struct err *err)
{
    const char *status = json_str_or(image, "status", "");
    enum image_status want = q->staged_image != NULL ? IMAGE_QUEUED : methods[q->kind].status;
    if (image_status_in(image, IMAGE_IMPORTING)) {
        return err_set(err, TSR_ECONFLICT, "Another import of this image is running.");
    }
    if (!image_status_in(image, want)) {
        return err_set(err, TSR_ECONFLICT,
                       "Image needs to be in '%s' state to use %s method, it is '%s'.",
                       image_status_name(want), q->method, status);
    }
    if (want == IMAGE_UPLOADING && json_obj(image, "staged") == NULL) {
        return err_set(err, TSR_ECONFLICT, "The data of the image is still being staged.");
    }
    if (json_str(image, "container_format") == NULL || json_str(image, "disk_format") == NULL) {
        return err_set(err, TSR_ECONFLICT, "'%s' needs to be set before import",
                       json_str(image, "container_format") == NULL ? "container_format"
                                                                   : "disk_format");
    }
    if (q->unknown_store != NULL) {
        return err_set(err, TSR_ECONFLICT,
                       "A store that is named does not exist, or is read-only.");
    }
    return 0;
}

int import_validation_parse(const json_t *validation, struct expected_digests *out, struct err *err)
{
    const char *algo = json_str(validation, "os_hash_algo");
    const char *hex = json_str(validation, "os_hash_value");
    if (validation == NULL || json_is_null(validation) ||
        (json_is_object(validation) && json_object_size(validation) == 0)) {
        return 0;
    }
    if (algo == NULL || hex == NULL) {
        return err_set(err, TSR_EINVAL,
                       "'validation_data' needs 'os_hash_algo' and 'os_hash_value'.");
    }
    return verifier_digests_parse(algo, hex, json_str(validation, "checksum"), out, err);
}
