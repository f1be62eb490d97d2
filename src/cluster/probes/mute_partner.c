/* A firewall may block the data port of one of two hosts in both directions. They keep their
 * quorum, but exchange no reports, and the leader records the other one as down. If the leader's
 * API is blocked too, it would never learn that. So the other host writes this one fact into its
 * record, because the log is all that still connects them. */
#include "cluster/probes/mute_partner.h"

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/send.h"
#include "cluster/state.h"
#include "tessera/consensus/contact.h"
#include "tessera/consensus/timing.h"

enum { AGAIN_MS = 3000 };

static const char misses_api_key[] = "misses_api";

/* The only other host, if this one cannot connect to its data port. */
static const struct host *unreached_partner(struct cluster *c, const struct hosts *hosts)
{
    hosts_each(host, hosts) {
        if (host->id != c->o.self) {
            return hosts_count(hosts) == 2 && reach_port_missed(c, host->id, REACH_DATA) ? host
                                                                                         : NULL;
        }
    }
    return NULL;
}

const struct host *mute_partner_find(struct cluster *c, const struct hosts *hosts)
{
    const struct host *partner = unreached_partner(c, hosts);
    bool mute = partner != NULL && partner->state == HOST_DOWN && !health_fresh(c, partner->id) &&
                consensus_hears(c->o.consensus, partner->raft_id,
                                timing_suspect_ms(c->o.suspect_ms, c->o.election_ms));
    return mute ? partner : NULL;
}

bool mute_partner_alone_is_reached(struct cluster *c, const struct host *partner)
{
    return json_bool(partner->json, misses_api_key, false) &&
           (reach_api_answered(c, partner->id) || reach_is_filtered(c, REACH_API)) &&
           !api_reached_by_clients(c, c->o.self);
}

void mute_partner_tick(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    if (!state_ready(c) || c->stopping || cluster_now(c) < c->probes->mute_next_ms ||
        hosts_read(c, &hosts) != 0) {
        return;
    }
    const struct host *self = hosts_by_id(hosts, c->o.self), *partner = unreached_partner(c, hosts);
    if (self == NULL) {
        return;
    }
    c->probes->mute_next_ms = cluster_now(c) + AGAIN_MS;
    if (partner != NULL && c->leader && mute_partner_find(c, hosts) != NULL) {
        api_reached_note_missed(c, json_bool(partner->json, misses_api_key, false));
    }
    bool misses = partner != NULL && self->state == HOST_DOWN && reach_blames(c, partner->id);
    if (misses != json_bool(self->json, misses_api_key, false)) {
        cluster_submit(c, cluster_mark_command(self->id, misses_api_key, misses), NULL, NULL);
    }
}
