#include "cluster/members/hosts.h"

#include <string.h>

#include "cluster/internal.h"
#include "tessera/cluster/orders.h"
#include "tessera/base/raft_id.h"

json_t *hosts_read(struct cluster *c)
{
    struct meta_view *view = NULL;
    json_t *list = NULL;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return NULL;
    }
    if (meta_host_list(view, &list) != 0) {
        list = NULL;
    }
    meta_view_close(view);
    return list;
}

static void forget(struct cluster *c, uint64_t id)
{
    for (size_t i = c->seen_count; i-- > 0;) {
        if (c->seen[i].id == id) {
            json_decref(c->seen[i].report);
            c->seen[i] = c->seen[--c->seen_count];
        }
    }
    for (size_t i = c->reach_count; i-- > 0;) {
        if (c->reach[i].host == id) {
            c->reach[i] = c->reach[--c->reach_count];
        }
    }
    for (size_t i = c->life_count; i-- > 0;) {
        if (raft_id_host(c->lives[i].raft_id) == id) {
            c->lives[i] = c->lives[--c->life_count];
        }
    }
}

void hosts_forget(struct cluster *c, const json_t *hosts)
{
    size_t i;
    json_t *h;
    json_array_foreach(hosts, i, h)
    {
        if (hosts_left(h)) {
            forget(c, (uint64_t)json_int(h, "id", 0));
        }
    }
}

bool hosts_have_role(const json_t *host, const char *role)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_arr(host, "roles"), i, v)
    {
        if (json_is_string(v) && strcmp(json_string_value(v), role) == 0) {
            return true;
        }
    }
    return false;
}

bool hosts_leaving(const json_t *host)
{
    return json_bool(host, "drain", false);
}

bool hosts_resting(const json_t *host)
{
    return json_bool(host, "maintenance", false);
}

json_t *host_orders_end(const json_t *record, bool rest)
{
    json_t *set = json_object();
    if (hosts_leaving(record) || hosts_paused(record)) {
        json_set_bool(set, "drain", false);
        json_set_bool(set, "drain_paused", false);
    }
    if (rest && hosts_resting(record)) {
        json_set_bool(set, "maintenance", false);
    }
    if (json_object_size(set) == 0) {
        json_decref(set);
        return NULL;
    }
    return json_pack("{s:s,s:I,s:o}", "op", "host.update", "id",
                     (json_int_t)json_int(record, "id", 0), "set", set);
}

const char *hosts_role_known(const char *role)
{
    return strcmp(role, "image") == 0 ? "image" : strcmp(role, "witness") == 0 ? "witness" : NULL;
}

json_t *hosts_by_name(json_t *hosts, const char *name)
{
    size_t i;
    json_t *h;
    json_array_foreach(hosts, i, h)
    {
        if (!hosts_left(h) && strcmp(json_str_or(h, "name", ""), name) == 0) {
            return h;
        }
    }
    return NULL;
}

static json_t *by_number(json_t *hosts, const char *key, uint64_t number)
{
    size_t i;
    json_t *h;
    json_array_foreach(hosts, i, h)
    {
        if (!hosts_left(h) && (uint64_t)json_int(h, key, 0) == number) {
            return h;
        }
    }
    return NULL;
}

json_t *hosts_by_id(json_t *hosts, uint64_t id)
{
    return by_number(hosts, "id", id);
}

json_t *hosts_by_raft_id(json_t *hosts, uint64_t raft_id)
{
    return by_number(hosts, "raft_id", raft_id);
}

unsigned hosts_count(const json_t *hosts)
{
    unsigned n = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        n += !hosts_left(json_array_get(hosts, i));
    }
    return n;
}

unsigned hosts_with_role(const json_t *hosts, const char *role)
{
    unsigned n = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *h = json_array_get(hosts, i);
        n += !hosts_left(h) && hosts_have_role(h, role);
    }
    return n;
}
