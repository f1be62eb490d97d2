/* When two hosts cannot reach each other on the clients' network, either may have lost that VLAN,
 * and there may be no third host to say which. But that network has other machines: a router, or
 * clients. So each host asks those that its kernel knows whether they are there, by ARP or
 * neighbour discovery. A standby may know none, so the hosts name theirs in their reports.
 *
 *   unknown   the host has no reason to ask, or has only just begun
 *   answers   a neighbour has; it is asked again from time to time
 *   silent    all were asked in turn, and none has answered
 *
 * Invariant: one neighbour is asked at a time, because the same thread must keep the virtual IP
 * set. */
#include "cluster/probes/client_network.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/probes/private.h"
#include "cluster/state.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum {
    LISTED_MAX = 32,                /* of the kernel's neighbours */
    KNOWN_MAX = 4,                  /* of these, that are asked in one round */
    CANDIDATES_MAX = 2 * KNOWN_MAX, /* with those of other hosts */
    QUESTIONS = 2,                  /* to one neighbour in its turn */
    MISSES_MIN = 2,
    AGAIN_MS = 2000, /* between two turns, once the state is known */
};

struct client_network {
    enum client_network_state state;
    bool in_doubt, asking;
    uint64_t next_ms;
    unsigned turn, misses; /* the turn passes on only after a miss */
    struct network known[KNOWN_MAX];
    size_t known_count;
    size_t listed; /* the length of the kernel's list */
    size_t first; /* where `known` begins in it; that moves on after each round without an answer */
    size_t round_misses;
    size_t silent; /* how many of them were asked in vain since the last answer */
};

struct question {
    struct work work;
    struct cluster *c;
    struct endpoint_options o; /* a copy, because the settings may change meanwhile */
    bool has_whom;
    struct network whom;
    size_t first;
    /* the outcome */
    bool can_ask, answered;
    struct network known[KNOWN_MAX];
    size_t known_count, candidate_count, listed;
};

struct client_network *client_network_new(void)
{
    struct client_network *network = tsr_need(calloc(1, sizeof(*network)));
    return network;
}

/* The kernel also knows the virtual IP, from virtual_probe.c, but that is no further machine. */
static void list_known(struct question *q, const struct virtual_ip_place *at)
{
    struct network all[LISTED_MAX];
    size_t count = q->o.net->ops->neighbours(q->o.net, &q->o.ips[0], at, all, array_len(all));
    size_t others = 0;
    for (size_t i = 0; i < count; i++) {
        if (memcmp(all[i].bytes, q->o.ips[0].bytes, NETWORK_ADDRESS) != 0) {
            all[others++] = all[i];
        }
    }
    for (size_t i = 0; i < others && i < KNOWN_MAX; i++) {
        q->known[q->known_count++] = all[((others > KNOWN_MAX ? q->first : 0) + i) % others];
    }
    q->listed = others;
}

static void question_run(struct work *work)
{
    struct question *q = container_of(work, struct question, work);
    struct virtual_ip_net *net = q->o.net;
    const struct virtual_ip_question question = {.times = QUESTIONS, .ordinary = true};
    struct virtual_ip_place at;
    struct err err = {0};
    q->can_ask = net->ops->find(net, &q->o.ips[0], q->o.interface, &at, &err) == 0 && at.ethernet;
    if (q->can_ask) {
        list_known(q, &at);
        q->answered =
            q->has_whom && net->ops->probe(net, &q->whom, &at, &question, &err) == TSR_EEXIST;
    }
}

/* A round has one question to spare, because its first one still goes to the round before. */
static void count_round(struct client_network *n, const struct question *q)
{
    if (q->answered || q->listed > n->listed) {
        n->round_misses = n->silent = 0;
    } else if (q->has_whom && ++n->round_misses > q->candidate_count) {
        n->round_misses = 0;
        n->first += KNOWN_MAX;
        n->silent += KNOWN_MAX;
    }
    n->listed = q->listed;
}

static void take_outcome(struct client_network *n, const struct question *q)
{
    memcpy(n->known, q->known, sizeof(n->known));
    n->known_count = q->known_count;
    count_round(n, q);
    if (!q->can_ask) {
        n->state = CLIENT_NETWORK_UNKNOWN;
    } else if (q->answered) {
        n->state = CLIENT_NETWORK_ANSWERS;
        n->misses = 0;
    } else if (q->has_whom) {
        n->turn++;
        n->misses++;
        bool all = n->misses >= MISSES_MIN && n->misses >= q->candidate_count;
        n->state = all ? CLIENT_NETWORK_SILENT : n->state;
    }
}

