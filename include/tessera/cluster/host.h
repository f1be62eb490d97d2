/* A host's record, decoded, and lists of them. A host of a status is such a record with further
 * members. Thread: the owner of the JSON. */
#ifndef TESSERA_CLUSTER_HOST_H
#define TESSERA_CLUSTER_HOST_H

#include "tessera/base/json.h"
#include "tessera/cluster/host_report.h"

struct meta;
struct meta_view;

enum host_state {
    HOST_UNKNOWN, /* there is no record, or its state is one of a newer release */
    HOST_UP,
    HOST_SUSPECT, /* only in a status: it is recorded as up, but is silent */
    HOST_DOWN,
    HOST_LEFT, /* it was removed; its record stays, so that its id is never used again */
};

enum host_role { HOST_NO_ROLE, HOST_IMAGE, HOST_WITNESS };

/* All pointers are borrowed from `json`, and no text is NULL. */
struct host {
    const json_t *json; /* also has the members that this release does not know */
    uint64_t id, raft_id;
    const char *name, *zone, *api_url, *peer_address, *raft_address;
    enum host_state state;
    const char *state_name; /* for people */
    enum host_role role;
    unsigned weight;
    bool leaving;         /* its replicas must move elsewhere: tessera drain */
    bool paused;          /* its drain is paused, so its replicas stay, but it takes no new ones */
    bool in_maintenance;  /* it is off, or soon will be, for a short while */
    bool left_behind;     /* it has not come back since a restore, recovery or takeover */
    bool skipped;         /* uploads may do without it: skipping.c */
    json_t *certificates; /* NULL: it has never said which it uses */

    /* only in a status */
    bool leader, voter;
    int64_t available_bytes, total_bytes; /* -1: unknown */
    json_t *disks;                        /* may be NULL */
    struct host_report report;
};

/* Borrows @json. NULL gives a host with the id 0, which no host has. */
struct host host_decode(const json_t *json);
enum host_role host_role_parse(const char *name);
const char *host_role_name(enum host_role role); /* of HOST_IMAGE or HOST_WITNESS */

static inline bool host_has_drain(const struct host *host)
{
    return host->leaving || host->paused;
}

/* The command that ends the drain of a host, and with @ends_maintenance also its maintenance. NULL:
 * neither was ordered. */
json_t *host_orders_end(const struct host *host, bool ends_maintenance);

/* --- lists ---------------------------------------------------------------------------------- */

/* A list is never NULL where it stands for "no hosts". NULL means that the hosts are unknown, and
 * only hosts_name and hosts_free accept it. */
struct hosts {
    json_t *json;
    size_t record_count; /* with the hosts that left */
    struct host records[];
};

/* Takes a new reference to the array @json. */
struct hosts *hosts_decode(const json_t *json);
/* Reads all records. After a failure *@out is NULL, and nothing follows about any host. */
__attribute__((warn_unused_result)) int hosts_load(struct meta *meta, struct hosts **out);
__attribute__((warn_unused_result)) int hosts_load_in(struct meta_view *view, struct hosts **out);
void hosts_free(struct hosts *hosts);

static inline void hosts_cleanup(struct hosts **hosts)
{
    hosts_free(*hosts);
}
/* `hosts_auto_t *hosts = NULL;` (see base/scoped.h) */
#define hosts_auto_t struct hosts __attribute__((cleanup(hosts_cleanup)))

/* The next host after @host (NULL: the first) that has not left, or NULL. */
const struct host *hosts_next(const struct hosts *hosts, const struct host *host);
/* NOLINTBEGIN(bugprone-macro-parentheses): the first argument is declared */
#define hosts_each(variable, hosts)                                               \
    for (const struct host *variable = hosts_next(hosts, NULL); variable != NULL; \
         variable = hosts_next(hosts, variable))
/* Also visits the hosts that left. */
#define hosts_each_record(variable, hosts)               \
    for (const struct host *variable = (hosts)->records; \
         variable < (hosts)->records + (hosts)->record_count; variable++)
/* NOLINTEND(bugprone-macro-parentheses) */

/* NULL if there is no such host, or it left. */
const struct host *hosts_by_name(const struct hosts *hosts, const char *name);
const struct host *hosts_by_id(const struct hosts *hosts, uint64_t id);
const struct host *hosts_by_raft_id(const struct hosts *hosts, uint64_t raft_id);
/* "?" if there is no such host, if it left, or if @hosts is NULL. */
const char *hosts_name(const struct hosts *hosts, uint64_t id);
/* These leave out the hosts that left. */
unsigned hosts_count(const struct hosts *hosts);
unsigned hosts_with_role(const struct hosts *hosts, enum host_role role);

#endif
