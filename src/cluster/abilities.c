#include "cluster/abilities.h"

#include <string.h>

#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "tessera/model/reason.h"

bool abilities_method_unknown(int status, const json_t *result)
{
    return status == TSR_ENOENT && reason_of_peer(status, result) == REASON_UNKNOWN_REQUEST;
}

const struct host_report *abilities_report(struct cluster *c, uint64_t host)
{
    const struct host_report *report = health_report(c, host);
    return report->own ? report : NULL;
}

bool abilities_has(struct cluster *c, const struct host *host, enum ability ability)
{
    const struct host_report *report = abilities_report(c, host->id);
    return report != NULL ? report->able[ability]
                          : strcmp(json_str_or(host->json, "version", ""), c->o.version) == 0;
}

/* A host that has reported without the ability, or else one that may lack it, or NULL. *heard_out:
 * whether it has reported. */
static const struct host *find_unaware(struct cluster *c, const struct hosts *hosts,
                                       enum ability ability, bool *heard_out)
{
    const struct host *unheard = NULL;
    hosts_each(host, hosts) {
        const struct host_report *report = abilities_report(c, host->id);
        if (host->id == c->o.self || (report != NULL && report->able[ability])) {
            continue;
        }
        if (report != NULL) {
            *heard_out = true;
            return host;
        }
        unheard = unheard != NULL ? unheard : host;
    }
    *heard_out = false;
    return unheard;
}

static void refuse_older(struct cluster_op *op, const struct host *host, const char *lacking)
{
    op_fail(op, TSR_ECONFLICT, "Host %s runs an older version, which %s: upgrade it first.",
            host->name, lacking);
}

/* A host that is down has not told a new leader its abilities, but its record has the version that
 * it last reported. Returns a host of which neither says enough, or NULL. */
static const struct host *find_unknown(struct cluster *c, const struct hosts *hosts)
{
    hosts_each(host, hosts) {
        if (host->id != c->o.self && abilities_report(c, host->id) == NULL &&
            strcmp(json_str_or(host->json, "version", ""), c->o.version) != 0) {
            return host;
        }
    }
    return NULL;
}

bool abilities_check(struct cluster_op *op, enum ability ability, const char *lacking)
{
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return false;
    }
    bool heard = false;
    const struct host *unaware = find_unaware(op->c, hosts, ability, &heard);
    if (unaware != NULL && heard) {
        refuse_older(op, unaware, lacking);
        return false;
    }
    const struct host *unknown = find_unknown(op->c, hosts);
    if (unknown != NULL) {
        op_fail(op, TSR_EUNAVAILABLE,
                "Host %s must be running for this, because its version is not known yet.",
                unknown->name);
    }
    return unknown == NULL;
}

/* @hosts is NULL if the records cannot be read. */
static enum hosts_know known_by(struct cluster *c, const struct hosts *hosts, enum ability ability)
{
    if (hosts == NULL || hosts->record_count == 0) {
        return HOSTS_UNHEARD;
    }
    bool heard = false;
    const struct host *unaware = find_unaware(c, hosts, ability, &heard);
    return unaware == NULL ? HOSTS_KNOW : heard ? HOSTS_LACK : HOSTS_UNHEARD;
}

enum hosts_know abilities_known(struct cluster *c, enum ability ability)
{
    hosts_auto_t *hosts = NULL;
    return known_by(c, hosts_read(c, &hosts) == 0 ? hosts : NULL, ability);
}

void abilities_publish(struct cluster *c)
{
    hosts_auto_t *hosts = NULL;
    bool read = hosts_read(c, &hosts) == 0;
    for (enum ability ability = 0; ability < ABILITY_COUNT; ability++) {
        enum hosts_know know = known_by(c, read ? hosts : NULL, ability);
        /* An export must go on when a host dies, also under a leader that has never heard it. And
         * the room of packed data can only be recorded while it is stored, as during a restore.
         * Likewise, a snapshot can only be compared while it arrives, and Nova does not repeat a
         * backup. */
        bool by_version = ability == ABILITY_STAGED_ARCHIVES || ability == ABILITY_LEDGER ||
                          ability == ABILITY_MAPS || ability == ABILITY_MISSING_CHUNKS ||
                          ability == ABILITY_PROVISIONAL_FORMATS;
        if (by_version && know == HOSTS_UNHEARD && read && hosts->record_count > 0 &&
            find_unknown(c, hosts) == NULL) {
            know = HOSTS_KNOW;
        }
        cluster_hosts_know_set(c->o.load, ability, know);
    }
}

void abilities_op_links(struct cluster_op *op)
{
    hosts_auto_t *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        return;
    }
    bool heard = false;
    const struct host *unaware = find_unaware(op->c, hosts, ABILITY_LINKS, &heard);
    if (unaware != NULL && heard) {
        refuse_older(op, unaware, "does not serve links");
        return;
    }
    op_done(op, 0, json_object(), NULL);
}