static bool all_are_silent(const struct client_network *n)
{
    return n->state == CLIENT_NETWORK_SILENT && n->silent >= n->listed;
}

static void question_done(struct work *work)
{
    struct question *q = container_of(work, struct question, work);
    struct cluster *c = q->c;
    struct client_network *n = c->probes->client_network;
    tsr_assert(n->asking);
    n->asking = false;
    if (n->in_doubt) {
        take_outcome(n, q);
        bool settled = q->answered || !q->can_ask || all_are_silent(n);
        n->next_ms = cluster_now(c) + (settled ? AGAIN_MS : 0);
        /* Without a quorum this host may soon fence, so the next question waits for no tick. */
        if (!settled && q->has_whom && !c->closing && !state_ready(c)) {
            client_network_tick(c, true);
        }
    }
    free(q);
    cluster_unpend(c);
}

static void add_candidate(struct network *all, size_t *count, const struct network *one)
{
    for (size_t i = 0; i < *count; i++) {
        if (memcmp(all[i].bytes, one->bytes, NETWORK_ADDRESS) == 0) {
            return;
        }
    }
    if (*count < CANDIDATES_MAX) {
        all[(*count)++] = *one;
    }
}

static size_t list_candidates(struct cluster *c, struct network out[CANDIDATES_MAX])
{
    const struct client_network *n = c->probes->client_network;
    size_t count = 0;
    for (size_t i = 0; i < n->known_count; i++) {
        add_candidate(out, &count, &n->known[i]);
    }
    for (size_t i = 0; i < health_count(c); i++) {
        if (health_at(c, i)->id == c->o.self) {
            continue; /* its report may still name those of the round before */
        }
        const json_t *named = json_arr(health_at(c, i)->report.json, "neighbours");
        for (size_t k = 0; k < json_array_size(named); k++) {
            const char *text = json_string_value(json_array_get(named, k));
            struct network one;
            if (text != NULL && network_parse(text, &one)) {
                add_candidate(out, &count, &one);
            }
        }
    }
    return count;
}

void client_network_tick(struct cluster *c, bool in_doubt)
{
    struct client_network *n = c->probes->client_network;
    const struct endpoint_options *o = endpoint_network(c->o.endpoint);
    if (!in_doubt || o == NULL || o->net->ops->neighbours == NULL || c->stopping) {
        *n = (struct client_network){.asking = n->asking};
        return;
    }
    n->in_doubt = true;
    if (n->asking || cluster_now(c) < n->next_ms) {
        return;
    }
    struct network candidates[CANDIDATES_MAX];
    size_t count = list_candidates(c, candidates);
    struct question *q = tsr_need(malloc(sizeof(*q)));
    *q = (struct question){.work = {.loop = o->loop, .run = question_run, .done = question_done},
                           .c = c,
                           .o = *o,
                           .has_whom = count > 0,
                           .first = n->first,
                           .candidate_count = count};
    if (count > 0) {
        q->whom = candidates[n->turn % count];
    }
    n->asking = true;
    cluster_pend(c);
    pool_submit(o->pool, &q->work);
}

void client_network_report(struct cluster *c, json_t *report)
{
    const struct client_network *n = c->probes->client_network;
    json_auto_t *named = json_array();
    for (size_t i = 0; i < n->known_count; i++) {
        char text[VIRTUAL_IP_TEXT];
        virtual_ip_text(&n->known[i], text);
        json_array_append_new(named, json_string(text));
    }
    if (n->known_count > 0) {
        json_object_set(report, "neighbours", named);
    }
    if (n->state != CLIENT_NETWORK_UNKNOWN) {
        json_set_bool(report, "neighbour_answers", n->state == CLIENT_NETWORK_ANSWERS);
    }
}

enum client_network_state client_network_of(const struct host_report *report)
{
    const json_t *answers = json_object_get(report->json, "neighbour_answers");
    if (!json_is_boolean(answers)) {
        return CLIENT_NETWORK_UNKNOWN;
    }
    return json_is_true(answers) ? CLIENT_NETWORK_ANSWERS : CLIENT_NETWORK_SILENT;
}

/* Hosts that are off stay in the kernel's list, so their silence alone means nothing. With IPv6,
 * each may also be there with its link-local address. */
bool client_network_seems_lost(struct cluster *c)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    const struct client_network *n = c->probes->client_network;
    const struct endpoint_options *o = endpoint_network(c->o.endpoint);
    if (o == NULL || !all_are_silent(n)) {
        return false;
    }
    size_t machines = virtual_ip_v4(&o->ips[0]) ? n->listed : (n->listed + 1) / 2;
    return machines >= cluster_load_get(c->o.load, hosts);
}
