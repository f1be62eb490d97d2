/* Finds images of which one host has the only replica, because they are lost when that host is
 * removed. It looks in slices, because the control loop has other things to do. A million images
 * take a second or two. */
#include <stdio.h>
#include <string.h>

#include "cluster/members/hosts.h"
#include "cluster/placement/last_replica.h"
#include "tessera/base/json.h"
#include "tessera/meta.h"

enum { SOLE_SLICE = 4096 /* a few milliseconds */ };

/* Records still name hosts that left, but the data there is gone. */
static int read_others(struct sole *s, struct meta_view *view)
{
    hosts_auto_t *hosts = NULL;
    int rv = hosts_load_in(view, &hosts);
    if (rv != 0) {
        return rv;
    }
    s->other_count = 0;
    hosts_each(h, hosts) {
        char id[sizeof(s->host)];
        (void)snprintf(id, sizeof(id), "%lld", (long long)h->id);
        if (s->other_count < CLUSTER_HOSTS_MAX && strcmp(id, s->host) != 0) {
            memcpy(s->others[s->other_count++], id, sizeof(id));
        }
    }
    return 0;
}

static bool is_other(const struct sole *s, const struct json_member *id)
{
    for (size_t i = 0; i < s->other_count; i++) {
        if (json_member_is(id, s->others[i], strlen(s->others[i]))) {
            return true;
        }
    }
    return false;
}

/* {"1":"present","2":"missing"}: whether the replica is present on this host and nowhere else. */
static bool only_there(const struct sole *s, const struct json_member *replicas)
{
    struct json_member m;
    size_t at = 0;
    bool there = false;
    while (json_member_next(replicas->value, replicas->value_size, &at, &m)) {
        if (m.value_size == strlen("\"present\"") &&
            memcmp(m.value, "\"present\"", m.value_size) == 0) {
            if (is_other(s, &m)) {
                return false;
            }
            there = there || json_member_is(&m, s->host, strlen(s->host));
        }
    }
    return there;
}

static bool look(void *arg, const struct meta_text *record)
{
    struct sole *s = arg;
    struct json_member m;
    size_t at = 0;
    char id[sizeof(s->first)] = "";
    bool only = false;
    while (json_member_next(record->text, record->size, &at, &m)) {
        if (json_member_is(&m, "replicas", 8)) {
            only = m.value[0] == '{' && only_there(s, &m);
        } else if (json_member_is(&m, "id", 2)) {
            (void)json_member_plain(&m, id, sizeof(id));
        }
    }
    if (only && s->count++ == 0) {
        memcpy(s->first, id, sizeof(id));
    }
    return true;
}

void last_replica_begin(struct sole *s, uint64_t host)
{
    *s = (struct sole){.count = 0};
    (void)snprintf(s->host, sizeof(s->host), "%llu", (unsigned long long)host);
}

int last_replica_step(struct sole *s, struct meta *meta)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = read_others(s, view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_walk_step_in(&s->walk, view, SOLE_SLICE, look, s);
    return rv == 0 && !s->walk.ended ? TSR_EAGAIN : rv;
}
