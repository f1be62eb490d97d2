/* The list of an image's locations.
 *
 * The cluster always stores the data itself. So nothing is ever read through this list, and no
 * change of it changes what is served. An uploaded image has one location, which names the cluster
 * and the image. A location that is added to a `queued` image is a source: its data is fetched and
 * stored like that of an import, and the list then says where it came from. Further locations are
 * only notes, and need the hashes of the data that the image has. */
#include "image/location.h"

#include <stdio.h>
#include <string.h>

#include "image/patch.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/str.h"
#include "tessera/image/import.h"
#include "tessera/sys/http_client.h"

/* Longer than a connection may take (import_connect_ms), and shorter than the half minute after
 * which some clients and proxies give up. */
enum { URL_MAX = 255, WAIT_MS = 20000 };

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* --- the list ------------------------------------------------------------------------------- */

/* The location of the data that the cluster stores. */
static void own_url(const struct image_shown *shown, const json_t *image, char out[URL_MAX])
{
    (void)snprintf(out, URL_MAX, "tessera://%s/%s",
                   shown->cluster_id != NULL ? shown->cluster_id : "",
                   json_str_or(image, "id", ""));
}

json_t *image_locations(const struct image_shown *shown, const json_t *image)
{
    json_t *list = json_arr(image, "locations");
    char url[URL_MAX];
    if (!image_status_in(image, IMAGE_COMPLETE)) {
        return json_array();
    }
    if (list != NULL) {
        return json_incref(list);
    }
    own_url(shown, image, url);
    return json_pack("[{s:s, s:{s:s?}}]", "url", url, "metadata", "store", shown->store_id);
}

/* --- what is said of the data --------------------------------------------------------------- */

static bool is_hex(const char *text, size_t size)
{
    uint8_t bytes[DIGEST_MAX];
    return strlen(text) == 2 * size && hex_decode(text, 2 * size, bytes, size) == 0;
}

/* The validation_data of @entry, or NULL. Clients send {} for none. */
static const json_t *validation_of(const json_t *entry)
{
    const json_t *data = json_object_get(entry, "validation_data");
    return json_is_object(data) && json_object_size(data) == 0 ? NULL : data;
}

/* The schema of validation_data: two keys, and maybe a third. */
static bool validation_formed(const json_t *data)
{
    const char *checksum = json_str(data, "checksum");
    return json_str(data, "os_hash_algo") != NULL && json_str(data, "os_hash_value") != NULL &&
           json_object_size(data) == (json_object_get(data, "checksum") != NULL ? 3 : 2) &&
           (checksum != NULL ? strlen(checksum) == 32 : json_object_size(data) == 2);
}

/* Given hashes must be those that the image has, or will get. */
static int check_validation(const json_t *image, const json_t *entry, struct err *err)
{
    static const char *const names[] = {"os_hash_algo", "os_hash_value", "checksum"};
    const json_t *data = validation_of(entry);
    if (data == NULL) {
        return 0;
    }
    if (!validation_formed(data)) {
        return err_set(err, TSR_EINVAL,
                       "'validation_data' has 'os_hash_algo', 'os_hash_value', and maybe a "
                       "'checksum' of 32 characters.");
    }
    for (size_t i = 0; i < array_len(names); i++) {
        const char *have = json_str(image, names[i]), *given = json_str(data, names[i]);
        if (have != NULL && given != NULL && !is(have, given)) {
            return err_set(err, TSR_ECONFLICT, "%s is already set with a different value",
                           names[i]);
        }
    }
    if (!is(json_str_or(data, "os_hash_algo", ""), "sha512")) {
        return err_set(err, TSR_ECONFLICT, "os_hash_algo must be sha512");
    }
    if (!is_hex(json_str_or(data, "os_hash_value", ""), 64) ||
        (json_str(data, "checksum") != NULL && !is_hex(json_str(data, "checksum"), 16))) {
        return err_set(err, TSR_ECONFLICT, "A hash is not one of its kind in hexadecimal digits.");
    }
    return 0;
}

