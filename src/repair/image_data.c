#include "tessera/repair/image_data.h"

#include <string.h>

#include "tessera/base/id.h"
#include "tessera/replica.h"

#define KEY_IS(member, key) json_member_is(member, key, sizeof(key) - 1)

static bool is_null(const struct json_member *m)
{
    return m->value_size == 4 && memcmp(m->value, "null", 4) == 0;
}

static bool add_host(struct image_hosts *hosts, uint64_t id)
{
    if (hosts->count == IMAGE_DATA_HOSTS_MAX) {
        return false;
    }
    hosts->ids[hosts->count++] = id;
    return true;
}

/* Reads "[1,2,3]". Returns whether it has understood all of it, as the next two functions do. */
static bool read_placement(const struct json_member *placement, struct image_hosts *out)
{
    struct json_member item;
    size_t at = 0;
    bool understood = true;
    while (json_item_next(placement->value, placement->value_size, &at, &item)) {
        int64_t id;
        if (!json_member_int(&item, &id) || !add_host(out, (uint64_t)id)) {
            understood = false;
        }
    }
    return understood && at != SIZE_MAX;
}

/* The key of @m as the id of a host, or 0 if it is no number. */
static uint64_t host_of_key(const struct json_member *m)
{
    uint64_t id = 0;
    for (size_t i = 0; i < m->key_size; i++) {
        if (m->key[i] < '0' || m->key[i] > '9') {
            return 0;
        }
        id = id * 10 + (uint64_t)(m->key[i] - '0');
    }
    return id;
}

/* Reads {"1":"present","2":"missing"}. */
static bool read_present(const struct json_member *replicas, struct image_hosts *out)
{
    static const char present[] = "\"present\"";
    struct json_member m;
    size_t at = 0;
    bool understood = true;
    while (json_member_next(replicas->value, replicas->value_size, &at, &m)) {
        if (m.value_size != strlen(present) || memcmp(m.value, present, m.value_size) != 0) {
            continue;
        }
        uint64_t id = host_of_key(&m);
        if (id == 0 || !add_host(out, id)) {
            understood = false;
        }
    }
    return understood && at != SIZE_MAX;
}

/* Reads {"id":"...", ...}. */
static bool read_session(const struct json_member *session, struct image_data *out)
{
    struct json_member m;
    size_t at = 0;
    while (json_member_next(session->value, session->value_size, &at, &m)) {
        if (KEY_IS(&m, "id")) {
            return is_null(&m) || json_member_plain(&m, out->session, sizeof(out->session));
        }
    }
    return at != SIZE_MAX;
}

static void read_deletion(const struct json_member *deleted, struct image_data *out)
{
    struct json_member m;
    size_t at = 0;
    while (json_member_next(deleted->value, deleted->value_size, &at, &m)) {
        if (KEY_IS(&m, "at")) {
            (void)json_member_int(&m, &out->deleted_us);
        }
    }
}

static void read_map(const struct json_member *map, struct image_data *out)
{
    struct json_member m;
    size_t at = 0;
    while (json_member_next(map->value, map->value_size, &at, &m)) {
        if (KEY_IS(&m, "length")) {
            (void)json_member_int(&m, &out->length);
        } else if (KEY_IS(&m, "added")) {
            (void)json_member_int(&m, &out->added);
        } else if (KEY_IS(&m, "series")) {
            (void)json_member_plain(&m, out->series, sizeof(out->series));
        }
    }
}

static enum image_status read_status(const struct json_member *m)
{
    char name[16];
    return json_member_plain(m, name, sizeof(name)) ? image_status_find(name)
                                                    : IMAGE_STATUS_UNKNOWN;
}

static unsigned read_wanted(const struct json_member *m)
{
    int64_t number = 0;
    bool valid = json_member_int(m, &number) && number >= 1 && number <= REPLICA_HOSTS_MAX;
    return valid ? (unsigned)number : 0;
}

