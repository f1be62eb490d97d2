#include "cli/image/filter_query.h"

#include <string.h>

#include "cli/image/kind.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_status.h"

enum { PATH_BYTES = 4096 }; /* proxies commonly refuse a request line of 8 KiB */

static void add_parameter(struct buf *path, const char *name, const char *value)
{
    if (value != NULL) {
        (void)buf_append_str(path, "&");
        (void)percent_encode(path, name, false);
        (void)buf_append_str(path, "=");
        (void)percent_encode(path, value, false);
    }
}

/* For a condition that the command also checks itself. */
static void add_if_short(struct buf *path, const char *name, const char *prefix, const char *value)
{
    json_auto_t *text = tsr_need(json_sprintf("%s%s", prefix, value));
    buf_auto_t parameter = {0};
    add_parameter(&parameter, name, json_string_value(text));
    if (!parameter.failed && path->size + parameter.size <= PATH_BYTES) {
        (void)buf_append_str(path, parameter.data);
    }
}

static bool is_among(const char *word, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(word, words[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether both Tessera and Glance take "KEY=VALUE" for a comparison with what they show as KEY. */
static bool is_plain_filter(const char *key)
{
    static const char *const digests[] = {"checksum", "os_hash_algo", "os_hash_value"};
    static const char *const parameters[] = {
        "changes-since", "deleted", "is_public", "limit",    "marker",
        "member_status", "sort",    "sort_dir",  "sort_key", "tag"};
    /* Glance looks for a key among the attributes of its class for images first. */
    static const char *const attributes[] = {
        "delete", "deleted_at", "get",      "items", "iteritems", "keys",   "members", "metadata",
        "next",   "properties", "registry", "save",  "to_dict",   "update", "values"};
    const char *ending = strrchr(key, '_');
    bool bound = ending != NULL && (strcmp(ending, "_min") == 0 || strcmp(ending, "_max") == 0);
    if (image_field_find(key) != NULL) {
        return is_among(key, digests, array_len(digests));
    }
    /* The rules for protected properties can keep os_glance* out of filters, but not out of sight.
     */
    return !bound && key[0] != '_' && !str_starts(key, "os_glance") &&
           !is_among(key, parameters, array_len(parameters)) &&
           !is_among(key, attributes, array_len(attributes));
}

static void add_fields(struct buf *path, json_t *fields)
{
    const char *key;
    json_t *value;
    if (json_str(fields, "name") != NULL) { /* a name may begin like an operator, as "in:a,b" */
        add_if_short(path, "name", "eq:", json_str(fields, "name"));
    }
    json_object_foreach(fields, key, value)
    {
        if (json_is_string(value) && is_plain_filter(key)) {
            add_if_short(path, key, "", json_string_value(value));
        }
    }
}

/* Images show whole seconds, but Glance may compare fractions too. */
static void add_age(struct buf *path, int64_t newest_ms)
{
    char next_second[TIME_TEXT];
    time_format_seconds((newest_ms / 1000 + 1) * 1000000, next_second);
    add_if_short(path, "created_at", "lt:", next_second);
}

char *filter_query_path(const struct filter *f, const char *visibility, bool hidden)
{
    struct buf path = {0};
    json_t *tag;
    size_t i;
    (void)buf_append_str(&path, "/v2/images?limit=1000");
    add_parameter(&path, "visibility", visibility);
    add_parameter(&path, "member_status",
                  f->pending          ? "pending"
                  : f->member != NULL ? "all"
                                      : NULL);
    add_parameter(&path, "os_hidden", hidden ? "true" : NULL);
    add_parameter(&path, "owner", json_str(f->fields, "owner"));
    add_parameter(&path, "status", f->failed ? image_status_name(IMAGE_QUEUED) : f->status);
    add_parameter(&path, "disk_format", f->format);
    json_array_foreach(json_arr(f->fields, "tags"), i, tag)
    {
        add_parameter(&path, "tag", json_string_value(tag));
    }
    add_fields(&path, f->fields);
    if (f->kind != NULL && kind_named(f->kind) != KIND_IMAGE) {
        add_if_short(&path, "image_type", "", f->kind);
    }
    if (f->age != NULL && f->newest_ms > 0) {
        add_age(&path, f->newest_ms);
    }
    return tsr_need(path.failed ? NULL : buf_detach(&path, NULL));
}
