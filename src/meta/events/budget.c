/* Which events get a note of their own, and in which ring they are stored.
 *
 * Each budget is shared (base/share.h), and time refills it. An event counts for the project that
 * asked for the change. Events of the cluster count apart for each type of object, so a job that
 * makes credentials does not even hide its own project's other changes. Nothing here waits: an
 * event that finds no budget is only counted. */
#include <stdio.h>

#include "meta/apply/apply.h"
#include "meta/events/events.h"
#include "tessera/base/share.h"
#include "tessera/sys/expiry.h"

enum { SECOND_US = 1000000, NOTE_US = SECOND_US / NOTES_A_SECOND, PARTY_TEXT = 160 };
/* So many further parties get their first event although the others have used up a budget. */
enum { SPARE = 50 };

static bool rate_init(struct event_rate *r, unsigned at_once, int64_t unit_us)
{
    r->shares =
        shares_new((struct share_limits){.units = SHARE_UNITS_FOR(at_once), .spare = SPARE});
    r->unit_us = unit_us;
    return r->shares != NULL;
}

int event_budget_init(struct event_budget *b)
{
    bool made = rate_init(&b->reserve, NOTES_RESERVE, NOTE_US);
    for (size_t i = 0; i < EVENT_RINGS; i++) {
        made = made && rate_init(&b->notes[i], NOTES_AT_ONCE, NOTE_US) &&
               rate_init(&b->rows[i], ROWS_AT_ONCE, (int64_t)ROW_EVERY_S * SECOND_US);
    }
    return made ? 0 : TSR_ENOMEM;
}

void event_budget_free(struct event_budget *b)
{
    shares_free(b->reserve.shares);
    for (size_t i = 0; i < EVENT_RINGS; i++) {
        shares_free(b->notes[i].shares);
        shares_free(b->rows[i].shares);
    }
}

static void rate_refill(struct event_rate *r, int64_t passed_us)
{
    int64_t rest_us = r->rest_us + passed_us % r->unit_us;
    int64_t units = passed_us / r->unit_us + rest_us / r->unit_us;
    r->rest_us = shares_refill(r->shares, (uint64_t)units) ? 0 : rest_us % r->unit_us;
}

void event_budget_refill(struct event_budget *b, int64_t now_us)
{
    int64_t passed_us = now_us - b->refilled_at;
    if (expiry_is_future(b->refilled_at, now_us)) {
        b->refilled_at = now_us; /* the time has stepped back, maybe by decades */
    }
    if (passed_us <= 0) {
        return;
    }
    rate_refill(&b->reserve, passed_us);
    for (size_t i = 0; i < EVENT_RINGS; i++) {
        rate_refill(&b->notes[i], passed_us);
        rate_refill(&b->rows[i], passed_us);
    }
    b->refilled_at = now_us;
}

/* NULL: the command names nobody. A user changes a password without a project. */
static const char *asker(const struct event_change *c)
{
    const json_t *who = json_obj(c->cmd, "who");
    return json_str_or(who, "project_id", json_str(who, "user_id"));
}

static void party_of(const char *name, const char *type, char out[PARTY_TEXT])
{
    (void)snprintf(out, PARTY_TEXT, "%.30s %.128s", type, name != NULL ? name : SHARE_CLUSTER);
}

static unsigned ring_for(struct event_budget *b, enum event_ring group, const char *party)
{
    return share_take(b->rows[group].shares, party) ? group : EVENT_RINGS + group;
}

struct event_grant event_budget_take(const struct event_change *c, const struct event_object *o)
{
    struct event_buffer *events = &c->a->meta->events;
    struct event_budget *b = &events->budget;
    char party[PARTY_TEXT];
    party_of(asker(c) != NULL ? asker(c) : o->owner, o->ring == EVENTS_IMAGES ? "" : o->type,
             party);
    struct event_grant grant = {.ring = ring_for(b, o->ring, party)};
    grant.kept = share_take(b->notes[o->ring].shares, party);
    if (!grant.kept && o->audited) {
        grant.kept = grant.reserved = share_take(b->reserve.shares, party);
    }
    events->notes.more[grant.ring] += !grant.kept;
    return grant;
}

bool event_budget_only_counts(const struct event_change *c)
{
    struct event_buffer *events = &c->a->meta->events;
    struct shares *notes = events->budget.notes[EVENTS_IMAGES].shares;
    char party[PARTY_TEXT];
    if (asker(c) == NULL) {
        return false;
    }
    party_of(asker(c), "", party);
    if (share_take(notes, party)) {
        share_give(notes, party);
        return false;
    }
    events->notes.more[ring_for(&events->budget, EVENTS_IMAGES, party)]++;
    return true;
}
