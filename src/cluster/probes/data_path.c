/* A host may report and vote, and still get no image data: a firewall drops its data port, or its
 * link loses all packets that are larger than a heartbeat. So each host sends each other one a ping
 * with a body, on the kind of connection that carries chunks. Hosts of all releases answer it.
 * Real image data that the host has accepted counts as an answered ping, and saves the next one.
 *
 * A path is in one of these states:
 *
 *   working    the last probe was answered, or the host has only just come up
 *   doubtful   probes have failed, but too few or for too short a time
 *   failing    they have failed for FAILING_MS, or large packets were seen to get lost
 *
 * One answer makes it working again. After a failure, the daemon measures which packets arrive.
 * That is also done for a host that is down, because lost packets may be why it seems so.
 *
 * A firewall may block only one direction. Uploads then fail on the host that reaches nobody, and
 * work on the other one. So the leader marks the first as isolated, and work goes elsewhere.
 *
 * Invariant: each path has at most one ping and one measurement under way. */
#include "cluster/probes/data_path.h"

#include <stdlib.h>

#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/members/hosts.h"
#include "cluster/state.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/warning.h"
#include "tessera/cluster/probes.h"
#include "tessera/peer/delivered.h"

enum {
    BODY_BYTES = PEER_DELIVERED_BYTES,
    PROBE_EVERY_MS = 5000,
    PER_HOST_MS = 500, /* in a large cluster, a host still sends only two probes a second */
    RETRY_MS = 1000,
    TIMEOUT_MS = 5000,
    FAILURES_MIN = 2, /* a pause of this process fails one probe, however long it lasts */
    FAILING_MS = 8000,
    MEASURE_EVERY_MS = 10000,
    /* By then a host that was only away has been probed again, and a fault of both directions has
     * been noticed at both ends. */
    ISOLATED_MS = PROBE_EVERY_MS + 2000,
    ISOLATED_BY_PORT_MS = 2500, /* the same for reach.c, which probes more often */
};

struct data_path {
    uint64_t serial; /* of the host's entry in health.c */
    uint64_t next_ms, measure_next_ms;
    uint64_t delivered_ms; /* the last real delivery that was counted */
    bool pinging, measuring;
    bool answered;             /* the last ping was */
    unsigned failures;         /* in a row, while the host was expected to answer */
    uint64_t first_failure_ms; /* when the first of them was sent */
    bool failing;
    struct packet_loss loss;
};

struct data_paths {
    struct data_path by_slot[CLUSTER_HOSTS_MAX];
    struct host_notes isolated_ms; /* leader: since when a host has looked so */
    packet_probe_fn measure;
    uint8_t body[BODY_BYTES];
};

struct ping {
    struct peer_call call;
    struct cluster *c;
    uint64_t serial, sent_ms, pause_ms;
};

struct data_paths *data_paths_new(void)
{
    struct data_paths *paths = tsr_need(calloc(1, sizeof(*paths)));
    uint32_t state = 1;
    for (size_t i = 0; i < BODY_BYTES; i++) { /* noise, so that packing makes it no smaller */
        state = state * 1103515245u + 12345u;
        paths->body[i] = (uint8_t)(state >> 16);
    }
    return paths;
}

void cluster_set_packet_probe(struct cluster *c, packet_probe_fn probe)
{
    c->probes->data_paths->measure = probe;
}

/* NULL: the host is not in the table of health.c. A new entry there begins with a new path. */
static struct data_path *path_to(struct cluster *c, uint64_t host)
{
    for (size_t i = 0; i < health_count(c); i++) {
        const struct host_seen *seen = health_at(c, i);
        struct data_path *path = &c->probes->data_paths->by_slot[seen->slot];
        if (seen->id != host) {
            continue;
        }
        if (path->serial != seen->serial) {
            *path = (struct data_path){.serial = seen->serial};
        }
        return path;
    }
    return NULL;
}

/* --- probing -------------------------------------------------------------------------------- */

static void note_success(struct data_path *path, uint64_t next_ms)
{
    path->answered = true;
    path->failing = false;
    path->failures = 0;
    path->loss = (struct packet_loss){0};
    path->next_ms = next_ms;
}

static void note_failure(struct data_path *path, uint64_t sent_ms, uint64_t now)
{
    if (path->failures++ == 0) {
        path->first_failure_ms = sent_ms;
    }
    path->answered = false;
    path->failing = path->failures >= FAILURES_MIN && now - path->first_failure_ms >= FAILING_MS;
    path->next_ms = now + RETRY_MS;
}

