/* A host cannot tell by itself whether a failure is its own. So the leader compares the reports,
 * and adds its verdicts to them, from where all hosts take them as flaws.
 *
 * A host is unconfirmed if nobody has reached its API lately, and closed if no other host can send
 * to it. It is isolated if its data gets to no other image host, and clients would be better off at
 * one whose data does. It lacks Keystone if it goes on failing there after another has succeeded.
 *
 * Hosts notice a shared fault, and its end, seconds apart. So the reports must stay against a host
 * for a while, and one report in its favor ends the verdict.
 *
 * A new leader may have to give the virtual IP away before that time has passed. So each host
 * remembers the last verdicts, and begins with them if it is elected. */
#include "cluster/fitness/verdicts.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/health.h"
#include "cluster/host_notes.h"
#include "cluster/members/hosts.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/data_path.h"
#include "cluster/probes/reach.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

enum {
    UNCONFIRMED_MS = 3000,
    CLOSED_MS = 4000,
    KEYSTONE_LATER_MS = 1000, /* an earlier success may have been on its way when Keystone failed */
    /* A host has one probe at a time, so the second one has begun after the other host's success.
     */
    KEYSTONE_PROBES = 2,
    INHERITED_MS = 30000, /* older verdicts are void, and a leader has its own evidence by then */
};

struct verdicts {
    struct host_notes unconfirmed_ms, isolated_ms, closed_ms, keystone_ms; /* see lasted_ms */
    struct host_notes keystone_limit; /* at so many failed probes a host is demoted; 0: none */
    struct remembered {
        uint64_t host, at_ms;
        bool verdicts[VERDICT_COUNT];
    } last[CLUSTER_HOSTS_MAX];
};

struct round {
    struct cluster *c;
    const struct hosts *records;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count;
};

struct verdicts *verdicts_new(void)
{
    struct verdicts *verdicts = tsr_need(calloc(1, sizeof(*verdicts)));
    return verdicts;
}

/* For how long a condition has held without a break. @since notes when it began. */
static uint64_t lasted_ms(struct cluster *c, struct host_notes *since, const struct host_seen *s,
                          bool holds)
{
    uint64_t *since_ms = host_note(since, s), now = cluster_now(c);
    if (!holds || !health_fresh(c, s->id)) {
        *since_ms = 0;
        return 0;
    }
    *since_ms = *since_ms != 0 ? *since_ms : now;
    return now - *since_ms;
}

static bool is_better_holder(const struct placement_host *h, enum flaw than)
{
    return fitness_rank(DUTY_HOLD_ADDRESS, fitness_flaws(h)) <
           fitness_rank(DUTY_HOLD_ADDRESS, than);
}

/* --- the network ---------------------------------------------------------------------------- */

/* A verdict that stands need not wait again. */
static bool upholds(const struct round *r, const struct host_seen *s, enum verdict verdict,
                    bool seems)
{
    return s->report.verdicts[verdict] &&
           ((seems && health_fresh(r->c, s->id)) || reach_awaits_evidence(r->c, s));
}

static bool is_unconfirmed(const struct round *r, const struct host_seen *s)
{
    bool seems = api_reached_by_nobody(r->c, r->records, s->id);
    return lasted_ms(r->c, &r->c->verdicts->unconfirmed_ms, s, seems) >= UNCONFIRMED_MS ||
           upholds(r, s, VERDICT_UNCONFIRMED, seems);
}

unsigned verdicts_suspicions(struct cluster *c, const struct hosts *records, uint64_t host)
{
    return api_reached_by_nobody(c, records, host) ? FLAW_UNCONFIRMED : 0;
}

/* A firewall may have closed the other host's API too, and that verdict may be a moment later. */
static bool has_better_sender(const struct round *r)
{
    for (const struct placement_host *h = r->hosts; h < r->hosts + r->count; h++) {
        if (is_better_holder(h, FLAW_ISOLATED) && !api_reached_by_nobody(r->c, r->records, h->id) &&
            data_path_reaches_any(r->c, r->records, hosts_by_id(r->records, h->id))) {
            return true;
        }
    }
    return false;
}

