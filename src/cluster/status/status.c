/* What operators see: hosts, leadership, the admin endpoint, and warnings (warnings.c). Any host
 * answers from its own store, even without a leader. `stale_seconds` then says how old the answer
 * is. */
#include <stdlib.h>
#include <string.h>

#include "cluster/certificates/certificates.h"
#include "cluster/disks/disks.h"
#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/members/pair.h"
#include "cluster/orphans/orphans.h"
#include "cluster/internal.h"
#include "cluster/status/capacity.h"
#include "cluster/status/live_tolerance.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/reach.h"
#include "cluster/status/setup.h"
#include "cluster/status/status.h"
#include "cluster/status/warnings.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/generation.h"
#include "tessera/base/raft_id.h"
#include "tessera/meta/soft_delete.h"

static const char *role_name(enum consensus_role role)
{
    return role == CONSENSUS_VOTER ? "voter" : role == CONSENSUS_STANDBY ? "standby" : "spare";
}

/* Whether a host is recorded as up although no host that could know has heard from it. Without a
 * leader nobody records that a host went down, so this host checks whether the API answers. After
 * --recover left this host as the only member, the records of the others are outdated, too. */
static bool doubtful(struct cluster *c, const struct consensus_status *st, uint64_t id, bool member)
{
    return st->leader == 0 ? reach_missed(c, id) : c->leader && !member && health_awaited(c, id);
}

/* Whether the leader may not have recorded yet that this host was started again. */
static bool just_started(struct cluster *c)
{
    return cluster_now(c) - c->started_ms < 2 * (uint64_t)c->o.down_ms;
}

/* The caller frees it. A host without a vote has no election timer, and so its consensus remembers
 * a leader for ever. */
static struct consensus_status *read_group(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    bool votes = false;
    consensus_status(c->o.consensus, st);
    for (unsigned i = 0; i < st->member_count; i++) {
        votes = votes || (st->members[i].id == st->self && st->members[i].role == CONSENSUS_VOTER);
    }
    bool full = st->log_full || st->store_full; /* then its time of contact stands still */
    uint64_t heard_ms = full ? pair_facts(c)->heard_ms : st->contact_ms;
    if (!votes && cluster_now(c) - heard_ms >= c->o.suspect_ms) {
        st->leader = 0;
        st->ready = false;
    }
    return st;
}

/* The record, with what the consensus group and the reports say. */
static json_t *render_host(struct cluster *c, const struct consensus_status *st,
                           const struct host *record)
{
    json_t *h = json_deep_copy(record->json);
    char text[TIME_TEXT];
    (void)json_object_del(h, "certificates"); /* cert.list shows them */
    (void)json_object_del(h, "left_behind");  /* NEW_GENERATION names these hosts */
    uint64_t id = record->id, raft_id = record->raft_id;
    const char *role = "none";
    for (unsigned i = 0; i < st->member_count; i++) {
        if (st->members[i].id == raft_id) {
            role = role_name(st->members[i].role);
            if (c->leader) {
                json_set_int(h, "log_index", (int64_t)st->match[i]);
            }
        }
    }
    json_set_str(h, "raft_role", role);
    json_set_bool(h, "leader", st->leader == raft_id);
    static const char *const times[] = {"joined_at", "state_since", "drain_since",
                                        "maintenance_since"};
    for (size_t i = 0; i < array_len(times); i++) {
        if (json_object_get(record->json, times[i]) != NULL) {
            time_format_seconds(json_int(record->json, times[i], 0), text);
            json_set_str(h, times[i], text);
        }
    }
    bool suspect = doubtful(c, st, id, strcmp(role, "none") != 0);
    struct placement_host load[CLUSTER_HOSTS_MAX];
    size_t n = cluster_load_get(c->o.load, load);
    for (size_t i = 0; i < n; i++) {
        if (load[i].id == id) {
            json_set_int(h, "available_bytes", load[i].available_bytes);
            json_set_int(h, "total_bytes", load[i].total_bytes);
            suspect = suspect || !load[i].up;
        }
    }
    if (suspect && record->state == HOST_UP) {
        json_set_str(h, "state", "suspect");
    }
    if (id == c->o.self && (just_started(c) || st->leader == 0)) {
        json_set_str(h, "state", "up"); /* it answers */
    }
    json_t *report = health_report(c, id)->json;
    if (report != NULL) {
        json_object_set(h, "report", report);
    }
    disks_show(c, h);
    return h;
}

/* The hosts that have not left. */
static json_t *render_hosts(struct cluster *c, const struct consensus_status *st,
                            const struct hosts *records)
{
    json_t *out = json_array();
    hosts_each(record, records) {
        json_array_append_new(out, render_host(c, st, record));
    }
    return out;
}

/* The leader passes the reports on. Without a leader, this host still knows about its own disk. */
static json_t *hosts_or_none(struct cluster *c, const struct consensus_status *st,
                             const struct hosts *records)
{
    json_t *hosts = records != NULL ? render_hosts(c, st, records) : json_array();
    for (size_t i = 0; i < json_array_size(hosts) && (st->log_full || st->store_full); i++) {
        json_t *shown = json_array_get(hosts, i);
        struct host host = host_decode(shown);
        if (host.id == c->o.self && host.report.json == NULL) {
            json_object_set_new(shown, "report", json_object());
            metadata_space_report(c, st, json_obj(shown, "report"));
        }
    }
    return hosts;
}

