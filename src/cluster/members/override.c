/* An operator can keep a superseded host without a takeover, by removing or replacing the host that
 * had taken over. If that machine then starts again, it must give up the admin endpoint, just as
 * after a takeover. But no new generation has begun that could tell it so. So the choice goes into
 * that host's record, and from there into the statements of all hosts of this side.
 *
 * The two hosts may also have removed each other, and then neither pings the other. So the side
 * that was chosen keeps calling the removed host for a while. */
#include "tessera/cluster/override.h"

#include "cluster/internal.h"
#include "cluster/members/hosts.h"

/* A machine returns from its repair within this time, if it does at all. */
#define MEET_REMOVED_US (INT64_C(90) * 24 * 3600 * 1000 * 1000)

static const char choice_key[] = "overridden";

json_t *override_command(struct cluster *c, uint64_t host, uint64_t number)
{
    struct lineage copy = *cluster_lineage(c);
    struct generation choice = {.index = consensus_applied(c->o.consensus),
                                .host = c->o.self,
                                .at_us = loop_wall_us(c->o.loop),
                                .overrides = number,
                                .overridden_host = host};
    uint8_t random[16];
    loop_random(c->o.loop, random, sizeof(random));
    lineage_fork(&copy, choice, random); /* for its id and its parent */
    return json_pack("{s:s,s:I,s:{s:o}}", "op", "host.update", "id", (json_int_t)host, "set",
                     choice_key, generation_json(&copy.list[0]));
}

int override_read_choice(struct cluster *c, struct generation *out)
{
    hosts_auto_t *hosts = NULL;
    *out = (struct generation){0};
    int rv = hosts_read(c, &hosts);
    if (rv != 0) {
        return rv;
    }
    hosts_each_record(host, hosts) {
        struct generation choice;
        if (generation_parse(json_obj(host->json, choice_key), &choice) &&
            choice.index >= out->index) {
            *out = choice;
        }
    }
    return 0;
}

uint64_t override_last_host(struct cluster *c)
{
    struct lineage all = *cluster_lineage(c);
    struct generation choice;
    (void)override_read_choice(c, &choice); /* the caller asks again soon */
    lineage_insert_choice(&all, &choice);
    for (size_t i = 0; i < all.count && !all.list[i].restored; i++) {
        if (all.list[i].overridden_host != 0) {
            return all.list[i].overridden_host;
        }
    }
    return 0;
}

static bool ask_if_removed_within(struct cluster *c, uint64_t host, int64_t within_us)
{
    json_auto_t *record = NULL;
    if (host == 0 || hosts_read_one(c, host, &record) != 0) {
        return false;
    }
    int64_t age_us = loop_wall_us(c->o.loop) - json_int(record, "state_since", 0);
    bool removed = host_decode(record).state == HOST_LEFT && age_us < within_us;
    if (removed && !c->closing && c->o.on_unreached != NULL) {
        c->o.on_unreached(c->o.arg, record);
    }
    return removed;
}

void override_meet_removed(struct cluster *c, uint64_t host)
{
    (void)ask_if_removed_within(c, host, MEET_REMOVED_US);
}

bool override_ask_if_removed(struct cluster *c, uint64_t host)
{
    return ask_if_removed_within(c, host, INT64_MAX);
}
