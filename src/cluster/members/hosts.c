#include "tessera/cluster/host.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/meta.h"

struct hosts *hosts_decode(const json_t *json)
{
    size_t count = json_array_size(json);
    struct hosts *hosts = tsr_need(malloc(sizeof(*hosts) + count * sizeof(hosts->records[0])));
    hosts->json = json_incref((json_t *)(uintptr_t)json);
    hosts->record_count = count;
    for (size_t i = 0; i < count; i++) {
        hosts->records[i] = host_decode(json_array_get(json, i));
    }
    return hosts;
}

int hosts_load_in(struct meta_view *view, struct hosts **out)
{
    json_auto_t *list = NULL;
    int rv = meta_host_list(view, &list);
    *out = rv == 0 ? hosts_decode(list) : NULL;
    return rv;
}

int hosts_load(struct meta *meta, struct hosts **out)
{
    meta_view_auto_t *view = NULL;
    *out = NULL;
    int rv = meta_view_open(meta, &view);
    return rv != 0 ? rv : hosts_load_in(view, out);
}

void hosts_free(struct hosts *hosts)
{
    if (hosts != NULL) {
        json_decref(hosts->json);
        free(hosts);
    }
}

const struct host *hosts_next(const struct hosts *hosts, const struct host *host)
{
    tsr_assert(hosts != NULL);
    for (size_t i = host != NULL ? (size_t)(host - hosts->records) + 1 : 0; i < hosts->record_count;
         i++) {
        if (hosts->records[i].state != HOST_LEFT) {
            return &hosts->records[i];
        }
    }
    return NULL;
}

const struct host *hosts_by_name(const struct hosts *hosts, const char *name)
{
    hosts_each(h, hosts) {
        if (strcmp(h->name, name) == 0) {
            return h;
        }
    }
    return NULL;
}

const struct host *hosts_by_id(const struct hosts *hosts, uint64_t id)
{
    hosts_each(h, hosts) {
        if (h->id == id) {
            return h;
        }
    }
    return NULL;
}

const struct host *hosts_by_raft_id(const struct hosts *hosts, uint64_t raft_id)
{
    hosts_each(h, hosts) {
        if (h->raft_id == raft_id) {
            return h;
        }
    }
    return NULL;
}

const char *hosts_name(const struct hosts *hosts, uint64_t id)
{
    const struct host *host = hosts != NULL ? hosts_by_id(hosts, id) : NULL;
    return host != NULL ? host->name : "?";
}

unsigned hosts_count(const struct hosts *hosts)
{
    unsigned n = 0;
    hosts_each(h, hosts) {
        n++;
    }
    return n;
}

unsigned hosts_with_role(const struct hosts *hosts, enum host_role role)
{
    unsigned n = 0;
    hosts_each(h, hosts) {
        n += h->role == role;
    }
    return n;
}
