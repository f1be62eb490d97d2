#include "repair/wanted.h"

#include <string.h>

#include "tessera/base/id.h"

size_t wanted_sources(const struct image_data *image, uint64_t *out, size_t max)
{
    size_t count = 0;
    for (size_t i = 0; i < image->present.count && count < max; i++) {
        out[count++] = image->present.ids[i];
    }
    for (size_t i = 0; i < image->placement.count && count < max; i++) {
        if (!image_data_is_present(image, image->placement.ids[i])) {
            out[count++] = image->placement.ids[i];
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

/* --- whether a replica is surplus ----------------------------------------------------------- */

static bool placement_is_recorded(const struct image_data *image)
{
    for (size_t i = 0; i < image->placement.count; i++) {
        if (!image_data_is_present(image, image->placement.ids[i])) {
            return false;
        }
    }
    return true;
}

enum verdict wanted_verdict(const struct image_data *image, uint64_t host)
{
    bool unplaced = image->placement.count == 0; /* staged data has no placement */
    if (image->incomplete || unplaced || image_data_is_placed(image, host) ||
        !placement_is_recorded(image)) {
        return VERDICT_KEEP;
    }
    return image_data_is_present(image, host) ? VERDICT_TELL_THEN_DROP : VERDICT_DROP;
}

struct verdict_scan {
    uint64_t host;
    enum verdict verdict;
};

/* Images may share their data, and the most cautious of their verdicts counts. */
static bool add_verdict(void *arg, const struct image_data *image)
{
    struct verdict_scan *scan = arg;
    enum verdict one = wanted_verdict(image, scan->host);
    if (one != VERDICT_DROP) {
        scan->verdict = one;
    }
    return scan->verdict != VERDICT_KEEP;
}

int wanted_verdict_all(struct meta_view *view, const struct chunk_id *id, uint64_t host,
                       enum verdict *out)
{
    struct verdict_scan scan = {.host = host, .verdict = VERDICT_DROP};
    int rv = image_data_scan(view, id, add_verdict, &scan);
    *out = rv == 0 ? scan.verdict : VERDICT_KEEP;
    return rv;
}

/* --- whether the hosts of the placements are up --------------------------------------------- */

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

static bool placement_is_up(const struct image_data *image, const json_t *hosts)
{
    for (size_t i = 0; i < image->placement.count; i++) {
        if (!is_up(hosts, image->placement.ids[i])) {
            return false;
        }
    }
    return true;
}

struct doubt_scan {
    const json_t *hosts;
    bool doubt;
};

static bool find_doubt(void *arg, const struct image_data *image)
{
    struct doubt_scan *scan = arg;
    scan->doubt = !placement_is_up(image, scan->hosts);
    return !scan->doubt;
}

int wanted_in_doubt(struct meta_view *view, const struct chunk_id *id, bool *out)
{
    json_auto_t *hosts = NULL;
    int rv = meta_host_list(view, &hosts);
    struct doubt_scan scan = {.hosts = hosts};
    if (rv == 0) {
        rv = image_data_scan(view, id, find_doubt, &scan);
    }
    *out = rv != 0 || scan.doubt;
    return rv;
}

struct unrecorded_scan {
    const json_t *hosts;
    uint64_t self;
    struct image_data *out;
    bool found;
};

static bool find_unrecorded(void *arg, const struct image_data *image)
{
    struct unrecorded_scan *scan = arg;
    bool lacks_replicas = !placement_is_recorded(image) || !placement_is_up(image, scan->hosts);
    if (lacks_replicas && !image_data_is_present(image, scan->self)) {
        *scan->out = *image;
        scan->found = true;
    }
    return !scan->found;
}

int wanted_unrecorded(struct meta_view *view, const struct chunk_id *id, uint64_t self,
                      struct image_data *out, bool *found_out)
{
    json_auto_t *hosts = NULL;
    int rv = meta_host_list(view, &hosts);
    struct unrecorded_scan scan = {.hosts = hosts, .self = self, .out = out};
    if (rv == 0) {
        rv = image_data_scan(view, id, find_unrecorded, &scan);
    }
    *found_out = scan.found;
    return rv;
}

/* --- which hosts keep the data -------------------------------------------------------------- */

struct holder_scan {
    uint64_t self, *out;
    size_t max, count;
    int status;
};

static bool add_holders(void *arg, const struct image_data *image)
{
    struct holder_scan *scan = arg;
    for (size_t i = 0; i < image->placement.count; i++) {
        uint64_t id = image->placement.ids[i];
        size_t at = 0;
        while (at < scan->count && scan->out[at] != id) {
            at++;
        }
        if (id == scan->self || at < scan->count) {
            continue;
        }
        if (scan->count == scan->max) {
            scan->status = TSR_ETOOBIG;
            return false;
        }
        scan->out[scan->count++] = id;
    }
    return true;
}

int wanted_holders(struct meta_view *view, const struct chunk_id *id, uint64_t self, uint64_t *out,
                   size_t max, size_t *count_out)
{
    struct holder_scan scan = {.self = self, .out = out, .max = max};
    int rv = image_data_scan(view, id, add_holders, &scan);
    *count_out = scan.count;
    return rv == 0 ? scan.status : rv;
}
