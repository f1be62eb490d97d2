#include "repair/wanted.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/id.h"
#include "tessera/base/str.h"

static bool has_number(const json_t *array, uint64_t number)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        if ((uint64_t)json_integer_value(json_array_get(array, i)) == number) {
            return true;
        }
    }
    return false;
}

bool wanted_manifest(const json_t *image, struct chunk_id *out)
{
    const char *hex = json_str(image, "manifest");
    return hex != NULL && hex_decode(hex, strlen(hex), out->bytes, sizeof out->bytes) == 0;
}

bool wanted_placed(const json_t *image, uint64_t host)
{
    return has_number(json_arr(image, "placement"), host);
}

bool wanted_recorded(const json_t *image, uint64_t host)
{
    char key[24];
    snprintf(key, sizeof key, "%llu", (unsigned long long)host);
    const char *state = json_str(json_obj(image, "replicas"), key);
    return state != NULL && strcmp(state, "present") == 0;
}

bool wanted_enough_recorded(const json_t *image, unsigned usual)
{
    json_t *replicas = json_obj(image, "replicas"), *state;
    const char *key;
    int64_t present = 0, wanted = json_int(image, "replicas_wanted", usual);
    json_object_foreach(replicas, key, state)
    {
        present += json_is_string(state) && strcmp(json_string_value(state), "present") == 0;
    }
    return wanted > 0 && present >= wanted;
}

size_t wanted_sources(const json_t *image, uint64_t *out, size_t max)
{
    json_t *replicas = json_obj(image, "replicas"), *placement = json_arr(image, "placement"), *v;
    const char *key;
    size_t count = 0;
    json_object_foreach(replicas, key, v)
    {
        int64_t id;
        if (str_to_i64(key, 1, INT64_MAX, &id) == 0 && wanted_recorded(image, (uint64_t)id) &&
            count < max) {
            out[count++] = (uint64_t)id;
        }
    }
    for (size_t i = 0; i < json_array_size(placement); i++) {
        uint64_t id = (uint64_t)json_integer_value(json_array_get(placement, i));
        if (!wanted_recorded(image, id) && count < max) {
            out[count++] = id;
        }
    }
    return count;
}

json_t *wanted_report(const struct chunk_id *id, uint64_t host, bool present)
{
    char hex[65];
    hex_encode(id->bytes, sizeof id->bytes, hex);
    return json_pack("{s:s, s:s, s:I, s:s}", "op", "image.replica", "manifest", hex, "host",
                     (json_int_t)host, "state", present ? "present" : "missing");
}

enum verdict wanted_verdict(const json_t *image, uint64_t host)
{
    const json_t *placement = json_arr(image, "placement");
    if (json_array_size(placement) == 0 || has_number(placement, host)) {
        return VERDICT_KEEP; /* staged, not yet placed, or wanted here */
    }
    for (size_t i = 0; i < json_array_size(placement); i++) {
        if (!wanted_recorded(image, (uint64_t)json_integer_value(json_array_get(placement, i)))) {
            return VERDICT_KEEP;
        }
    }
    return wanted_recorded(image, host) ? VERDICT_TELL_THEN_DROP : VERDICT_DROP;
}

struct verdict_scan {
    uint64_t host;
    enum verdict verdict;
    bool failed;
};

static bool add_verdict(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"placement", "replicas", NULL};
    struct verdict_scan *scan = arg;
    json_t *image = json_parse_members(record->text, record->size, members);
    scan->failed = image == NULL;
    enum verdict one = scan->failed ? VERDICT_KEEP : wanted_verdict(image, scan->host);
    scan->verdict = one != VERDICT_DROP ? one : scan->verdict;
    json_decref(image);
    return scan->verdict != VERDICT_KEEP;
}

int wanted_verdict_all(struct meta_view *view, const struct chunk_id *id, uint64_t host,
                       enum verdict *out)
{
    char hex[65];
    struct verdict_scan scan = {.host = host, .verdict = VERDICT_DROP};
    hex_encode(id->bytes, 32, hex);
    int rv = meta_manifest_scan(view, hex, add_verdict, &scan);
    *out = scan.verdict;
    return rv == 0 && scan.failed ? TSR_ENOMEM : rv;
}

struct doubt_scan {
    json_t *hosts;
    bool doubt;
};

static bool is_up(const json_t *hosts, uint64_t id)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if ((uint64_t)json_int(host, "id", 0) == id) {
            return strcmp(json_str_or(host, "state", ""), "up") == 0;
        }
    }
    return false;
}

static bool look_for_doubt(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"placement", NULL};
    struct doubt_scan *scan = arg;
    json_t *image = json_parse_members(record->text, record->size, members), *id;
    size_t i;
    scan->doubt = image == NULL;
    json_array_foreach(json_arr(image, "placement"), i, id)
    {
        scan->doubt = scan->doubt || !is_up(scan->hosts, (uint64_t)json_integer_value(id));
    }
    json_decref(image);
    return !scan->doubt;
}

