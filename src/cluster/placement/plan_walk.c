#include "cluster/placement/plan_walk.h"

#include <string.h>

#include "tessera/base/json.h"
#include "tessera/base/str.h"

/* --- reading -------------------------------------------------------------------------------- */

/* "[1,2,3]" */
static void read_placement(const struct json_member *m, struct plan_image *out)
{
    struct json_member one;
    size_t at = 0;
    int64_t id;
    while (out->placed < REPLICA_HOSTS_MAX && json_item_next(m->value, m->value_size, &at, &one)) {
        if (json_member_int(&one, &id)) {
            out->copies[out->placed++] = (struct plan_copy){.host = (uint64_t)id};
        }
    }
    out->count = out->placed;
}

static void add_present(struct plan_image *image, uint64_t host)
{
    for (size_t i = 0; i < image->count; i++) {
        if (image->copies[i].host == host) {
            image->copies[i].present = true;
            return;
        }
    }
    if (image->count < PLAN_COPIES_MAX) {
        image->copies[image->count++] = (struct plan_copy){.host = host, .present = true};
    }
}

static uint64_t number_of(const struct json_member *m)
{
    uint64_t number = 0;
    for (size_t i = 0; i < m->key_size; i++) {
        if (m->key[i] < '0' || m->key[i] > '9') {
            return 0;
        }
        number = number * 10 + (uint64_t)(m->key[i] - '0');
    }
    return number;
}

/* {"1":"present","2":"missing"} */
static void read_replicas(const struct json_member *replicas, struct plan_image *out)
{
    static const char present[] = "\"present\"";
    struct json_member m;
    size_t at = 0;
    while (json_member_next(replicas->value, replicas->value_size, &at, &m)) {
        if (m.value_size == strlen(present) && memcmp(m.value, present, m.value_size) == 0) {
            add_present(out, number_of(&m));
        }
    }
}

static unsigned read_wanted(const struct json_member *m)
{
    int64_t number = 0;
    bool valid = json_member_int(m, &number) && number >= 1 && number <= REPLICA_HOSTS_MAX;
    return valid ? (unsigned)number : 0;
}

bool plan_record_read(const struct meta_text *text, struct plan_record *out)
{
    struct json_member m, replicas = {.value = NULL};
    size_t at = 0;
    int64_t stored = -1;
    bool has_data = false;
    out->id[0] = out->manifest[0] = '\0';
    out->version = 0;
    out->image.size = -1;
    out->image.replicas = 0;
    out->image.count = out->image.placed = 0;
    while (json_member_next(text->text, text->size, &at, &m)) {
        if (json_member_is(&m, "manifest", 8)) {
            has_data = m.value[0] == '"';
            (void)json_member_plain(&m, out->manifest, sizeof(out->manifest));
        } else if (json_member_is(&m, "placement", 9)) {
            read_placement(&m, &out->image);
        } else if (json_member_is(&m, "replicas", 8)) {
            replicas = m; /* read the placement first, whatever the order in the record */
        } else if (json_member_is(&m, "replicas_wanted", 15)) {
            out->image.replicas = read_wanted(&m);
        } else if (json_member_is(&m, "id", 2)) {
            (void)json_member_plain(&m, out->id, sizeof(out->id));
        } else if (json_member_is(&m, "size", 4)) {
            (void)json_member_int(&m, &out->image.size);
        } else if (json_member_is(&m, "stored", 6)) {
            (void)json_member_int(&m, &stored);
        } else if (json_member_is(&m, "version", 7)) {
            (void)json_member_int(&m, &out->version);
        }
    }
    out->image.size = stored >= 0 ? stored : out->image.size; /* zeros take no room */
    if (replicas.value != NULL && replicas.value[0] == '{') {
        read_replicas(&replicas, &out->image);
    }
    return at != SIZE_MAX && has_data;
}

/* --- the walk ------------------------------------------------------------------------------- */

struct slice {
    struct plan_walk *w;
    plan_each_fn each;
    void *arg;
};

static bool look(void *arg, const struct meta_text *text)
{
    struct slice *s = arg;
    struct plan_record record;
    struct plan_change change;
    if (!plan_record_read(text, &record)) {
        return true;
    }
    if (!s->w->second) {
        s->w->needed = plan_count(&s->w->plan, &record.image) || s->w->needed;
        return true;
    }
    plan_next(&s->w->plan, &record.image, &change);
    return s->each(s->arg, &record, &change);
}

void plan_walk_begin(struct plan_walk *w, const struct plan_host *hosts, size_t count,
                     unsigned replicas, unsigned least, bool balance)
{
    plan_begin(&w->plan, hosts, count, replicas, least, balance);
    w->second = w->needed = w->whole = false;
    meta_walk_begin(&w->walk);
}

int plan_walk_step(struct plan_walk *w, struct meta *meta, size_t max, plan_each_fn each, void *arg)
{
    struct slice s = {.w = w, .each = each, .arg = arg};
    int rv = meta_walk_step(&w->walk, meta, max, look, &s);
    if (rv != 0 || !w->walk.ended) {
        return rv != 0 ? rv : TSR_EAGAIN;
    }
    if (w->second) {
        return 0;
    }
    size_t count = w->walk.looked;
    plan_counted(&w->plan);
    w->second = true;
    meta_walk_begin(&w->walk);
    w->needed = w->needed || (w->plan.balance && w->plan.uneven);
    if (!w->needed && !w->whole) {
        return 0;
    }
    return count < max / 2 ? plan_walk_step(w, meta, max - count, each, arg) : TSR_EAGAIN;
}