static bool is_isolated(const struct round *r, const struct host *host, const struct host_seen *s)
{
    bool seems = host->role == HOST_IMAGE && host->state == HOST_UP &&
                 !data_path_reaches_any(r->c, r->records, host) && has_better_sender(r);
    return lasted_ms(r->c, &r->c->verdicts->isolated_ms, s, seems) >=
               data_path_patience_ms(r->c, r->records, host) ||
           upholds(r, s, VERDICT_ISOLATED, seems);
}

/* Hosts that do not get through to the leader's consensus port either are the more likely cause, so
 * their word alone is not enough. */
static bool seems_closed(const struct round *r, uint64_t host)
{
    bool credible = false;
    for (const struct placement_host *h = r->hosts; h < r->hosts + r->count; h++) {
        if (h->id == host || !h->up) {
            continue;
        }
        if (!data_path_is_closed(r->c, h->id, host)) {
            return false;
        }
        credible = credible || fitness_allows(DUTY_COMMIT, fitness_flaws(h));
    }
    return credible;
}

static bool is_closed(const struct round *r, const struct host_seen *s)
{
    bool seems = seems_closed(r, s->id);
    return lasted_ms(r->c, &r->c->verdicts->closed_ms, s, seems) >= CLOSED_MS ||
           upholds(r, s, VERDICT_CLOSED, seems);
}

uint64_t verdicts_closed_ms(struct cluster *c, uint64_t host)
{
    const struct host_seen *s = health_seen(c, host);
    uint64_t since_ms = s != NULL ? *host_note(&c->verdicts->closed_ms, s) : 0;
    return since_ms != 0 ? cluster_now(c) - since_ms : 0;
}

/* --- Keystone ------------------------------------------------------------------------------- */

/* See keystone_probe_report. */
static const json_t *keystone_of(struct cluster *c, uint64_t host)
{
    return json_obj(health_report(c, host)->json, "keystone");
}

uint64_t verdicts_keystone_age_ms(struct cluster *c, uint64_t host)
{
    const struct host_seen *s = health_seen(c, host);
    int64_t worked_ms = json_int(keystone_of(c, host), "worked_ms", -1);
    int64_t made_ms = json_int(health_report(c, host)->json, "made_ms", -1);
    if (s == NULL || worked_ms < 0 || made_ms < 0) {
        return UINT64_MAX;
    }
    return cluster_now(c) - s->report_ms +
           (uint64_t)(made_ms > worked_ms ? made_ms - worked_ms : 0);
}

/* A service user that may not check the tokens of clients can still check its own. So the probes of
 * other hosts with that user succeed, although clients would fail there too. */
static bool lacks_same_right(const json_t *failing, const json_t *other)
{
    return json_bool(failing, "forbidden", false) &&
           json_int(failing, "account", 0) == json_int(other, "account", 0);
}

static bool other_has_succeeded(const struct round *r, uint64_t failing, uint64_t within_ms)
{
    for (const struct placement_host *h = r->hosts; h < r->hosts + r->count; h++) {
        if ((h->flaws & FLAW_KEYSTONE_FAILS) == 0 && is_better_holder(h, FLAW_NO_KEYSTONE) &&
            verdicts_keystone_age_ms(r->c, h->id) < within_ms &&
            !lacks_same_right(keystone_of(r->c, failing), keystone_of(r->c, h->id))) {
            return true;
        }
    }
    return false;
}

/* An election must not send clients back to such a host. */
static bool stays_demoted(const struct round *r, const struct host_seen *s)
{
    bool is_new = cluster_now(r->c) - s->first_ms < INHERITED_MS;
    return s->report.keystone_fails &&
           upholds(r, s, VERDICT_NO_KEYSTONE,
                   is_new && other_has_succeeded(r, s->id, INHERITED_MS));
}

