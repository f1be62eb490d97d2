#include "cluster/members/lacking.h"

#include "tessera/base/assert.h"

enum {
    SLICE = 4096,   /* records in one step: a few milliseconds */
    DISK_MS = 5000, /* for all images together, because the cluster waits for the takeover */
};

static bool add_image(void *arg, const struct meta_text *text)
{
    struct lacking_search *s = arg;
    struct plan_record *record = &s->page[s->count];
    bool here = false;
    if (!plan_record_read(text, record)) {
        return true;
    }
    for (size_t i = 0; i < record->image.count; i++) {
        const struct plan_copy *copy = &record->image.copies[i];
        here = here || (copy->host == s->c->o.self && copy->present);
    }
    if (here) {
        s->count++;
    } else {
        image_list_add(&s->lacking, record->id);
    }
    return s->count < HOLDINGS_MAX;
}

static int read_page(struct lacking_search *s)
{
    s->count = s->checked = 0;
    return meta_walk_step(&s->walk, s->c->o.meta, SLICE, add_image, s);
}

static void skip_page(struct lacking_search *s)
{
    s->unchecked += s->count - s->checked;
    s->checked = s->count;
    s->from = 0;
}

static void disk_answered(struct cluster *c, void *arg, int status, json_t *result)
{
    struct lacking_search *s = arg;
    (void)c;
    s->from = json_int(result, "next", 0);
    for (const char *state = json_str_or(result, "states", ""); *state != '\0'; state++) {
        if (*state != HOLDING_WHOLE) {
            image_list_add(&s->lacking, s->page[s->checked].id);
        }
        s->checked++;
    }
    if (status != 0) {
        skip_page(s);
    }
    timer_start(&s->timer, 1);
}

static void ask_disk(struct lacking_search *s, uint64_t timeout_ms)
{
    json_t *more = json_array();
    for (size_t i = s->checked + 1; i < s->count; i++) {
        tsr_assert(json_array_append_new(more, json_string(s->page[i].manifest)) == 0);
    }
    holdings_ask(s->c, s->c->o.self, "replica.check",
                 json_pack("{s:s,s:I,s:b,s:o}", "manifest", s->page[s->checked].manifest, "from",
                           (json_int_t)s->from, "quick", true, "more", more),
                 timeout_ms, disk_answered, s);
}

static void on_step(struct timer *timer)
{
    struct lacking_search *s = container_of(timer, struct lacking_search, timer);
    uint64_t now = cluster_now(s->c);
    if (s->checked < s->count && now < s->until_ms && !s->c->closing) {
        ask_disk(s, s->until_ms - now);
        return;
    }
    skip_page(s);
    int rv = s->c->closing ? TSR_ECANCELED : 0;
    if (rv != 0 || s->walk.ended || (rv = read_page(s)) != 0) {
        s->done(s, rv);
    } else {
        timer_start(&s->timer, 1);
    }
}

void lacking_search_start(struct lacking_search *s)
{
    s->until_ms = cluster_now(s->c) + DISK_MS;
    timer_init(&s->timer, s->c->o.loop, on_step);
    timer_start(&s->timer, 1);
}
