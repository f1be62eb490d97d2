/* The survivor is the one of two hosts that is in step while the other is silent. Its log has every
 * acknowledged change, so it keeps serving (docs/adr/0012-two-hosts.md). */
#include "cluster/members/pair.h"
#include "tessera/base/log.h"

static bool setting_is_on(struct cluster *c)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *value = NULL;
    return meta_view_open(c->o.meta, &view) == 0 &&
           meta_setting_get(view, SURVIVOR_SETTING, &value) == 0 && json_is_true(value);
}

bool survivor_enabled(struct cluster *c)
{
    struct pair *p = pair_look(c);
    return p->now.other != 0 && p->other.survives && setting_is_on(c);
}

bool survivor_serves(struct cluster *c)
{
    struct pair *p = pair_look(c);
    return p->now.leader == 0 && !p->met_generation && !c->watch.removed && survivor_enabled(c) &&
           pair_in_step(c);
}

void survivor_publish(struct cluster *c)
{
    struct pair *p = pair_look(c);
    if (p->now.leader != 0) {
        p->met_generation = false;
    }
    atomic_store(&c->a_may_survive, survivor_enabled(c));
    atomic_store(&c->a_survivor, survivor_serves(c));
}

void survivor_met_generation(struct cluster *c)
{
    if (survivor_serves(c)) {
        log_warn("cluster", "another generation exists, so this host may lack changes");
    }
    c->pair->met_generation = true;
    survivor_publish(c);
}
