#include "cli/host/reset_cost.h"
#include "tessera/model/warning_codes.h"

#include <string.h>

#define ONLY_A_BACKUP                                                                        \
    "the cluster's images, users and projects are known only from a backup afterwards, and " \
    "nothing serves them until `tessera restore FILE` has run."

static const char only_voter[] =
    "This host is the only voter of its cluster, so the reset ends the cluster: " ONLY_A_BACKUP
    " Make one first with `tessera backup create FILE`.";
static const char only_voter_of_drill[] =
    "This host is the only voter of a drill, so the reset ends the drill.";
static const char superseded[] = "Another host has taken over, and goes on serving. The changes "
                                 "that only this host has are lost, "
                                 "unless you have copied them (docs/restore.md).";
static const char last_host[] = "Another host has taken over, but it does not serve as far as this "
                                "host can tell. If it is lost, "
                                "the reset ends the cluster: " ONLY_A_BACKUP;
static const char needed_voter[] =
    "This host is a working voter, and the other voters that are up have no quorum without it. "
    "After the reset the cluster accepts no changes, and this host cannot join it again, until "
    "more voters are up or you recover the cluster (docs/recovery.md).";
static const char spare_voter[] =
    "This host is a working voter. Until it has joined again, the cluster has one voter less, and "
    "cannot read the replicas on this host.";
static const char standby[] =
    "This host works in its cluster. Until it has joined again, the cluster cannot read the "
    "replicas on this host.";
static const char alone[] = "This host knows no other host. If there is none, " ONLY_A_BACKUP;
static const char unknown[] =
    "This host can join again only while a majority of the voters is up without it. If there is "
    "no such majority, its log may be the newest one: read docs/recovery.md first.";

static bool is(const json_t *host, const char *key, const char *value)
{
    return strcmp(json_str_or(host, key, ""), value) == 0;
}

struct reset_cost reset_cost_of(const json_t *status, const json_t *known, bool hands_over)
{
    const char *self = json_str_or(status, "answered_by", "");
    size_t i, voters = 0, others_up = 0;
    bool votes = false;
    json_t *item;
    json_array_foreach(json_arr(status, "warnings"), i, item)
    {
        if (is(item, "code", WARNING_HOST_REMOVED)) {
            return (struct reset_cost){false, ""};
        }
        if (is(item, "code", WARNING_GENERATION_SPLIT) && is(item, "reason", "superseded")) {
            bool serves = json_bool(item, "other_serves", false);
            return (struct reset_cost){true, serves ? superseded : last_host};
        }
    }
    json_array_foreach(json_arr(status, "hosts"), i, item)
    {
        bool voter = is(item, "raft_role", "voter"), me = is(item, "name", self);
        voters += voter;
        votes = votes || (voter && me);
        others_up += voter && !me && is(item, "state", "up");
    }
    if (votes && voters == 1) {
        bool drill = json_bool(json_obj(status, "generation"), "drill", false);
        return (struct reset_cost){true, drill ? only_voter_of_drill : only_voter};
    }
    if (!json_bool(status, "ready", false)) {
        bool lonely = known != NULL && json_array_size(json_arr(known, "hosts")) == 0;
        return (struct reset_cost){votes, lonely ? alone : unknown};
    }
    if (!votes) {
        return (struct reset_cost){false, standby};
    }
    return (struct reset_cost){true,
                               hands_over || 2 * others_up > voters ? spare_voter : needed_voter};
}