int wanted_in_doubt(struct meta_view *view, const struct chunk_id *id, bool *out)
{
    char hex[65];
    struct doubt_scan scan = {.hosts = NULL};
    hex_encode(id->bytes, 32, hex);
    int rv = meta_host_list(view, &scan.hosts);
    if (rv == 0) {
        rv = meta_manifest_scan(view, hex, look_for_doubt, &scan);
        json_decref(scan.hosts);
    }
    *out = rv != 0 || scan.doubt;
    return rv;
}

struct unrecorded_scan {
    json_t *hosts, *image;
    uint64_t self;
    bool failed;
};

static bool find_unrecorded(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"id", "placement", "replicas", "status", NULL};
    struct unrecorded_scan *scan = arg;
    json_t *image = json_parse_members(record->text, record->size, members), *value;
    size_t i;
    bool is_short = false;
    json_array_foreach(json_arr(image, "placement"), i, value)
    {
        uint64_t id = (uint64_t)json_integer_value(value);
        is_short = is_short || !wanted_recorded(image, id) || !is_up(scan->hosts, id);
    }
    scan->failed = image == NULL;
    if (is_short && !wanted_recorded(image, scan->self)) {
        scan->image = json_incref(image);
    }
    json_decref(image);
    return scan->image == NULL && !scan->failed;
}

int wanted_unrecorded(struct meta_view *view, const struct chunk_id *id, uint64_t self,
                      json_t **image_out)
{
    char hex[65];
    struct unrecorded_scan scan = {.self = self};
    hex_encode(id->bytes, 32, hex);
    int rv = meta_host_list(view, &scan.hosts);
    rv = rv == 0 ? meta_manifest_scan(view, hex, find_unrecorded, &scan) : rv;
    json_decref(scan.hosts);
    *image_out = scan.image;
    return rv == 0 && scan.failed ? TSR_ENOMEM : rv;
}

struct holder_scan {
    uint64_t self, *out;
    size_t max, count;
    int status;
};

static bool add_holders(void *arg, const struct meta_text *record)
{
    static const char *const members[] = {"placement", NULL};
    struct holder_scan *scan = arg;
    json_t *image = json_parse_members(record->text, record->size, members), *value;
    size_t i;
    scan->status = image == NULL ? TSR_ENOMEM : 0;
    json_array_foreach(json_arr(image, "placement"), i, value)
    {
        uint64_t id = (uint64_t)json_integer_value(value);
        size_t at = 0;
        while (at < scan->count && scan->out[at] != id) {
            at++;
        }
        if (id == scan->self || at < scan->count) {
            continue;
        }
        if (scan->count == scan->max) {
            scan->status = TSR_ETOOBIG;
            break;
        }
        scan->out[scan->count++] = id;
    }
    json_decref(image);
    return scan->status == 0;
}

int wanted_holders(struct meta_view *view, const struct chunk_id *id, uint64_t self, uint64_t *out,
                   size_t max, size_t *count_out)
{
    char hex[65];
    struct holder_scan scan = {.self = self, .out = out, .max = max};
    hex_encode(id->bytes, 32, hex);
    int rv = meta_manifest_scan(view, hex, add_holders, &scan);
    *count_out = scan.count;
    return rv == 0 ? scan.status : rv;
}

/* --- from text ------------------------------------------------------------------------------ */

/* "[1,2,3]" */
static bool text_has_number(const struct json_member *m, const char *number)
{
    size_t size = strlen(number);
    const char *at = m->value, *end = m->value + m->value_size;
    while (at != NULL && at < end) { /* at [ or , */
        size_t left = (size_t)(end - ++at);
        if (left > size && memcmp(at, number, size) == 0 && (at[size] == ',' || at[size] == ']')) {
            return true;
        }
        at = memchr(at, ',', left);
    }
    return false;
}

static bool text_is_present(const struct json_member *replicas, const char *host)
{
    struct json_member m;
    size_t at = 0;
    while (json_member_next(replicas->value, replicas->value_size, &at, &m)) {
        if (json_member_is(&m, host, strlen(host))) {
            return m.value_size == 9 && memcmp(m.value, "\"present\"", 9) == 0;
        }
    }
    return false;
}

bool wanted_of_text(const struct meta_text *record, uint64_t host, struct want *out)
{
    char number[24];
    struct json_member m;
    size_t at = 0;
    snprintf(number, sizeof number, "%llu", (unsigned long long)host);
    *out = (struct want){0};
    while (json_member_next(record->text, record->size, &at, &m)) {
        if (json_member_is(&m, "manifest", 8)) {
            out->has_data =
                m.value_size == 2 + 64 && hex_decode(m.value + 1, 64, out->manifest.bytes, 32) == 0;
        } else if (json_member_is(&m, "placement", 9)) {
            out->placed = text_has_number(&m, number);
        } else if (json_member_is(&m, "replicas", 8)) {
            out->recorded = text_is_present(&m, number);
        }
    }
    return at != SIZE_MAX;
}
