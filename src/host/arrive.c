/* The first minutes after a host has joined.
 *
 * The host has no log and no store yet. It waits for the leader to connect to the address with
 * which it joined. If that address is wrong, nobody ever connects. So the host tells the others its
 * present address. An operator then only has to correct advertise_address and restart the host.
 * hosts.json has the hosts to tell, from the reply to the request to join. */
#include "tessera/host/arrive.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/generation.h"
#include "tessera/cluster/probes.h"

enum {
    TELL_EVERY_MS = 1000,
    TELL_TIMEOUT_MS = 3000,
    UNHEARD_MS = 10000, /* after this time the status says that nobody has connected */
};

struct arrive {
    struct local_host *h;
    json_t *hosts;
    size_t at; /* the host to tell next */
    /* The leader that a follower has named. This host calls it next, as @hosts may be outdated. */
    struct generation_contact leader;
    pthread_mutex_t leader_lock; /* only the control thread changes it */
    struct timer timer;
    struct peer_call call;
    char *text; /* of the call; NULL: none is on its way */
    uint64_t since_ms;
    bool over;
};

static bool is_new(struct local_host *h)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(h->consensus, st);
    bool fresh = st->applied_index == 0 && st->leader == 0 && h->init_batch == NULL;
    free(st);
    return fresh;
}

static void on_announced(struct peer_call *call, int status, struct peer_bytes head,
                         struct peer_bytes body)
{
    struct arrive *a = call->arg;
    (void)body;
    free(a->text);
    a->text = NULL;
    if (status != 0) { /* that host does not lead, or does not answer */
        json_auto_t *refusal = head.size > 0 ? json_parse(head.data, head.size) : NULL;
        a->at += a->leader.id == 0;
        pthread_mutex_lock(&a->leader_lock);
        generation_contact_parse(json_obj(refusal, "leader_contact"), &a->leader);
        pthread_mutex_unlock(&a->leader_lock);
    }
}

static void tell(struct arrive *a)
{
    struct local_host *h = a->h;
    size_t size = 0;
    const json_t *host = json_array_get(a->hosts, a->at % json_array_size(a->hosts));
    json_auto_t *head =
        json_pack("{s:s,s:{s:I,s:s,s:s,s:s}}", "method", "host.moved", "args", "raft_id",
                  (json_int_t)h->files.me.raft_id, "api_url", h->addresses.api_url, "peer_address",
                  h->addresses.peer_address, "raft_address", h->addresses.raft_address);
    a->text = tsr_need(head != NULL ? json_text(head, &size) : NULL);
    a->call = (struct peer_call){
        .host_id = a->leader.id != 0 ? a->leader.id : (uint64_t)json_int(host, "id", 0),
        .type = PEER_CONTROL,
        .head = {a->text, size},
        .timeout_ms = TELL_TIMEOUT_MS,
        .cb = on_announced,
        .arg = a,
    };
    peer_call_start(h->peers, &a->call);
}

static void on_timer(struct timer *timer)
{
    struct arrive *a = container_of(timer, struct arrive, timer);
    if (atomic_load(&a->h->stopping)) {
        return;
    }
    a->over = !is_new(a->h);
    if (!a->over) {
        if (a->text == NULL) {
            tell(a);
        }
        timer_start(&a->timer, TELL_EVERY_MS);
    }
}

/* The hosts of hosts.json, or NULL. */
static json_t *read_hosts(const struct local_host *h)
{
    json_auto_t *file = host_files_read_json(h->env.fs, h->cfg->data_dir, "hosts.json");
    return json_incref(json_arr(file, "hosts"));
}

void arrive_prepare(struct local_host *h)
{
    json_t *hosts = is_new(h) ? read_hosts(h) : NULL;
    if (json_array_size(hosts) == 0) {
        json_decref(hosts);
        return;
    }
    struct arrive *a = tsr_need(calloc(1, sizeof(*a)));
    *a = (struct arrive){.h = h, .hosts = hosts, .since_ms = loop_now_ms(h->env.control)};
    pthread_mutex_init(&a->leader_lock, NULL);
    timer_init(&a->timer, h->env.control, on_timer);
    h->arrive = a;
}

void arrive_start(struct local_host *h)
{
    if (h->arrive != NULL) {
        cluster_set_contacts(h->cluster, h->arrive->hosts);
        timer_start(&h->arrive->timer, TELL_EVERY_MS);
    }
}

void arrive_free(struct local_host *h)
{
    if (h->arrive != NULL) {
        timer_stop(&h->arrive->timer);
        json_decref(h->arrive->hosts);
        pthread_mutex_destroy(&h->arrive->leader_lock);
        free(h->arrive);
    }
}

static bool leader_address(struct arrive *a, uint64_t host_id, char *out, size_t size)
{
    pthread_mutex_lock(&a->leader_lock);
    bool known =
        host_id != 0 && a->leader.id == host_id && str_copy(out, size, a->leader.peer_address);
    pthread_mutex_unlock(&a->leader_lock);
    return known;
}

bool arrive_address(const struct local_host *h, uint64_t host_id, char *out, size_t size)
{
    if (h->arrive != NULL && leader_address(h->arrive, host_id, out, size)) {
        return true;
    }
    const json_t *hosts = h->arrive != NULL ? h->arrive->hosts : NULL;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        if ((uint64_t)json_int(host, "id", 0) == host_id) {
            return str_copy(out, size, json_str_or(host, "peer_address", ""));
        }
    }
    return false;
}

bool arrive_unheard(const struct local_host *h)
{
    const struct arrive *a = h->arrive;
    return a != NULL && !a->over && loop_now_ms(h->env.control) - a->since_ms > UNHEARD_MS;
}
