#include "cluster/fitness/live_tolerance.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/internal.h"
#include "cluster/members/pair.h"
#include "cluster/fitness/census.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/roll_call.h"
#include "cluster/fitness/roster.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static unsigned count_votes(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    unsigned votes = 0;
    consensus_status(c->o.consensus, st);
    for (unsigned i = 0; i < st->member_count; i++) {
        votes += st->members[i].role == CONSENSUS_VOTER;
    }
    free(st);
    return votes;
}

/* The leader has the reports at first hand, while the states in a status follow them a moment
 * later. A status goes by the states that it shows, so that it does not contradict itself. */
static void use_reports(struct cluster *c, const json_t *shown, struct tolerance *t)
{
    hosts_auto_t *hosts = hosts_decode(shown);
    for (size_t i = 0; i < t->count; i++) {
        uint64_t id = t->hosts[i].id, host = host_set_of(i);
        bool up = health_fresh(c, id) || (health_awaited(c, id) && (t->up & host) != 0);
        t->up =
            up && !health_stops(c, id) && !roll_call_missed(c, id) ? t->up | host : t->up & ~host;
        t->hosts[i].flaws &= ~(unsigned)FLAW_UNCONFIRMED;
        t->hosts[i].flaws |= (roll_call_unheard(c, id) ? FLAW_DEAF : 0) |
                             (api_reached_by_nobody(c, hosts, id) ? FLAW_UNCONFIRMED : 0);
    }
}

static void fill(struct cluster *c, const json_t *hosts, bool by_reports,
                 struct live_tolerance *out)
{
    struct tolerance *t = &out->t;
    struct cluster_health health;
    cluster_health(c, &health);
    tolerance_read(t, hosts, cluster_replicas(c->o.meta, c->o.replicas), loop_wall_us(c->o.loop));
    if (by_reports) {
        use_reports(c, hosts, t);
    }
    unsigned votes = count_votes(c), known = host_set_size(t->voters);
    t->former_voters = votes > known ? votes - known : 0;
    t->stalled = !health.ready && !c->leader;
    t->borrows = survivor_enabled(c) && endpoint_seen(c->o.endpoint) != ADDRESS_NONE;
    t->strict_copies = c->o.strict_write_replicas ? (unsigned)c->o.write_replicas : 0;
    t->endpoint = tolerance_host(t, health.endpoint_host);
    out->counted = census_fill(c, hosts, t);
}

void live_tolerance_of(struct cluster *c, const json_t *hosts, struct live_tolerance *out)
{
    fill(c, hosts, false, out);
}

int live_tolerance_read(struct cluster *c, struct live_tolerance *out)
{
    json_auto_t *hosts = roster_read(c);
    if (hosts == NULL) {
        return TSR_EUNAVAILABLE;
    }
    fill(c, hosts, c->leader, out);
    return 0;
}

json_t *live_tolerance_names(const struct tolerance *t, uint64_t set)
{
    json_t *names = json_array();
    for (size_t i = 0; i < t->count; i++) {
        if ((set & host_set_of(i)) != 0) {
            (void)json_array_append_new(names, json_string(t->hosts[i].name));
        }
    }
    return names;
}

json_t *live_tolerance_unfit(const struct tolerance *t, const struct loss_cost *cost)
{
    buf_auto_t text = {0};
    for (size_t i = 0; i < t->count; i++) {
        const char *why = fitness_describe(t->hosts[i].flaws);
        if ((cost->unfit & host_set_of(i)) != 0 && why != NULL) {
            (void)buf_printf(&text, "%s %s, which %s",
                             text.size == 0 ? "clients would be left with" : ", and",
                             t->hosts[i].name, why);
        }
    }
    return text.size > 0 ? json_string(text.data) : json_null();
}

/* --- for a status --------------------------------------------------------------------------- */

static void add_clause(struct buf *text, const char *subject, const char *rest)
{
    (void)buf_printf(text, "%s%s%s", text->size > 0 ? "; " : "", subject, rest);
}

static void add_uncounted(struct buf *text, const struct tolerance *t, uint64_t set,
                          const char *why)
{
    const char *before = " (not counting on ";
    for (size_t i = 0; i < t->count; i++) {
        if ((set & host_set_of(i)) != 0) {
            (void)buf_printf(text, "%s%s", before, t->hosts[i].name);
            before = ", ";
        }
    }
    (void)buf_printf(text, ", which %s)", why);
}

/* Names the running hosts that were not counted on, if the loss would cost less with them. */
static void add_excused(struct buf *text, const struct tolerance *t, uint64_t lost, enum loss loss,
                        const struct loss_cost *cost)
{
    struct tolerance all = *t;
    all.in_maintenance = all.leaving = 0;
    struct loss_cost least = tolerance_cost(&all, lost, loss);
    if (least.majority == cost->majority && least.address == cost->address &&
        least.unavailable == cost->unavailable && least.unfit == cost->unfit) {
        return;
    }
    add_uncounted(text, t, cost->excused, "may be switched off");
}