static void on_ping(struct peer_call *call, int status, struct peer_bytes head,
                    struct peer_bytes body)
{
    struct ping *ping = call->arg;
    struct cluster *c = ping->c;
    struct data_path *path = path_to(c, call->host_id);
    uint64_t now = cluster_now(c);
    (void)head, (void)body;
    if (path != NULL && path->serial == ping->serial) {
        tsr_assert(path->pinging);
        path->pinging = false;
        if (status == 0) {
            note_success(path, now + ping->pause_ms);
        } else {
            note_failure(path, ping->sent_ms, now);
        }
    }
    free(ping);
    cluster_unpend(c);
}

static void send_ping(struct cluster *c, struct data_path *path, uint64_t host, uint64_t pause_ms)
{
    struct ping *ping = tsr_need(malloc(sizeof(*ping)));
    *ping = (struct ping){
        .c = c, .serial = path->serial, .sent_ms = cluster_now(c), .pause_ms = pause_ms};
    ping->call = (struct peer_call){.host_id = host,
                                    .type = PEER_PING,
                                    .body = {c->probes->data_paths->body, BODY_BYTES},
                                    .timeout_ms = TIMEOUT_MS,
                                    .cb = on_ping,
                                    .arg = ping};
    path->pinging = true;
    cluster_pend(c);
    peer_call_start(c->o.peers, &ping->call);
}

void cluster_packets_measured(struct cluster *c, uint64_t host, struct packet_loss loss)
{
    struct data_path *path = path_to(c, host);
    if (path != NULL && path->measuring) {
        path->measuring = false;
        path->loss = path->answered ? (struct packet_loss){0} : loss;
    }
    cluster_unpend(c);
}

static void measure(struct cluster *c, struct data_path *path, const struct host *host)
{
    packet_probe_fn probe = c->probes->data_paths->measure;
    if (probe == NULL || path->measuring || cluster_now(c) < path->measure_next_ms) {
        return;
    }
    path->measuring = true;
    path->measure_next_ms = cluster_now(c) + MEASURE_EVERY_MS;
    cluster_pend(c);
    probe(c->o.arg, c, host->id, host->peer_address);
}

/* Otherwise a failure is no news, because the status has a warning for its cause. */
static bool should_answer(struct cluster *c, const struct host *host)
{
    return state_ready(c) && host->state == HOST_UP && !health_stops(c, host->id) &&
           !reach_port_missed(c, host->id, REACH_DATA);
}

void data_path_probe(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (c->stopping || hosts_read(c, &hosts) != 0) {
        return;
    }
    uint64_t pause_ms = hosts_count(hosts) * (uint64_t)PER_HOST_MS;
    pause_ms = pause_ms > PROBE_EVERY_MS ? pause_ms : PROBE_EVERY_MS;
    hosts_each(host, hosts) {
        struct data_path *path = path_to(c, host->id);
        if (host->id == c->o.self || path == NULL) {
            continue;
        }
        uint64_t delivered_ms = peer_delivered_ms(host->id);
        if (delivered_ms != path->delivered_ms && cluster_now(c) < delivered_ms + pause_ms) {
            path->delivered_ms = delivered_ms;
            note_success(path, delivered_ms + pause_ms);
        }
        if (path->failures > 0) {
            measure(c, path, host);
        }
        if (!should_answer(c, host)) {
            path->failures = 0;
            path->failing = false;
        }
        if (!path->pinging && cluster_now(c) >= path->next_ms) {
            send_ping(c, path, host->id, pause_ms);
        }
    }
}

/* --- what the probes show ------------------------------------------------------------------- */

bool data_path_fails(struct cluster *c, uint64_t to)
{
    const struct data_path *path = path_to(c, to);
    return path != NULL && (path->failing || path->loss.lost != 0);
}

void data_path_report(struct cluster *c, json_t *report)
{
    json_auto_t *list = json_array();
    for (size_t i = 0; i < health_count(c); i++) {
        uint64_t host = health_at(c, i)->id;
        if (data_path_fails(c, host)) {
            struct packet_loss loss = path_to(c, host)->loss;
            json_array_append_new(list, json_pack("{s:I,s:i,s:i}", "host", (json_int_t)host,
                                                  "arrives", loss.arrives, "lost", loss.lost));
        }
    }
    if (json_array_size(list) > 0) {
        json_object_set(report, "failing_paths", list);
    }
}

