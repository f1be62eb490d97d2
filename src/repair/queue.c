/* The repairs that wait for their turn, in the order of urgency.h.
 *
 * Every replica that this host lacks has a job here, because the most urgent one may be the last
 * that a pass finds. A job's rank follows the records and the hosts while it waits or runs. A large
 * image takes hours, so a running job gives its place to a more urgent one. It keeps what it has
 * fetched, and goes on later.
 *
 * Invariant: a job is in r->running, or else in the queue of its rank. */
#include <string.h>

#include "repair/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/hosts.h"

void replicator_set_unreadable(struct replicator *r, const uint64_t *hosts, size_t count)
{
    for (size_t i = 0; i < array_len(r->unreadable); i++) {
        uint64_t id = i < count ? hosts[i] : 0;
        if (r->unreadable[i] != id) {
            r->unreadable[i] = id;
            r->facts_fresh = false;
        }
    }
}

static bool is_unreadable(const struct replicator *r, uint64_t id)
{
    for (size_t i = 0; i < array_len(r->unreadable); i++) {
        if (r->unreadable[i] == id) {
            return true;
        }
    }
    return false;
}

static unsigned write_replicas(const struct replicator *r)
{
    return r->ctx->write_replicas != NULL ? (unsigned)*r->ctx->write_replicas : 0;
}

static int read_facts(struct replicator *r, struct urgency_facts *out)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *hosts = NULL;
    int rv = meta_view_open(r->meta, &view);
    if (rv != 0 || (rv = meta_host_list(view, &hosts)) != 0) {
        return rv;
    }
    *out = (struct urgency_facts){
        .self = r->ctx->self, .replicas = r->replicas, .write_replicas = write_replicas(r)};
    for (size_t i = 0, members = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        uint64_t id = (uint64_t)json_int(host, "id", 0);
        if (hosts_left(host) || ++members > IMAGE_DATA_HOSTS_MAX) {
            continue;
        }
        if (!hosts_down_or_left(host) && !is_unreadable(r, id)) {
            out->serving.ids[out->serving.count++] = id;
        }
        if (json_bool(host, "drain", false)) {
            out->leaving.ids[out->leaving.count++] = id;
        }
    }
    return 0;
}

static void check_all(struct replicator *r, struct map *by_manifest)
{
    size_t at = 0, size;
    const void *key;
    void *value;
    while (map_next(by_manifest, &at, &key, &size, &value)) {
        struct chunk_id id;
        memcpy(id.bytes, key, sizeof id.bytes);
        replicator_check(r, &id, 1);
    }
}

void queue_follow_hosts(struct replicator *r)
{
    struct urgency_facts facts;
    if (atomic_exchange(&r->facts_fresh, true) && r->facts.replicas == r->replicas &&
        r->facts.write_replicas == write_replicas(r)) {
        return;
    }
    if (read_facts(r, &facts) != 0) {
        r->facts_fresh = false;
    } else if (memcmp(&facts, &r->facts, sizeof facts) != 0) {
        r->facts = facts;
        check_all(r, &r->jobs);
        check_all(r, &r->backoffs); /* the near-full line may not apply to them any more */
    }
}

void queue_add(struct job *job)
{
    list_push(&job->r->queues[job->urgency.rank], &job->node);
}

void queue_rank(struct job *job, struct urgency urgency)
{
    bool moves = job->repair == NULL && urgency.rank != job->urgency.rank;
    job->urgency = urgency;
    if (moves) {
        list_remove(&job->node);
        queue_add(job);
    }
}

struct job *queue_first(struct replicator *r)
{
    for (unsigned rank = 0; rank < URGENCY_RANKS; rank++) {
        if (!list_empty(&r->queues[rank])) {
            return container_of(r->queues[rank].next, struct job, node);
        }
    }
    return NULL;
}

bool queue_has_only_moves(struct replicator *r)
{
    list_each(node, &r->running)
    {
        if (container_of(node, struct job, node)->urgency.rank < URGENCY_DRAIN) {
            return false;
        }
    }
    const struct job *first = queue_first(r);
    return first == NULL || first->urgency.rank >= URGENCY_DRAIN;
}

void queue_make_way(struct replicator *r)
{
    const struct job *first = queue_first(r);
    struct job *last = NULL;
    if (first == NULL || r->running_count < RUNNING_MAX) {
        return;
    }
    list_each(node, &r->running)
    {
        struct job *job = container_of(node, struct job, node);
        if (job->canceled || job->suspended) {
            return; /* a place is about to become free */
        }
        last = last == NULL || job->urgency.rank >= last->urgency.rank ? job : last;
    }
    if (last != NULL && first->urgency.rank < last->urgency.rank &&
        repair_has_fetched(last->repair)) {
        last->suspended = true;
        repair_suspend(last->repair);
    }
}