static json_t *render_cost(const struct live_tolerance *o, uint64_t lost, enum loss loss)
{
    struct loss_cost cost = tolerance_cost(&o->t, lost, loss);
    buf_auto_t text = {0};
    char images[COUNT_TEXT];
    if (!cost.majority) {
        add_clause(&text, "changes", " would be refused");
    }
    if (!cost.address) {
        add_clause(&text, "the virtual IP", " would be gone");
    }
    if (cost.deaf != 0 && (!cost.majority || !cost.address)) {
        add_uncounted(&text, &o->t, cost.deaf, "a blocked consensus port keeps from voting");
    }
    uint64_t hung = tolerance_flawed(&o->t, FLAW_SYSTEM_DISK_HANGS) & o->t.voters & ~lost;
    if (!cost.majority && loss != LOSS_CRASH && hung != 0) {
        add_uncounted(&text, &o->t, hung, "a hung disk keeps from voting");
    }
    json_auto_t *unfit = live_tolerance_unfit(&o->t, &cost);
    if (json_is_string(unfit)) {
        add_clause(&text, json_string_value(unfit), "");
    }
    if (cost.too_few_copies) {
        add_clause(&text, "uploads", " would be refused because of strict_write_replicas");
    }
    if (cost.unavailable > 0) {
        add_clause(&text, str_count(images, (int64_t)cost.unavailable, "image"),
                   " could not be downloaded");
    }
    if (cost.excused != 0) {
        add_excused(&text, &o->t, lost, loss, &cost);
    }
    if (!o->counted) {
        add_clause(&text, "the effect on images", " is not known yet");
    }
    bool ok = o->counted && loss_is_harmless(&cost) && !(loss == LOSS_CRASH && cost.too_few_copies);
    bool runs = (lost & (o->t.up | o->t.serving)) != 0; /* otherwise it cannot fail any more */
    return json_pack("{s:b,s:b,s:b,s:I,s:I,s:s?}", "ok", ok, "majority", cost.majority, "address",
                     cost.address, "images_unavailable", (json_int_t)cost.unavailable,
                     "images_at_risk", (json_int_t)cost.at_risk, "text", runs ? text.data : NULL);
}

static json_t *render_hosts(const struct live_tolerance *o)
{
    json_t *list = json_array();
    for (size_t i = 0; i < o->t.count; i++) {
        (void)json_array_append_new(list,
                                    json_pack("{s:s,s:o,s:o}", "host", o->t.hosts[i].name, "stop",
                                              render_cost(o, host_set_of(i), LOSS_STOP), "crash",
                                              render_cost(o, host_set_of(i), LOSS_CRASH)));
    }
    return list;
}

/* A cluster within one zone has no zone to lose. */
static json_t *render_zones(const struct live_tolerance *o)
{
    json_t *list = json_array();
    uint64_t seen = 0;
    for (size_t i = 0; i < o->t.count; i++) {
        const char *name = o->t.hosts[i].zone;
        uint64_t zone = tolerance_zone(&o->t, name);
        if ((seen & zone) == 0 && name[0] != '\0' && host_set_size(zone) < o->t.count) {
            (void)json_array_append_new(list, json_pack("{s:s,s:o}", "zone", name, "crash",
                                                        render_cost(o, zone, LOSS_CRASH)));
        }
        seen |= zone;
    }
    return list;
}

/* Returns null if the list is empty. */
static json_t *survives_each(const json_t *list)
{
    bool all = true;
    for (size_t i = 0; i < json_array_size(list); i++) {
        all = all && json_bool(json_obj(json_array_get(list, i), "crash"), "ok", false);
    }
    return json_array_size(list) > 0 ? json_boolean(all) : json_null();
}

static json_t *render_images(const struct live_tolerance *o)
{
    json_int_t all = 0, unavailable = 0, incomplete = 0, few_replicas = 0, few_zones = 0;
    json_int_t degraded = 0;
    for (size_t i = 0; i < o->t.group_count; i++) {
        unsigned lacks = tolerance_lacks(&o->t, &o->t.groups[i]);
        json_int_t count = (json_int_t)o->t.groups[i].count;
        all += count;
        unavailable += (lacks & LACK_HOST) != 0 ? count : 0;
        incomplete += (lacks & (LACK_WHOLE | LACK_HOST)) == LACK_WHOLE ? count : 0;
        few_replicas += (lacks & LACK_REPLICA) != 0 ? count : 0;
        few_zones += (lacks & LACK_ZONE) != 0 ? count : 0;
        degraded += tolerance_is_degraded(&o->t, &o->t.groups[i]) ? count : 0;
    }
    return !o->counted ? json_null()
                       : json_pack("{s:I,s:I,s:I,s:I,s:I,s:I}", "total", all, "unavailable",
                                   unavailable, "incomplete", incomplete, "few_replicas",
                                   few_replicas, "few_zones", few_zones, "degraded", degraded);
}

json_t *live_tolerance_render(const struct live_tolerance *o)
{
    json_t *hosts = render_hosts(o), *zones = render_zones(o);
    json_t *any_host = survives_each(hosts), *any_zone = survives_each(zones);
    return json_pack("{s:i,s:i,s:o,s:o,s:o,s:o,s:o}", "voters", (int)host_set_size(o->t.voters),
                     "voters_up", (int)host_set_size(o->t.voters & o->t.up), "any_host", any_host,
                     "any_zone", any_zone, "images", render_images(o), "hosts", hosts, "zones",
                     zones);
}
