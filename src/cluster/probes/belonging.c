/* A host that was removed while it was off does not learn that from the log, because nobody sends
 * it entries any more. So a host without a leader sends its reports to the others in turn, and any
 * of them can refuse it. */
#include "cluster/probes/belonging.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/members/hosts.h"
#include "cluster/probes/private.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

enum { LEADERLESS_ASK_MS = 3000 };

struct belonging {
    uint64_t leader_ms; /* when this host last knew a leader */
    unsigned asked;     /* counts the hosts that were asked, so that they take turns */
    uint64_t leads;     /* this host has answered the last report as the leader; 0: none has */
    bool removed;
};

struct belonging *belonging_new(void)
{
    struct belonging *belonging = tsr_need(calloc(1, sizeof(*belonging)));
    return belonging;
}

void belonging_note_leader(struct cluster *c, bool known)
{
    if (known || c->probes->belonging->leader_ms == 0) {
        c->probes->belonging->leader_ms = cluster_now(c);
    }
}

/* The host that a host without a leader asks whether it belongs to the cluster. It is another one
 * each time, until one answers as the leader. That one must get all reports, or a host behind a
 * firewall would seem to come and go. */
uint64_t belonging_ask(struct cluster *c)
{
    struct belonging *b = c->probes->belonging;
    hosts_auto_t *hosts = NULL;
    if (cluster_now(c) - b->leader_ms < LEADERLESS_ASK_MS || hosts_read(c, &hosts) != 0) {
        return 0;
    }
    if (b->leads != 0) {
        return b->leads;
    }
    for (size_t i = 0; i < hosts->record_count; i++) {
        const struct host *h = &hosts->records[b->asked++ % hosts->record_count];
        if (h->state != HOST_LEFT && h->id != c->o.self) {
            return h->id;
        }
    }
    return 0;
}

bool belonging_removed(const struct cluster *c)
{
    return c->probes->belonging->removed;
}

void belonging_answered(struct cluster *c, int status, uint64_t leader)
{
    struct belonging *belonging = c->probes->belonging;
    belonging->leads = leader;
    if (status == TSR_EFORBIDDEN && !belonging->removed) {
        log_error("cluster",
                  "this host was removed from the cluster, or came back with the disk of "
                  "an earlier incarnation: run `tessera host reset` and join again");
    }
    if (status == 0 || status == TSR_EFORBIDDEN) {
        belonging->removed = status == TSR_EFORBIDDEN;
    }
}

/* A removed host may join again under its name, and this host may have missed that. So a record
 * says nothing about a later incarnation than its own. */
bool belonging_has_ended(const struct host *record, uint64_t raft_id)
{
    if (record->state == HOST_LEFT) {
        return raft_id <= record->raft_id;
    }
    return raft_id != 0 && raft_id < record->raft_id;
}

/* A host that left, or an incarnation that was replaced, has no say. Any host can tell it so. */
int belonging_check_member(struct cluster *c, uint64_t id, uint64_t raft_id)
{
    json_auto_t *record = NULL;
    int rv = hosts_read_one(c, id, &record);
    if (rv != 0) { /* a host without a record has joined since this one last heard the leader */
        return rv == TSR_ENOENT ? 0 : TSR_EUNAVAILABLE;
    }
    struct host host = host_decode(record);
    return belonging_has_ended(&host, raft_id) ? TSR_EFORBIDDEN : 0;
}

bool belonging_runs_separately(struct cluster *c, const char *name)
{
    json_auto_t *list = tsr_need(json_array());
    if (c->o.warn != NULL) {
        c->o.warn(c->o.arg, list);
    }
    bool found = false;
    for (size_t i = 0; i < json_array_size(list) && !found; i++) {
        const char *host = json_str(json_array_get(list, i), "separate_host");
        found = host != NULL && strcmp(host, name) == 0;
    }
    return found;
}
