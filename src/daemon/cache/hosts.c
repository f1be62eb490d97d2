/* What a cache knows about others from its last report: where the image hosts are, what time they
 * have, and which caches were removed. */
#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/base/str.h"

enum { RANK_NEAR, RANK_UP, RANK_NO_DATA, RANK_NO_CHANGES, RANK_DOWN, RANK_COUNT };

static int rank_of(const struct cache_role *r, const json_t *host)
{
    if (!json_bool(host, "up", false)) {
        return RANK_DOWN;
    }
    const json_t *can = json_obj(host, "can");
    if (!json_bool(can, "commit", true)) {
        return RANK_NO_CHANGES;
    }
    if (!json_bool(can, "serve", true)) {
        return RANK_NO_DATA;
    }
    return strcmp(json_str_or(host, "zone", ""), r->cfg->zone) == 0 ? RANK_NEAR : RANK_UP;
}

/* Each cache begins elsewhere in the list, which spreads the caches over equal hosts. */
size_t role_hosts(void *role, uint64_t *out, size_t max)
{
    const struct cache_role *r = role;
    const json_t *hosts = json_arr(r->identity, "hosts");
    size_t first = (size_t)json_int(r->identity, "cache_id", 0);
    size_t all = json_array_size(hosts), count = 0;
    for (int rank = 0; rank < RANK_COUNT; rank++) {
        for (size_t i = 0; i < all && count < max; i++) {
            const json_t *host = json_array_get(hosts, (first + i) % all);
            if (rank_of(r, host) == rank) {
                out[count++] = (uint64_t)json_int(host, "id", 0);
            }
        }
    }
    return count;
}

size_t role_hosts_working(void *role)
{
    const struct cache_role *r = role;
    const json_t *hosts = json_arr(r->identity, "hosts");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        count += rank_of(r, json_array_get(hosts, i)) <= RANK_UP;
    }
    return count;
}

static const json_t *find_host(const struct cache_role *r, uint64_t id)
{
    const json_t *hosts = json_arr(r->identity, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if ((uint64_t)json_int(json_array_get(hosts, i), "id", 0) == id) {
            return json_array_get(hosts, i);
        }
    }
    return NULL;
}

bool role_peer_address(void *role, uint64_t id, char *out, size_t size)
{
    struct cache_role *r = role;
    if (peer_is_cache(id)) {
        return r->swarm != NULL && swarm_address(r->swarm, id, out, size);
    }
    const char *address = json_str(find_host(r, id), "peer_address");
    if (address == NULL) { /* a grant names a host that has just joined */
        role_report_soon(r);
    }
    return address != NULL && str_copy(out, size, address);
}

size_t role_api_address(void *role, size_t n, char out[HTTP_PROXY_ADDRESS])
{
    static const char scheme[] = "https://";
    uint64_t ids[SWARM_HOSTS_MAX];
    size_t count = role_hosts(role, ids, SWARM_HOSTS_MAX);
    const char *url = count > 0 ? json_str_or(find_host(role, ids[n % count]), "api_url", "") : "";
    (void)str_copy(out, HTTP_PROXY_ADDRESS, str_starts(url, scheme) ? url + strlen(scheme) : "");
    return count;
}

int64_t role_now_us(const struct cache_role *r)
{
    const struct reporter *p = &r->reporter;
    return p->heard ? p->hosts_us + (int64_t)(loop_now_ms(r->loop) - p->heard_ms) * 1000
                    : loop_wall_us(r->loop);
}

static bool is_removed(const struct cache_role *r, uint64_t id)
{
    const json_t *removed = json_arr(r->identity, "removed");
    for (size_t i = 0; i < json_array_size(removed); i++) {
        if ((uint64_t)json_integer_value(json_array_get(removed, i)) == id) {
            return true;
        }
    }
    return false;
}

int role_grant_key(const struct cache_role *r, uint8_t out[CACHE_KEY_SIZE])
{
    const char *hex = json_str_or(r->identity, "grant_key", "");
    return hex_decode(hex, strlen(hex), out, CACHE_KEY_SIZE);
}

int role_admit(void *role, const struct peer_request *req, struct chunk_id *manifest_out,
               uint32_t *number_out)
{
    const struct cache_role *r = role;
    uint8_t key[CACHE_KEY_SIZE];
    struct cache_grant grant;
    struct cache_terms terms;
    if (r->reporter.removed || is_removed(r, req->from_host) || role_grant_key(r, key) != 0) {
        return TSR_EFORBIDDEN;
    }
    int rv = cache_chunk_decode(req->head, &grant, number_out);
    if (rv != 0) {
        return rv;
    }
    rv = cache_grant_check(key, &grant, req->from_host, role_now_us(r), &terms);
    if (rv != 0) {
        return rv;
    }
    *manifest_out = terms.manifest;
    return 0;
}
