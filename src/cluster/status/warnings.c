/* The warnings of a status. Each has a code of warning_codes.h and fields (model/warning.h).
 * Each group of warnings has a function here, and status/symptoms.c adds those that the leader
 * judges. A consequence that says nothing new is left out. The others point to their causes, and
 * follow them in the list (model/warning_causes.h). */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cluster/caches/caches.h"
#include "cluster/certificates/certificates.h"
#include "cluster/disks/disks.h"
#include "cluster/endpoint/endpoint.h"
#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "cluster/members/pair.h"
#include "cluster/origins.h"
#include "cluster/probes/belonging.h"
#include "cluster/probes/reach.h"
#include "cluster/state.h"
#include "cluster/status/capacity.h"
#include "cluster/status/ceph.h"
#include "cluster/probes/data_path.h"
#include "cluster/status/evidence.h"
#include "cluster/status/fetching.h"
#include "cluster/status/lost_data.h"
#include "cluster/status/metadata_space.h"
#include "cluster/status/notices.h"
#include "cluster/fitness/live_tolerance.h"
#include "cluster/status/service_watch.h"
#include "cluster/status/short_silence.h"
#include "cluster/status/symptoms.h"
#include "cluster/status/warning_advice.h"
#include "cluster/status/warning_hosts.h"
#include "cluster/status/warnings.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/model/warning_causes.h"
#include "tessera/cluster/runs.h"
#include "tessera/meta/directory.h"
#include "tessera/meta.h"

enum { MAINTENANCE_LONG = 4 }; /* times repair_after, which is an hour by default */

void status_warn(json_t *list, const char *code, const char *fmt, ...)
{
    char text[256];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    warning_add(list, (struct warning){.code = code}, "%s", text);
}

/* --- one host ------------------------------------------------------------------------------- */

static void warn_disk(json_t *list, const struct host *host)
{
    const struct host_report *report = &host->report;
    enum report_disk disk = report->disk;
    const char *full = report->disk_full;
    int64_t available = host->available_bytes;
    int64_t total = host->total_bytes;
    if (full == NULL && available == 0 && disks_all_closed(host)) {
        json_t *warning =
            warning_add(list,
                        (struct warning){
                            .code = WARNING_DISK_NEARFULL, .host = host->name, .reason = "no_disk"},
                        "host %s has no disk for new data: it waits for a volume (see "
                        "docs/volumes.md), or its disks are drained",
                        host->name);
        json_set_str(warning, "remedy",
                     "Bring back its disk or volume, or add one: see docs/disks.md.");
    } else if (full == NULL && available >= 0 && available < total / 10 && !disks_limited(host)) {
        warning_add(list, (struct warning){.code = WARNING_DISK_NEARFULL, .host = host->name},
                    "host %s has %lld of %lld MiB left", host->name, (long long)(available >> 20),
                    (long long)(total >> 20));
    }
    if (disks_warn(list, host)) {
        disk = REPORT_DISK_OK; /* the warnings about single disks say more than the summary */
    }
    if (disk == REPORT_DISK_GONE) {
        warning_add(list, (struct warning){.code = WARNING_DISK_GONE, .host = host->name},
                    "host %s: its image directory is not there, or another disk is in its place: "
                    "it stores nothing until it is back",
                    host->name);
    } else if (disk != REPORT_DISK_OK && !report->stopped) { /* else a notice says more */
        warning_add(list, (struct warning){.code = WARNING_DISK_ERRORS, .host = host->name},
                    "host %s: its image directory is read-only, or its disk fails: it stores "
                    "nothing",
                    host->name);
    }
    if (notices_disk_failed(report)) {
        return; /* it has no room either, but freeing some would not help */
    }
    if (full != NULL && report->no_inodes) {
        warning_add(
            list,
            (struct warning){.code = WARNING_DISK_FULL, .host = host->name, .reason = "inodes"},
            "the disk of host %s has no free inodes (df -i): too many files are on it, and "
            "the host accepts no changes",
            host->name);
    } else if (full != NULL) {
        warning_add(list, (struct warning){.code = WARNING_DISK_FULL, .host = host->name},
                    "host %s has no room for its %s: it accepts no changes", host->name, full);
    }
    if (metadata_space_short(report)) {
        warning_add(list,
                    (struct warning){
                        .code = WARNING_DISK_FULL, .host = host->name, .reason = "metadata_map"},
                    "the metadata store of host %s uses %lld of %lld MiB: no new images",
                    host->name, (long long)(report->map_used >> 20),
                    (long long)(report->map_bytes >> 20));
    }
}

