#include "cluster/placement/plan_unit.h"

#include <stdlib.h>
#include <string.h>

void plan_unit_clear(struct plan_unit_table *table)
{
    while (table->first != NULL) {
        struct plan_unit *unit = table->first;
        table->first = unit->next;
        free(unit);
    }
    table->last = NULL;
    map_free(&table->by_manifest);
    map_init(&table->by_manifest);
}

struct plan_unit *plan_unit_find(const struct plan_unit_table *table, const char *manifest)
{
    return table->first != NULL ? map_get(&table->by_manifest, manifest, strlen(manifest)) : NULL;
}

struct plan_unit *plan_unit_add(struct plan_unit_table *table, const char *manifest,
                                const struct plan_image *image)
{
    struct plan_unit *unit = calloc(1, sizeof(*unit));
    if (unit == NULL || map_put(&table->by_manifest, manifest, strlen(manifest), unit) != 0) {
        free(unit);
        return NULL;
    }
    unit->size = image->size > 0 ? image->size : 0;
    unit->data = image->data;
    if (table->last != NULL) {
        table->last->next = unit;
    } else {
        table->first = unit;
    }
    table->last = unit;
    return unit;
}

bool plan_unit_has(const struct plan_unit *unit, int host, enum plan_unit_mark mark)
{
    return unit != NULL && (unit->marks[host] & mark) != 0;
}

bool plan_unit_set(struct plan_unit *unit, int host, enum plan_unit_mark mark)
{
    bool is_new = !plan_unit_has(unit, host, mark);
    if (unit != NULL) {
        unit->marks[host] |= (uint8_t)mark;
    }
    return is_new;
}

void plan_unit_unset(struct plan_unit *unit, int host, enum plan_unit_mark mark)
{
    if (unit != NULL) {
        unit->marks[host] &= (uint8_t)~mark;
    }
}

/* --- gathering ------------------------------------------------------------------------------ */

static bool is_alone_in_zone(const struct plan *p, const struct plan_unit *unit, int host)
{
    for (int i = 0; i < (int)p->count; i++) {
        if (i != host && plan_unit_has(unit, i, UNIT_STAYS) &&
            p->loads[i].zone == p->loads[host].zone) {
            return false;
        }
    }
    return true;
}

/* Whether the unit should leave host @a rather than host @b. It keeps its zones if it can, and its
 * images must not gather on a host that takes no new replicas. Otherwise it leaves the fuller one.
 */
static bool leaves_sooner(const struct plan *p, const struct plan_unit *unit, int a, int b)
{
    const struct plan_load *on_a = &p->loads[a], *on_b = &p->loads[b];
    bool b_is_alone = is_alone_in_zone(p, unit, b);
    if (is_alone_in_zone(p, unit, a) != b_is_alone) {
        return b_is_alone;
    }
    if (on_a->shares != on_b->shares) {
        return on_b->shares;
    }
    return (double)on_a->used / on_a->share > (double)on_b->used / on_b->share;
}

static void leave_one_host(struct plan *p, struct plan_unit *unit)
{
    int host = -1;
    for (int i = 0; i < (int)p->count; i++) {
        if (plan_unit_has(unit, i, UNIT_STAYS) && (host < 0 || leaves_sooner(p, unit, i, host))) {
            host = i;
        }
    }
    plan_unit_unset(unit, host, UNIT_STAYS);
    p->loads[host].used -= (int64_t)((double)unit->size * p->loads[host].inflation);
}

void plan_unit_counted(struct plan *p, const struct plan_unit_table *table)
{
    for (struct plan_unit *unit = table->first; unit != NULL; unit = unit->next) {
        unsigned hosts = 0;
        for (int i = 0; i < (int)p->count; i++) {
            hosts += plan_unit_has(unit, i, UNIT_STAYS);
        }
        p->lacking_bytes += hosts < unit->want ? unit->size * (unit->want - hosts) : 0;
        unit->gathered = p->balance && unit->want > 0 && !unit->unsettled;
        for (; unit->gathered && hosts > unit->want; hosts--) {
            leave_one_host(p, unit);
        }
    }
    plan_set_targets(p);
}