static bool lacks_keystone(const struct round *r, const struct host_seen *s)
{
    struct verdicts *v = r->c->verdicts;
    uint64_t failing_ms = lasted_ms(r->c, &v->keystone_ms, s, s->report.keystone_fails);
    uint64_t probes = (uint64_t)json_int(keystone_of(r->c, s->id), "failed_probes", 0);
    uint64_t *limit = host_note(&v->keystone_limit, s);
    if (failing_ms <= KEYSTONE_LATER_MS ||
        !other_has_succeeded(r, s->id, failing_ms - KEYSTONE_LATER_MS)) {
        *limit = 0;
        return false;
    }
    if (*limit == 0 || *limit > probes + KEYSTONE_PROBES) {
        *limit = probes + KEYSTONE_PROBES;
    }
    return probes >= *limit;
}

/* --- a change of leader --------------------------------------------------------------------- */

/* The entry of @host, or else the oldest one. */
static struct remembered *entry_for(struct verdicts *v, uint64_t host)
{
    struct remembered *oldest = v->last;
    for (struct remembered *one = v->last; one < v->last + array_len(v->last); one++) {
        if (one->host == host) {
            return one;
        }
        oldest = one->at_ms < oldest->at_ms ? one : oldest;
    }
    return oldest;
}

void verdicts_remember(struct cluster *c)
{
    for (size_t i = 0; i < health_count(c); i++) {
        const struct host_seen *s = health_at(c, i);
        /* Each report that a leader has judged has this key. */
        if (json_object_get(s->report.json, "unreachable") != NULL) {
            struct remembered *one = entry_for(c->verdicts, s->id);
            *one = (struct remembered){.host = s->id, .at_ms = cluster_now(c)};
            memcpy(one->verdicts, s->report.verdicts, sizeof(one->verdicts));
        }
    }
}

/* A host that counts as unreachable loses the address at once, so it gets no such verdict if it has
 * just been reached. Whether a host is deaf depends on who leads. */
void verdicts_inherit(struct cluster *c, struct host_seen *s)
{
    static const enum verdict inherited[] = {VERDICT_UNREACHABLE, VERDICT_UNCONFIRMED,
                                             VERDICT_ISOLATED, VERDICT_CLOSED, VERDICT_NO_KEYSTONE};
    const struct remembered *one = entry_for(c->verdicts, s->id);
    uint64_t age_ms = cluster_now(c) - one->at_ms;
    if (one->host != s->id || age_ms >= INHERITED_MS) {
        return;
    }
    bool reached = api_reached_handshake_age_ms(s->report.json, UINT64_MAX) <= age_ms;
    for (const enum verdict *v = inherited; v < inherited + array_len(inherited); v++) {
        if (one->verdicts[*v] && !(reached && *v == VERDICT_UNREACHABLE)) {
            host_report_judge(&s->report, *v, true);
        }
    }
}

/* --- a round -------------------------------------------------------------------------------- */

static void assess(const struct round *r, const struct host *host, struct host_seen *s)
{
    const struct {
        enum verdict verdict;
        bool holds;
        const char *begins, *ends; /* for the log, or NULL */
    } rows[] = {
        {VERDICT_UNCONFIRMED, is_unconfirmed(r, s), NULL, NULL},
        {VERDICT_ISOLATED, is_isolated(r, host, s),
         "cannot send image data to any other host, so others take its uploads",
         "takes uploads again"},
        {VERDICT_CLOSED, is_closed(r, s), NULL, NULL},
        {VERDICT_NO_KEYSTONE, lacks_keystone(r, s) || stays_demoted(r, s),
         "cannot use Keystone while another host can, so others take its clients",
         "is no longer demoted because of Keystone"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        if (rows[i].holds == s->report.verdicts[rows[i].verdict]) {
            continue;
        }
        host_report_judge(&s->report, rows[i].verdict, rows[i].holds);
        if (rows[i].begins != NULL) {
            log_warn("cluster", "host %s %s", host->name,
                     rows[i].holds ? rows[i].begins : rows[i].ends);
        }
    }
}

void verdicts_duty(struct cluster *c)
{
    hosts_auto_t *records = NULL;
    if (hosts_read(c, &records) != 0) {
        return;
    }
    struct round r = {.c = c, .records = records};
    r.count = health_places(c, records, r.hosts);
    hosts_each(host, records) {
        struct host_seen *s = health_seen(c, host->id);
        if (s != NULL && s->report.json != NULL) {
            assess(&r, host, s);
        }
    }
    verdicts_remember(c);
}