static void warn_data(json_t *list, const struct host *host)
{
    const struct host_report *report = &host->report;
    const char *damage = report->damage;
    if (damage != NULL) {
        json_t *warning = warning_add_detail(
            list, (struct warning){.code = damage,
                                   .host = host->name,
                                   .detail = report->damage_reason != NULL ? report->damage_reason
                                                                           : "rebuilt"});
        if (strcmp(damage, WARNING_TWO_HISTORIES) == 0) { /* it has given up nothing yet */
            json_set_str(warning, "remedy",
                         "Some hosts went back in time. When the others have a quorum, this one "
                         "rebuilds itself, and keeps its history in damaged/ in its data_dir.");
        }
    }
    if (report->damaged_records > 0) {
        warning_add(list, (struct warning){.code = WARNING_STATE_DAMAGED, .host = host->name},
                    "host %s found damaged records in its metadata store", host->name);
    }
    if (report->verdicts[VERDICT_DIVERGED]) {
        warning_add(list, (struct warning){.code = WARNING_STATE_DIVERGED, .host = host->name},
                    "the metadata of host %s differs from the leader's at the same index",
                    host->name);
    }
    int64_t bad = report->bad_chunks;
    if (bad > 0 && !report->bad_chunks_old) {
        warning_add(list, (struct warning){.code = WARNING_CHUNK_BAD, .host = host->name},
                    "host %s has quarantined damaged chunks: %lld since its start, the last one "
                    "within a day",
                    host->name, (long long)bad);
    }
}

/* Somebody may have forgotten to end it. */
static void warn_maintenance(struct cluster *c, json_t *list, const struct host *host)
{
    int64_t since = 0;
    if (!host->in_maintenance ||
        time_parse(json_str_or(host->json, "maintenance_since", ""), &since) != 0) {
        return;
    }
    int64_t ms = (loop_wall_us(c->o.loop) - since) / 1000;
    if (ms >= (int64_t)c->o.repair_after_ms * MAINTENANCE_LONG) {
        warning_add(list, (struct warning){.code = WARNING_MAINTENANCE_LONG, .host = host->name},
                    "host %s has been in maintenance since %s", host->name,
                    json_str_or(host->json, "maintenance_since", "?"));
    }
}

/* A host that has only just fallen silent may have died since its last probe. And the first probes
 * of this host need time to fail. */
static bool answers_although_down(struct cluster *c, const struct host *host)
{
    return host->state == HOST_DOWN && cluster_now(c) - c->started_ms >= c->o.down_ms &&
           reach_api_answered(c, host->id);
}

/* The usual remedy would be of no use for a host that runs, and a removal needs a quorum. */
static void advise_down(struct cluster *c, const struct host *host, json_t *warning)
{
    if (quorum_lacks_damaged(&host->report)) {
        json_set_str(warning, "reason", "damaged");
        json_set_str(warning, "remedy",
                     "Leave it running. It rebuilds itself when there is a quorum without it.");
    } else if (!host->report.own && host->report.damage != NULL) {
        json_set_str(warning, "reason", "rejoining");
        json_set_str(warning, "remedy",
                     "Leave it running. It has asked to rejoin, which needs a quorum without it.");
    } else if (host->id == c->o.self) {
        json_set_str(warning, "reason", "unheard");
        json_set_str(warning, "remedy",
                     "This host runs, but its reports do not reach the leader. Check the network "
                     "and the firewalls between them.");
    } else if (answers_although_down(c, host)) {
        json_set_str(warning, "reason", "answers");
        json_set_str(warning, "remedy",
                     "Its API accepts connections, so it seems to run. Read its own status and its "
                     "log, and check its network to the other hosts.");
    } else if (!state_ready(c)) {
        json_set_str(warning, "remedy",
                     "Start it. If it runs, check the network to the other hosts.");
    }
}