static void read_member(const struct json_member *m, struct image_data *out)
{
    bool understood = true;
    if (KEY_IS(m, "id")) {
        (void)json_member_plain(m, out->id, sizeof(out->id));
    } else if (KEY_IS(m, "version")) {
        (void)json_member_int(m, &out->version);
    } else if (KEY_IS(m, "status")) {
        out->status = read_status(m);
    } else if (KEY_IS(m, "session")) {
        understood = read_session(m, out);
    } else if (KEY_IS(m, "manifest")) {
        out->has_manifest = m->value[0] == '"';
        (void)json_member_plain(m, out->manifest_hex, sizeof(out->manifest_hex));
    } else if (KEY_IS(m, "size")) {
        (void)json_member_int(m, &out->size);
        out->length = out->length >= 0 ? out->length : out->size;
    } else if (KEY_IS(m, "map")) {
        read_map(m, out);
    } else if (KEY_IS(m, "stored")) {
        (void)json_member_int(m, &out->stored);
    } else if (KEY_IS(m, "replicas_wanted")) {
        out->replicas_wanted = read_wanted(m);
    } else if (KEY_IS(m, "placement")) {
        understood = read_placement(m, &out->placement);
    } else if (KEY_IS(m, "replicas")) {
        understood = read_present(m, &out->present);
    } else if (KEY_IS(m, "deleted")) {
        read_deletion(m, out);
    } else if (KEY_IS(m, "undeleted_at")) {
        (void)json_member_int(m, &out->undeleted_us);
    }
    out->incomplete = out->incomplete || !understood;
}

/* Leaves the arrays of hosts alone, because they are most of the struct. */
static void clear(struct image_data *out)
{
    out->id[0] = out->session[0] = out->manifest_hex[0] = '\0';
    out->version = out->deleted_us = out->undeleted_us = 0;
    out->status = IMAGE_STATUS_UNKNOWN;
    out->has_manifest = out->incomplete = false;
    out->size = out->stored = out->length = -1;
    out->added = 0;
    out->series[0] = '\0';
    out->replicas_wanted = 0;
    out->placement.count = out->present.count = 0;
}

int image_data_decode(const struct meta_text *record, struct image_data *out)
{
    struct json_member m;
    size_t at = 0;
    clear(out);
    while (json_member_next(record->text, record->size, &at, &m)) {
        if (!is_null(&m)) {
            read_member(&m, out);
        }
    }
    return at != SIZE_MAX ? 0 : TSR_ECORRUPT;
}

bool image_data_manifest(const struct image_data *image, struct chunk_id *out)
{
    const char *hex = image->manifest_hex;
    return image->has_manifest && hex_decode(hex, strlen(hex), out->bytes, sizeof(out->bytes)) == 0;
}

struct space_data image_data_space(const struct image_data *image, enum space_form measured_as)
{
    return space_of_record((struct plain_bytes){image->length},
                           (struct stored_bytes){image->stored}, measured_as);
}

bool image_hosts_contain(const struct image_hosts *hosts, uint64_t id)
{
    for (size_t i = 0; i < hosts->count; i++) {
        if (hosts->ids[i] == id) {
            return true;
        }
    }
    return false;
}

bool image_data_is_placed(const struct image_data *image, uint64_t host)
{
    return image_hosts_contain(&image->placement, host);
}

bool image_data_is_present(const struct image_data *image, uint64_t host)
{
    return image_hosts_contain(&image->present, host);
}

struct scan {
    image_data_fn each;
    void *arg;
    int status;
};

static bool visit(void *arg, const struct meta_text *record)
{
    struct scan *scan = arg;
    struct image_data image;
    scan->status = image_data_decode(record, &image);
    return scan->status == 0 && scan->each(scan->arg, &image);
}

int image_data_scan(struct meta_view *view, const struct chunk_id *manifest, image_data_fn each,
                    void *arg)
{
    char hex[2 * sizeof(manifest->bytes) + 1];
    struct scan scan = {.each = each, .arg = arg};
    hex_encode(manifest->bytes, sizeof(manifest->bytes), hex);
    int rv = meta_manifest_scan(view, hex, visit, &scan);
    return rv != 0 ? rv : scan.status;
}
