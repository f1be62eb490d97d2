#include "cluster/status/quorum.h"

#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/members/pair.h"
#include "cluster/probes/belonging.h"
#include "cluster/status/notices.h"
#include "cluster/probes/reach.h"
#include "cluster/status/warning_hosts.h"
#include "cluster/status/warnings.h"
#include "tessera/base/raft_id.h"
#include "tessera/consensus/timing.h"
#include "tessera/model/warning.h"
#include "tessera/model/warning_causes.h"

enum { METADATA_LATE_MS = 30000 }; /* a host that joins usually has it long before */

/* The hosts that run, but will not vote again before their disk is repaired. */
static uint64_t with_failed_disk(struct cluster *c, const struct tolerance *t)
{
    uint64_t set = 0;
    for (size_t i = 0; i < t->count; i++) {
        set |= notices_disk_failed(health_report(c, t->hosts[i].id)) ? host_set_of(i) : 0;
    }
    return set;
}

enum quorum quorum_assess(struct cluster *c, const struct consensus_status *st,
                          const struct tolerance *t)
{
    struct cluster_health health;
    cluster_health(c, &health);
    bool full = st->log_full || st->store_full;
    bool early = cluster_now(c) - c->started_ms < timing_ms(TIMING_FIRST_LEADER, c->o.election_ms);
    if (belonging_removed(c)) {
        return QUORUM_LEFT;
    }
    if (!health.ready && (t->count == 0 || (early && !health.met))) {
        return QUORUM_AWAITED;
    }
    if (st->stopped && full) {
        return QUORUM_LEFT; /* a disk that takes no writes only looks full */
    }
    uint64_t voters = t->voters, up = t->up & ~with_failed_disk(c, t);
    if (full && st->ready && pair_facts(c)->offered) {
        voters &= ~tolerance_host(t, c->o.self); /* it has no room for the entry that says so */
    }
    unsigned half = host_set_size(voters) / 2;
    bool majority = host_set_size(voters & up) > half;
    bool with_room = host_set_size(voters & up & t->writable) > half;
    /* A leader without room for its first entry is not ready. So a full voter that knows no other
     * leader assumes that all are full. */
    bool votes = (voters & tolerance_host(t, c->o.self)) != 0;
    if (majority && (!with_room || (full && votes && !st->ready))) {
        return QUORUM_NO_ROOM;
    }
    if (health.ready || (full && st->ready)) {
        return QUORUM_HELD;
    }
    return st->stopped ? QUORUM_LEFT : QUORUM_LOST;
}

bool quorum_lacks_damaged(const struct host_report *report)
{
    return !report->own && report->damage != NULL &&
           (strcmp(report->damage, WARNING_LOG_DAMAGED) == 0 ||
            strcmp(report->damage, WARNING_STATE_DAMAGED) == 0 ||
            strcmp(report->damage, WARNING_TWO_HISTORIES) == 0);
}

/* The advice follows the checks of members/takeover.c, so that its command is not refused. */
static json_t *advise_takeover(const char *other, bool damaged, bool in_step, bool full)
{
    if (full) {
        return json_sprintf("Free up space on this host, because it cannot take over with a full "
                            "disk. Bring host %s back if you can.",
                            other);
    }
    if (damaged && in_step) {
        return json_sprintf("Run `tessera cluster takeover` here, which loses nothing. Host %s "
                            "then rebuilds itself.",
                            other);
    }
    if (damaged) {
        return json_sprintf("Run `tessera cluster takeover --accept-loss` here. Host %s then "
                            "rebuilds itself, and keeps its images. Only changes that it accepted "
                            "alone, while this host had no vote, are lost.",
                            other);
    }
    if (in_step) { /* the text has the command, so that a monitoring system shows it */
        return json_sprintf("Before a takeover, make sure that host %s is switched off.", other);
    }
    return json_sprintf("Host %s may have accepted changes alone. If it is lost for good, switch "
                        "it off, and give those changes up with `tessera cluster takeover "
                        "--accept-loss` here.",
                        other);
}

/* A host gives its vote away by storing an offer, so one whose only disk has failed keeps it. */
static json_t *advise_failed_disk(const char *failed, bool in_step)
{
    return json_sprintf("Repair the disk of host %s. To accept changes before that, stop tesserad "
                        "there and keep it stopped. Then run `tessera cluster takeover` here%s.",
                        failed, in_step ? "" : ", with the option --accept-loss");
}