/* @known: whether this host can know by now which hosts are up. */
static void warn_host(struct cluster *c, json_t *list, const struct host *host, bool known)
{
    const char *code = host->role == HOST_IMAGE ? WARNING_HOST_DOWN : WARNING_WITNESS_DOWN;
    if (known && host->state != HOST_UP && belonging_runs_separately(c, host->name)) {
        json_t *warning =
            warning_add(list, (struct warning){.code = code, .host = host->name},
                        "host %s runs, but as part of a separate cluster", host->name);
        json_set_str(warning, "separate_host", host->name);
        warning_causes_advise(warning, NULL, json_string("Do not remove it."));
    } else if (known && host->state != HOST_UP) {
        json_t *warning = warning_add(list, (struct warning){.code = code, .host = host->name},
                                      "host %s is %s", host->name, host->state_name);
        advise_down(c, host, warning);
    }
    if (host->report.too_old) {
        warning_add(list, (struct warning){.code = WARNING_HOST_TOO_OLD, .host = host->name},
                    "host %s runs version %.40s, which is too old to run beside %s: upgrade it",
                    host->name, host->report.version, c->o.version);
    }
    warn_disk(list, host);
    warn_data(list, host);
}

/* --- all hosts together --------------------------------------------------------------------- */

/* Whether enough hosts have room for the next uploads. */
static void warn_uploads(struct cluster *c, json_t *list)
{
    struct upload_room room = service_watch_room(c);
    char hosts[COUNT_TEXT];
    (void)str_count(hosts, (int64_t)room.needed, "host");
    if (room.state == ROOM_NONE) {
        status_warn(list, WARNING_DISK_NEARFULL,
                    "no image can be uploaded: it needs room on %s, and there is room on %zu",
                    hosts, room.with_more);
    } else if (room.state == ROOM_LITTLE) {
        status_warn(list, WARNING_DISK_NEARFULL,
                    "images of more than %lld MiB cannot be uploaded: they need room on %s, and "
                    "there is room on %zu",
                    (long long)(room.bytes >> 20), hosts, room.with_more);
    }
}

/* The warning that names the cause also says what follows from it, whichever that is. */
static void tell_of_skipping(json_t *list, const struct hosts *hosts)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *warning = json_array_get(list, i);
        const char *code = json_str_or(warning, "code", ""),
                   *text = json_str_or(warning, "text", "");
        const struct host *host = hosts_by_name(hosts, json_str_or(warning, "host", ""));
        if (host == NULL || !host->skipped || host->state != HOST_UP) {
            continue;
        }
        if (strcmp(code, WARNING_LINK_FAILS) == 0 || strcmp(code, WARNING_ADDRESS_LOST) == 0 ||
            (strcmp(code, WARNING_PORT_BLOCKED) == 0 && json_str(warning, "reason") == NULL)) {
            json_object_set_new(
                warning, "text",
                json_sprintf("%s; uploads do without it, so new images may have fewer copies",
                             text));
        }
    }
}

/* What this host can judge: what a removed host knows about the others is outdated. */
static struct hosts *hosts_to_assess(const struct cluster *c, const json_t *all)
{
    json_auto_t *chosen = json_array();
    for (size_t i = 0; i < json_array_size(all); i++) {
        json_t *host = json_array_get(all, i);
        if (!belonging_removed(c) || host_decode(host).id == c->o.self) {
            (void)json_array_append(chosen, host);
        }
    }
    return hosts_decode(chosen);
}

/* A schedule may say on which host its timer runs. */
static void warn_runs(const json_t *runs, const struct tolerance *t, json_t *list)
{
    for (size_t i = 0; i < json_array_size(runs); i++) {
        json_t *run = json_array_get(runs, i);
        json_auto_t *one = json_pack("[O]", run);
        uint64_t host = tolerance_host(t, (uint64_t)json_int(json_obj(run, "facts"), "host_id", 0));
        size_t first = json_array_size(list);
        runs_warnings(one, list);
        for (size_t k = first; k < json_array_size(list); k++) {
            warning_hosts_set(json_array_get(list, k), t, host);
        }
    }
}