/* --- changes -------------------------------------------------------------------------------- */

static int invalid(struct err *err, const char *why)
{
    return err_set(err, TSR_EINVAL, "Invalid location: %s", why);
}

static bool is_volume(const json_t *entry)
{
    return strncasecmp(json_str_or(entry, "url", ""), "cinder://", strlen("cinder://")) == 0;
}

int location_check_scheme(const json_t *value, struct err *err)
{
    bool volume = is_volume(value);
    for (size_t i = 0; i < json_array_size(value); i++) {
        volume = volume || is_volume(json_array_get(value, i));
    }
    return volume ? err_set(err, TSR_EINVAL,
                            "A volume cannot be the location of an image. Upload its data instead.")
                  : 0;
}

/* The part of an entry that is stored. */
static json_t *entry_of(const json_t *value)
{
    return json_pack("{s:O, s:O}", "url", json_object_get(value, "url"), "metadata",
                     json_object_get(value, "metadata"));
}

static size_t find_entry(const json_t *list, const json_t *value, bool with_metadata)
{
    size_t i;
    json_t *entry;
    json_array_foreach((json_t *)(uintptr_t)list, i, entry)
    {
        if (json_equal(json_object_get(entry, "url"), json_object_get(value, "url")) &&
            (!with_metadata ||
             json_equal(json_object_get(entry, "metadata"), json_object_get(value, "metadata")))) {
            return i;
        }
    }
    return SIZE_MAX;
}

