#include "cluster/status/quorum.h"

#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/members/pair.h"
#include "cluster/status/notices.h"
#include "cluster/status/symptoms.h"
#include "cluster/status/warnings.h"
#include "tessera/base/raft_id.h"
#include "tessera/base/warning.h"

/* A host that was started needs this many time-outs to find its leader. The others need time to
 * connect, and a leader that died together with this host is missed after one at the earliest. */
enum { LOOK_ELECTIONS = 6 };

enum quorum quorum_assess(struct cluster *c, const struct consensus_status *st,
                          const struct tolerance *t)
{
    struct cluster_health health;
    cluster_health(c, &health);
    bool full = st->log_full || st->store_full;
    bool early = cluster_now(c) - c->started_ms < LOOK_ELECTIONS * c->o.election_ms;
    if (symptoms_removed(c)) {
        return QUORUM_LEFT;
    }
    if (!health.ready && (t->count == 0 || (early && !health.met))) {
        return QUORUM_AWAITED;
    }
    uint64_t voters = t->voters;
    if (full && st->ready && pair_facts(c)->offered) {
        voters &= ~tolerance_host(t, c->o.self); /* it has no room for the entry that says so */
    }
    unsigned half = host_set_size(voters) / 2;
    bool majority = host_set_size(voters & t->up) > half;
    bool with_room = host_set_size(voters & t->up & t->writable) > half;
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
           (strcmp(report->damage, "LOG_DAMAGED") == 0 ||
            strcmp(report->damage, "STATE_DAMAGED") == 0);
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
        return json_sprintf(
            "Start host %s, or repair the network to it. If it runs, read its status, because its "
            "disk may have failed. Before a takeover, make sure that it is switched off.",
            other);
    }
    return json_sprintf("Start host %s, or repair the network to it, because it may have accepted "
                        "changes alone. If it is lost for good, switch it off, and give those "
                        "changes up with `tessera cluster takeover --accept-loss` here.",
                        other);
}

static void warn_lost(struct cluster *c, json_t *list)
{
    static const char text[] = "no majority of voters can be reached: changes are refused";
    const struct consensus_pair *pair = pair_facts(c);
    struct warning w = {.code = "NO_QUORUM"};
    char other[64];
    pair_other_name(c, other);
    if (pair->other == 0 && endpoint_seen(c->o.endpoint) == ADDRESS_BORROWED) {
        json_set_str(warning_add(list, w, "%s", text), "remedy",
                     "Start the other image host or a witness. If they are lost for good, switch "
                     "them off, stop the service here, and run `tesserad --config FILE --recover`, "
                     "which says how this host goes on alone (docs/recovery.md).");
        return;
    }
    if (pair->other == 0 || !pair->other_votes || notices_runs_separately(c, other)) {
        warning_add(list, w, "%s", text);
        return;
    }
    bool damaged = quorum_lacks_damaged(health_report(c, raft_id_host(pair->other)));
    bool in_step = pair_in_step(c);
    w.reason = in_step ? "in_step" : "not_in_step";
    const char *cause = "";
    if (damaged) {
        cause = ", because the other host's log or metadata is damaged";
    } else if (in_step && !pair->full) {
        cause =
            "; if the other host is off and cannot be started, run `tessera cluster takeover` here";
    }
    const char *rights = survivor_serves(c) ? "; this host serves by the rights that it knows, and "
                                              "revoking access needs the takeover"
                                            : "";
    json_t *warning = warning_add(list, w, "%s%s%s", text, cause, rights);
    json_object_set_new(warning, "remedy", advise_takeover(other, damaged, in_step, pair->full));
}

void quorum_warnings(struct cluster *c, enum quorum quorum, const struct tolerance *t, json_t *list)
{
    unsigned voters = host_set_size(t->voters), up = host_set_size(t->voters & t->up);
    if (quorum == QUORUM_AWAITED) {
        status_warn(list, "STARTING", "%s", quorum_describe(quorum));
    } else if (quorum == QUORUM_NO_ROOM) {
        status_warn(list, "NO_ROOM", "%s: changes are refused until there is room",
                    quorum_describe(quorum));
    } else if (quorum == QUORUM_LOST) {
        warn_lost(c, list);
    } else if (quorum == QUORUM_HELD && voters >= 3 && up <= voters / 2 + 1 && up < voters) {
        status_warn(list, "QUORUM_AT_RISK", "the cluster loses quorum if one more voter fails");
    }
}