/* What the survivor does, as the API decides it. */
static const char *describe_survivor(struct cluster *c)
{
    struct cluster_health health;
    cluster_health(c, &health);
    if (!survivor_serves(c)) {
        return "";
    }
    if (!health.survivor) {
        return "; the last change in this host's log may restrict access, so it refuses logins "
               "until the takeover";
    }
    return cluster_stale_access(&health, &c->o.stale).logins
               ? "; this host serves by the rights that it knows, and revoking access needs the "
                 "takeover"
               : "";
}

/* The status of the host with the failed disk. Only the other one knows whether it is in step. */
static void warn_own_disk(struct cluster *c, json_t *list)
{
    const struct consensus_pair *pair = pair_facts(c);
    if (pair->other == 0 || !pair->votes || !pair->other_votes ||
        !notices_disk_failed(health_report(c, c->o.self))) {
        return;
    }
    char other[64];
    pair_other_name(c, other);
    json_t *warning = warning_add(
        list, (struct warning){.code = WARNING_NO_QUORUM, .reason = "failed_disk"},
        "this host's disk has failed, so it can neither vote nor hand its vote over: changes are "
        "refused");
    warning_causes_advise(warning, NULL,
                          json_sprintf("Repair the disk. To accept changes before that, follow the "
                                       "status of host %s, which advises the takeover.",
                                       other));
}

/* The other voters that are known not to help this host to a quorum. */
static uint64_t missing_voters(struct cluster *c, const struct tolerance *t)
{
    uint64_t set = ~t->up | with_failed_disk(c, t);
    for (size_t i = 0; i < t->count; i++) {
        if (reach_port_missed(c, t->hosts[i].id, REACH_CONSENSUS) ||
            belonging_runs_separately(c, t->hosts[i].name)) {
            set |= host_set_of(i);
        }
    }
    return set & t->voters & ~tolerance_host(t, c->o.self);
}

/* Whether there are other voters, and the APIs of all of them accept connections. */
static bool voters_run(struct cluster *c, const struct tolerance *t)
{
    uint64_t others = t->voters & ~tolerance_host(t, c->o.self);
    for (size_t i = 0; i < t->count; i++) {
        if ((others & host_set_of(i)) != 0 && !reach_api_answered(c, t->hosts[i].id)) {
            return false;
        }
    }
    return others != 0;
}

static const char no_majority[] = "no majority of voters can be reached: changes are refused";

/* No takeover is possible, so only a forced recovery would restore the service. */
static json_t *warn_lost_majority(struct cluster *c, bool run, json_t *list)
{
    struct warning w = {.code = WARNING_NO_QUORUM, .reason = run ? "voters_run" : NULL};
    const char *usual = "Start hosts until a majority is up, and check the network between them.";
    const char *lasting = "If most voters are lost for good, see docs/recovery.md.";
    if (pair_facts(c)->other == 0 && endpoint_seen(c->o.endpoint) == ADDRESS_BORROWED) {
        usual = "Start or reconnect the other voters.";
        lasting = "If most voters are lost for good, switch them off, stop the service here, and "
                  "run `tesserad --config FILE --recover`, which says how this host goes on alone "
                  "(docs/recovery.md).";
    }
    if (run) {
        usual = "The other voters answered a moment ago. Read their status, and check the network "
                "between them.";
    }
    json_t *warning = warning_add(list, w, "%s", no_majority);
    warning_causes_advise(warning, json_string(usual), json_string(lasting));
    return warning;
}

/* The voters that ask to rejoin because of @code, and so have no vote until there is a quorum. */
static uint64_t waiting_voters(struct cluster *c, const struct tolerance *t, const char *code)
{
    uint64_t set = 0;
    for (size_t i = 0; i < t->count; i++) {
        const struct host_report *report = health_report(c, t->hosts[i].id);
        if (!report->own && report->damage != NULL && strcmp(report->damage, code) == 0) {
            set |= host_set_of(i);
        }
    }
    return set & t->voters;
}

/* If too many voters have another history or an older state, no start of a host brings a quorum.
 * Returns false if that is not the case, or if a takeover can help. */