json_t *status_hosts(struct cluster *c)
{
    hosts_auto_t *records = NULL;
    if (hosts_read(c, &records) != 0) {
        return NULL;
    }
    struct consensus_status *st = read_group(c);
    json_t *hosts = render_hosts(c, st, records);
    free(st);
    return hosts;
}

void status_op_hosts(struct cluster_op *op)
{
    json_t *hosts = status_hosts(op->c);
    if (hosts == NULL) {
        hosts_fail(op);
        return;
    }
    op_done(op, 0, json_pack("{s:o}", "hosts", hosts), NULL);
}

/* NULL: it is unknown. */
static const char *name_of(const struct hosts *records, uint64_t id)
{
    const struct host *host = records != NULL ? hosts_by_id(records, id) : NULL;
    return host != NULL ? host->name : NULL;
}

json_t *status_warnings(struct cluster *c)
{
    hosts_auto_t *records = NULL;
    if (hosts_read(c, &records) != 0) {
        return NULL;
    }
    struct consensus_status *st = read_group(c);
    json_auto_t *out = json_object(), *hosts = hosts_or_none(c, st, records);
    struct live_tolerance live;
    live_tolerance_of(c, hosts, &live);
    warnings_add(c, st, &live, records, hosts, out);
    free(st);
    return json_incref(json_arr(out, "warnings"));
}

/* Null in a cluster that was never restored or recovered. */
static json_t *render_generation(const struct lineage *l)
{
    char at[TIME_TEXT];
    if (l->count == 0) {
        return json_null();
    }
    const struct generation *g = &l->list[0];
    time_format_seconds(g->at_us, at);
    return json_pack("{s:s,s:s?,s:I,s:s,s:s,s:b}", "id", g->id, "parent",
                     g->parent[0] != '\0' ? g->parent : NULL, "index", (json_int_t)g->index,
                     "cause", g->restored ? "restore" : "recovery", "at", at, "drill", l->drill);
}

/* What an operator should know, although nothing is wrong. Notes do not change the health. */
static json_t *render_notes(struct cluster *c, struct meta_view *view, const struct hosts *records)
{
    json_t *notes = json_array();
    if (records != NULL) {
        orphans_note(c, view, records, notes);
    }
    return notes;
}

static json_t *render_deleted(struct meta_view *view)
{
    struct meta_usage kept;
    int64_t delay = 0;
    if (soft_delete_usage(view, &kept) != 0 || soft_delete_delay(view, &delay) != 0) {
        return json_null();
    }
    return json_pack("{s:I,s:I,s:I}", "count", (json_int_t)kept.count, "bytes",
                     (json_int_t)kept.size, "delete_delay", (json_int_t)delay);
}

void status_op(struct cluster_op *op)
{
    struct cluster *c = op->c;
    struct consensus_status *st = read_group(c);
    struct cluster_health health;
    cluster_health(c, &health);
    /* Without the records, the status has what does not depend on them, and a warning. */
    hosts_auto_t *records = NULL;
    if (hosts_read(c, &records) == TSR_EUNAVAILABLE) {
        records = hosts_decode(NULL); /* it is receiving a snapshot, and so shows as STARTING */
    }
    json_auto_t *record = NULL;
    json_t *out = json_object(), *hosts = hosts_or_none(c, st, records), *endpoint = NULL;
    struct meta_view *view = NULL;
    if (meta_view_open(c->o.meta, &view) == 0) {
        if (meta_cluster_get(view, &record) == 0) {
            json_set_str(out, "cluster_id", json_str_or(record, "cluster_id", ""));
            json_set_str(out, "name", json_str_or(record, "name", ""));
        }
        if (meta_endpoint_get(view, &endpoint) == 0) {
            uint64_t holder = (uint64_t)json_int(endpoint, "host", 0);
            json_set_int(endpoint, "host_id", (int64_t)holder);
            json_set_str(endpoint, "host", name_of(records, holder));
            endpoint_put_address(c, endpoint,
                                 records != NULL ? hosts_by_id(records, holder) : NULL);
        }
        json_object_set_new(out, "notes", render_notes(c, view, records));
        json_object_set_new(out, "deleted_images", render_deleted(view));
        meta_view_close(view);
        survivor_note(c, json_arr(out, "notes"));
    }
    json_object_set_new(out, "admin_endpoint", endpoint != NULL ? endpoint : json_null());
    json_set_str(out, "answered_by", name_of(records, c->o.self));
    json_set_str(out, "leader",
                 st->leader != 0 ? name_of(records, raft_id_host(st->leader)) : NULL);
    json_set_int(out, "term", (int64_t)st->term);
    json_set_int(out, "applied", (int64_t)st->applied_index);
    json_set_int(out, "committed", (int64_t)st->commit_index);
    json_set_int(out, "snapshot", (int64_t)st->snapshot_index);
    json_set_bool(out, "ready", health.ready);
    json_set_int(out, "stale_seconds",
                 health.stale_ms == UINT64_MAX ? -1 : (int64_t)(health.stale_ms / 1000));
    json_object_set_new(out, "authority_change",
                        records != NULL ? certificates_change(c, records) : json_null());
    json_object_set_new(out, "generation", render_generation(cluster_lineage(c)));
    struct live_tolerance live;
    live_tolerance_of(c, hosts, &live);
    warnings_add(c, st, &live, records, hosts, out);
    json_object_set_new(out, "tolerance", live_tolerance_render(&live));
    json_object_set_new(out, "hosts", hosts);
    json_object_set_new(out, "setup", setup_render(c, &live.t, out));
    json_object_set_new(out, "capacity", capacity_render(capacity_read(c)));
    free(st);
    op_done(op, 0, out, NULL);
}