/* A different fragment still names the same resource (RFC 3986, section 3.5). */
static bool is_listed_source(const json_t *list, const char *url)
{
    size_t i, size = strcspn(url, "#");
    json_t *entry;
    json_array_foreach((json_t *)(uintptr_t)list, i, entry)
    {
        const char *have = json_str_or(entry, "url", "");
        if (strcspn(have, "#") == size && memcmp(have, url, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Another location for data that is here. We do not read it, so the caller must vouch for it with
 * hashes. */
static int check_further(const struct image_limits *limits, const json_t *image, const json_t *list,
                         const json_t *value, struct err *err)
{
    const char *url = json_str_or(value, "url", "");
    struct http_client_url parts;
    char own[URL_MAX];
    own_url(&limits->shown, image, own);
    if (find_entry(list, value, true) != SIZE_MAX) {
        return invalid(err, "the image has it already.");
    }
    if (json_array_size(list) >= (size_t)limits->location_quota) {
        return err_blame(err, "image_location_quota",
                         err_set(err, TSR_ETOOBIG,
                                 "The limit of %d locations of an image is exceeded.",
                                 limits->location_quota));
    }
    if (is(url, own) || is_listed_source(list, url)) {
        return 0;
    }
    if (http_client_url_parse(url, &parts) != 0 || parts.has_user ||
        (!is(parts.scheme, "http") && !is(parts.scheme, "https"))) {
        return invalid(err, "its URL is not one of http or https.");
    }
    return validation_of(value) != NULL
               ? 0
               : invalid(err, "the image has data; a further one needs validation_data with the "
                              "hashes of that.");
}

static int add(const struct image_limits *limits, const json_t *image, json_t *list,
               const char *place, const json_t *value, struct err *err)
{
    int rv = check_further(limits, image, list, value, err);
    if (rv != 0) {
        return rv;
    }
    size_t count = json_array_size(list), at = patch_place(place, count);
    return json_array_insert_new(list, at < count ? at : count, entry_of(value)) == 0 ? 0
                                                                                      : TSR_ENOMEM;
}

/* Only metadata or the order may change. */
static int replace(json_t *list, const json_t *values, struct err *err)
{
    size_t i;
    json_t *value;
    json_auto_t *old = json_copy(list);
    if (old == NULL || json_array_clear(list) != 0) {
        return TSR_ENOMEM;
    }
    json_array_foreach((json_t *)(uintptr_t)values, i, value)
    {
        size_t at = find_entry(old, value, false);
        if (at == SIZE_MAX) {
            break;
        }
        if (json_array_remove(old, at) != 0 || json_array_append_new(list, entry_of(value)) != 0) {
            return TSR_ENOMEM;
        }
    }
    bool same = json_array_size(old) == 0 && i == json_array_size(values);

    return same ? 0 : invalid(err, "only metadata can be replaced, not the URLs of an image.");
}

static int remove_at(json_t *list, const char *place, struct err *err)
{
    size_t count = json_array_size(list);
    if (count == 1) {
        return err_set(err, TSR_EFORBIDDEN, "Cannot remove last location in the image.");
    }
    size_t at = is(place, "-") ? count - 1 : patch_place(place, count);
    return at < count ? json_array_remove(list, at)
                      : err_set(err, TSR_EINVAL, "Invalid position for removing a location.");
}

/* Checks everything that does not need the list. */
static int check_change(const json_t *image, const char *verb, const char *place,
                        const json_t *values, struct err *err)
{
    const char *status = json_str_or(image, "status", "");
    size_t i;
    json_t *value;
    int rv = 0;
    if (!image_status_in(image, IMAGE_ACTIVE) &&
        (!image_status_in(image, IMAGE_QUEUED) || is(verb, "remove"))) {
        return err_set(err, TSR_ECONFLICT,
                       "It's not allowed to %s locations if image status is %s.", verb, status);
    }
    if (place != NULL && !patch_place_ok(place)) {
        return err_set(err, TSR_EINVAL, "Invalid position of a location.");
    }
    json_array_foreach((json_t *)(uintptr_t)values, i, value)
    {
        const char *url = json_str_or(value, "url", "");
        if (url[0] == '\0' || utf8_length(url) > URL_MAX) {
            return invalid(err, "a URL has 1 to 255 characters.");
        }
        rv = check_validation(image, value, err);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* A `queued` image gets the data of one location. */
static int check_source(const json_t *image, const json_t *values, struct err *err)
{
    if (json_array_size(values) != 1) {
        return invalid(err, "an image without data can be given one at a time.");
    }
    return json_str(image, "disk_format") != NULL && json_str(image, "container_format") != NULL
               ? 0
               : invalid(err, "the image needs its disk_format and container_format first.");
}

int location_change(const struct image_limits *limits, const json_t *image, const char *verb,
                    const char *place, const json_t *value, json_t **list_out, json_t **source_out,
                    struct err *err)
{
    json_auto_t *values = value == NULL          ? json_array()
                          : json_is_array(value) ? json_incref((json_t *)(uintptr_t)value)
                                                 : json_pack("[O]", value);
    json_auto_t *shown = image_locations(&limits->shown, image), *list = json_copy(shown);
    int rv = values != NULL && list != NULL ? 0 : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    if (is(verb, "replace") && json_array_size(values) == 0) {
        return err_set(err, TSR_EFORBIDDEN, "Cannot set locations to empty list.");
    }
    rv = check_change(image, verb, place, values, err);
    if (rv != 0) {
        return rv;
    }
    if (image_status_in(image, IMAGE_QUEUED)) {
        rv = check_source(image, values, err);
        *source_out = rv == 0 ? json_incref(json_array_get(values, 0)) : NULL;
    } else {
        rv = is(verb, "add")       ? add(limits, image, list, place, value, err)
             : is(verb, "replace") ? replace(list, values, err)
                                   : remove_at(list, place, err);
        *list_out = rv == 0 ? json_incref(list) : NULL;
    }
    return rv;
}

/* --- the data ------------------------------------------------------------------------------- */

void location_fetch(struct image_ctx *ctx, const struct caller *caller, const char *id,
                    const json_t *source, const char *request_id, image_cb cb, void *arg)
{
    json_auto_t *listed = entry_of(source);
    struct image_import_options options = {
        .caller = caller,
        .id = id,
        .body = source,
        .store_id = ctx->limits->shown.store_id,
        .request_id = request_id,
        .task_type = "location_import",
        .listed = listed,
        .wait_ms = WAIT_MS,
        .cb = cb,
        .arg = arg,
    };
    image_location_add(ctx, &options);
}