static bool warn_went_back(struct cluster *c, const struct tolerance *t, json_t *list)
{
    uint64_t refused = waiting_voters(c, t, WARNING_HOST_TWICE);
    uint64_t contradicted = waiting_voters(c, t, WARNING_TWO_HISTORIES);
    unsigned left = host_set_size(t->voters & ~refused & ~contradicted);
    if ((refused | contradicted) == 0 || left > host_set_size(t->voters) / 2 ||
        pair_facts(c)->other != 0) {
        return false;
    }
    json_t *warning = warning_add(
        list, (struct warning){.code = WARNING_NO_QUORUM, .reason = "went_back"}, "%s, because %s",
        no_majority,
        contradicted != 0 ? "the voters have two histories"
                          : "this host has refused voters whose disks went back in time");
    const char *loss = contradicted != 0
                           ? "The cluster goes on with the recovered host's history."
                           : "That loses nothing, unless the refused hosts have accepted changes "
                             "among themselves. "
                             "If they run on copies of their disks, start the originals instead.";
    json_object_set_new(
        warning, "remedy",
        json_sprintf("Only a forced recovery brings the quorum back. Stop the service %s, and run "
                     "`tesserad --config FILE --recover`, which says how to go on "
                     "(docs/recovery.md). The other hosts then rejoin by themselves. %s",
                     left > 1 ? "on each host that still votes" : "on this host", loss));
    json_object_set_new(warning, "causes", json_array()); /* nothing can be mended first */
    warning_hosts_set(warning, t, refused | contradicted);
    return true;
}

static json_t *advise_return(const char *other, bool runs)
{
    if (runs) {
        return json_sprintf(
            "Host %s answered a moment ago. Read its status, because its disk may have failed, and "
            "check the network to it.",
            other);
    }
    return json_sprintf("Start host %s, or repair the network to it. If it runs, read its status, "
                        "because its disk may have failed.",
                        other);
}

/* @run: as voters_run says. */
static json_t *warn_lost(struct cluster *c, bool run, json_t *list)
{
    const struct consensus_pair *pair = pair_facts(c);
    char other[64];
    pair_other_name(c, other);
    if (pair->other == 0 || !pair->other_votes || belonging_runs_separately(c, other)) {
        return warn_lost_majority(c, run, list);
    }
    uint64_t other_id = raft_id_host(pair->other);
    bool damaged = quorum_lacks_damaged(health_report(c, other_id));
    bool in_step = pair_in_step(c);
    bool failed_disk = notices_disk_failed(health_report(c, other_id)) && !pair->full &&
                       !reach_missed(c, other_id);
    struct warning w = {.code = WARNING_NO_QUORUM, .reason = in_step ? "in_step" : "not_in_step"};
    const char *cause = "";
    if (failed_disk) {
        cause = ", because the other host's disk has failed, and it cannot hand its vote over";
    } else if (damaged) {
        cause = ", because the other host's log or metadata is damaged";
    } else if (in_step && !pair->full) {
        cause =
            "; if the other host is off and cannot be started, run `tessera cluster takeover` here";
    }
    json_t *warning = warning_add(list, w, "%s%s%s", no_majority, cause, describe_survivor(c));
    bool may_return = !failed_disk && !damaged && !pair->full;
    warning_causes_advise(warning, may_return ? advise_return(other, run) : NULL,
                          failed_disk ? advise_failed_disk(other, in_step)
                                      : advise_takeover(other, damaged, in_step, pair->full));
    return warning;
}

/* A host joins over the data port, so that succeeds although the log cannot get to it. */
static void warn_without_metadata(json_t *list)
{
    json_t *warning = warning_add(list, (struct warning){.code = WARNING_STARTING},
                                  "this host still waits for the cluster's metadata");
    json_set_str(warning, "remedy",
                 "Read the status of another host, and check that the consensus port is open in "
                 "both directions.");
}

void quorum_warnings(struct cluster *c, enum quorum quorum, const struct tolerance *t, json_t *list)
{
    unsigned voters = host_set_size(t->voters), up = host_set_size(t->voters & t->up);
    bool late = cluster_now(c) - c->started_ms >= METADATA_LATE_MS;
    if (quorum == QUORUM_AWAITED && t->count == 0 && late) {
        warn_without_metadata(list);
    } else if (quorum == QUORUM_AWAITED) {
        status_warn(list, WARNING_STARTING, "%s", quorum_describe(quorum));
    } else if (quorum == QUORUM_NO_ROOM) {
        json_t *warning =
            warning_add(list, (struct warning){.code = WARNING_NO_ROOM},
                        "%s: changes are refused until there is room", quorum_describe(quorum));
        warning_hosts_set(warning, t, t->voters & ~t->writable);
    } else if (quorum == QUORUM_LOST) {
        if (!warn_went_back(c, t, list)) {
            warning_hosts_set(warn_lost(c, voters_run(c, t), list), t, missing_voters(c, t));
        }
    } else if (quorum == QUORUM_LEFT) {
        warn_own_disk(c, list);
    } else if (quorum == QUORUM_HELD && voters >= 3 && up <= voters / 2 + 1 && up < voters) {
        json_t *warning = warning_add(list, (struct warning){.code = WARNING_QUORUM_AT_RISK},
                                      "the cluster loses quorum if one more voter fails");
        warning_hosts_set(warning, t, t->voters & ~t->up);
    }
}