/* This host's own knowledge is newer than its report. The report of a host that is down is old. */
static bool fails_from(struct cluster *c, const struct host *from, uint64_t to,
                       struct packet_loss *loss_out)
{
    if (from->id == c->o.self) {
        bool fails = data_path_fails(c, to);
        *loss_out = fails ? path_to(c, to)->loss : (struct packet_loss){0};
        return fails;
    }
    const json_t *list = json_arr(from->report.json, "failing_paths");
    for (size_t i = 0; from->state == HOST_UP && i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        if ((uint64_t)json_int(one, "host", 0) == to) {
            loss_out->arrives = (unsigned)json_int(one, "arrives", 0);
            loss_out->lost = (unsigned)json_int(one, "lost", 0);
            return true;
        }
    }
    return false;
}

bool data_path_works(struct cluster *c, const struct host *from, uint64_t to)
{
    struct packet_loss loss;
    return !fails_from(c, from, to, &loss) && !reach_missed_by(c, from, to, REACH_DATA);
}

static bool takes_part(struct cluster *c, const struct host *host)
{
    return host->role == HOST_IMAGE && host->state == HOST_UP && health_fresh(c, host->id);
}

static bool reaches_any(struct cluster *c, const struct hosts *hosts, const struct host *host)
{
    struct host from = *host;
    from.report = *health_report(c, host->id);
    hosts_each(to, hosts) {
        if (to != host && takes_part(c, to) && data_path_works(c, &from, to->id)) {
            return true;
        }
    }
    return false;
}

/* For how long @host must have reached nobody. Failures to connect to a host that has just come
 * back may date from its absence. */
static uint64_t patience_ms(struct cluster *c, const struct hosts *hosts, const struct host *host)
{
    struct host from = *host;
    from.report = *health_report(c, host->id);
    hosts_each(to, hosts) {
        const struct host_seen *s = to != host && takes_part(c, to) ? health_seen(c, to->id) : NULL;
        if (s == NULL) {
            continue;
        }
        uint64_t here_ms = cluster_now(c) - (s->back_ms != 0 ? s->back_ms : s->first_ms);
        if (here_ms < ISOLATED_MS || !reach_missed_by(c, &from, to->id, REACH_DATA)) {
            return ISOLATED_MS;
        }
    }
    return ISOLATED_BY_PORT_MS;
}

void data_path_duty(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_read(c, &hosts) != 0) {
        return;
    }
    bool some_work = false;
    hosts_each(host, hosts) {
        some_work = some_work || (takes_part(c, host) && reaches_any(c, hosts, host));
    }
    hosts_each(host, hosts) {
        struct host_seen *s = health_seen(c, host->id);
        if (s == NULL || s->report.json == NULL) {
            continue;
        }
        uint64_t *since_ms = host_note(&c->probes->data_paths->isolated_ms, s);
        if (!some_work || !takes_part(c, host) || reaches_any(c, hosts, host)) {
            *since_ms = 0;
        } else if (*since_ms == 0) {
            *since_ms = cluster_now(c);
        }
        bool isolated = *since_ms != 0 && cluster_now(c) - *since_ms >= patience_ms(c, hosts, host);
        if (isolated != s->report.verdicts[VERDICT_ISOLATED]) {
            log_warn("cluster", "host %s %s", host->name,
                     isolated
                         ? "cannot send image data to any other host, so others take its uploads"
                         : "takes uploads again");
            host_report_judge(&s->report, VERDICT_ISOLATED, isolated);
        }
    }
}

static void warn_host(struct cluster *c, json_t *list, const struct hosts *hosts,
                      const struct host *host)
{
    buf_auto_t senders = {0};
    struct packet_loss measured = {0};
    hosts_each(from, hosts) {
        struct packet_loss loss;
        if (fails_from(c, from, host->id, &loss)) {
            (void)buf_printf(&senders, "%s%s", senders.size > 0 ? ", " : "", from->name);
            measured = loss.lost != 0 ? loss : measured;
        }
    }
    struct warning w = {.code = WARNING_LINK_FAILS, .host = host->name};
    if (senders.size > 0 && measured.lost != 0) {
        w.reason = "packet_size";
        warning_add(list, w,
                    "large packets from %s to host %s get lost, as with a wrong MTU: a packet "
                    "size of %u bytes works, but %u bytes do not arrive",
                    senders.data, host->name, measured.arrives, measured.lost);
    } else if (senders.size > 0 && host->state == HOST_UP) {
        warning_add(list, w, "host %s runs, but does not answer data that %s sends to %s",
                    host->name, senders.data, host->peer_address);
    }
}

void data_path_warnings(struct cluster *c, json_t *list, const struct hosts *hosts)
{
    hosts_each(host, hosts) {
        warn_host(c, list, hosts, host);
    }
}