/* Entries that cannot be read leave the status without `runs`, and STATE_DAMAGED follows. */
static void add_runs(struct cluster *c, const struct tolerance *t, json_t *list, json_t *out)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *entries = NULL;
    if (belonging_removed(c) || meta_view_open(c->o.meta, &view) != 0 ||
        meta_dir_list(view, DIR_RUN, "", "", SIZE_MAX, &entries) != 0) {
        return;
    }
    runs_count_newer(view, entries);
    json_t *runs = runs_render(entries, loop_wall_us(c->o.loop));
    warn_runs(runs, t, list);
    origins_warn_unpaired(view, list);
    json_object_set_new(out, "runs", runs);
    if (c->o.ceph_pool != NULL) {
        ceph_status_add(view, c->o.ceph_pool, out, list);
    }
}

/* Something that no client can do is an error, even if each of its causes is only a warning. */
static const char *health_name(enum warning_severity worst, const struct service *service,
                               enum quorum quorum)
{
    enum service_level level = service_worst(service);
    if (worst == SEVERITY_ERROR || (level == SERVICE_NO && quorum != QUORUM_AWAITED)) {
        return "ERROR";
    }
    return worst == SEVERITY_OK && level == SERVICE_YES ? "OK" : "WARNING";
}

void warnings_add(struct cluster *c, const struct consensus_status *st,
                  const struct live_tolerance *o, const struct hosts *records, const json_t *all,
                  json_t *out)
{
    json_t *list = json_array();
    enum quorum quorum = quorum_assess(c, st, &o->t);
    hosts_auto_t *hosts = hosts_to_assess(c, all);
    bool known = quorum != QUORUM_AWAITED;
    if (records == NULL) {
        status_warn(list, WARNING_STATE_DAMAGED,
                    "%s on this host, so the state of the cluster is unknown", hosts_unreadable);
    }
    hosts_each(host, hosts) {
        warn_host(c, list, host, known);
        fetching_warn(list, &o->t, host);
        warn_maintenance(c, list, host);
    }
    lost_warnings(c, list, hosts);
    capacity_warnings(hosts, list);
    endpoint_warnings(c, list, hosts);
    if (records != NULL) {
        pair_warnings(c, list, records);
        warning_advice_one_voter(list, hosts);
        coverage_warnings(c, list, records);
    }
    caches_warnings(c, list);
    add_runs(c, &o->t, list, out);
    /* otherwise nobody has told this host about the others */
    bool joined = json_array_size(all) > 0;
    if (joined && !belonging_removed(c)) {
        quorum_warnings(c, quorum, &o->t, list);
        if (quorum == QUORUM_HELD) {
            warn_uploads(c, list);
        }
        live_tolerance_warnings(c, o, known, list);
    }
    symptoms_warnings(c, list, hosts);
    data_path_warnings(c, list, hosts);
    evidence_warnings(c, list, hosts);
    if (c->o.warn != NULL) {
        c->o.warn(c->o.arg, list);
    }
    tell_of_skipping(list, hosts);
    short_silence_explain(c, &o->t, hosts, list);
    if (!joined && json_array_size(list) == 0) {
        status_warn(list, WARNING_STARTING,
                    "this host has just joined and waits for another host to connect to it");
    }
    if (quorum == QUORUM_LOST || quorum == QUORUM_NO_ROOM) {
        warning_advice_defer(list);
    }
    struct service service = service_watch_update(c, quorum, o, hosts, list);
    json_set_str(out, "health", health_name(warning_explain(list), &service, quorum));
    warning_hosts_complete(c, quorum, &o->t, hosts, records, list);
    warning_causes_apply(list);
    json_object_set_new(out, "service", service_render(&service));
    json_object_set_new(out, "warnings", list);
}
