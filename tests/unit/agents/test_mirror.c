/* What a mirror does with an image, for any facts and over random lives of a source; and where it
 * finds chunks. */
#include "test.h"

#include <stdlib.h>

#include "agents/copy/mirror/decide.h"
#include "agents/copy/mirror/places.h"
#include "tessera/base/digest.h"

static uint64_t seed;

static unsigned dice(unsigned sides)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % sides;
}

static bool changes(enum action a)
{
    return a <= ACTION_DELETE;
}

static void no_facts_lead_to_a_change_without_its_reason(void **state)
{
    (void)state;
    unsigned seen[ACTION_COUNT] = {0};
    seed = 1;
    for (int n = 0; n < 200000; n++) {
        struct facts f = {.here = (enum here)dice(HERE_COPY + 1)};
        f.there = (enum there)dice(THERE_DELETED + 1);
        f.noted = (enum there)dice(THERE_DELETED + 1);
        f.step = (enum step)dice(STEP_DEAD + 1);
        f.selected = dice(2);
        f.adopt = dice(2);
        f.same_url = dice(2);
        f.same_history = dice(2);
        f.served = dice(2);
        f.merged = dice(2);
        f.half_copied = dice(2);
        f.noted_ms = dice(3);
        f.delay_ms = dice(3);
        f.gone_here = (enum there)dice(THERE_DELETED + 1);
        enum action a = decide_action(&f);
        bool proven = f.here == HERE_COPY && f.same_history && f.there >= THERE_PENDING;
        bool due = f.there == THERE_DELETED && f.noted == THERE_DELETED && f.noted_ms >= f.delay_ms;
        seen[a]++;
        check((a == ACTION_DELETE) == (proven && due && !f.served));
        check(a != ACTION_WITHDRAW || proven);
        check(!proven || !f.served || a == ACTION_WITHDRAW);
        check(!changes(a) || f.there != THERE_UNKNOWN);
        check(!changes(a) || f.there != THERE_PRESENT || f.step != STEP_CLASH ||
              f.here == HERE_NOTHING);
        check(!changes(a) || f.here == HERE_COPY || f.selected);
        check(!changes(a) || f.here == HERE_COPY ||
              (f.here == HERE_NOTHING ? a == ACTION_CREATE : a == ACTION_ADOPT && f.adopt));
        check(f.here != HERE_COPY || a != ACTION_IGNORE); /* a copy is followed or reported */
        check(a != ACTION_CREATE || f.gone_here < THERE_PENDING);
        check(a != ACTION_ADOPT || !f.half_copied);
        bool own = f.here == HERE_OWN || f.here == HERE_PROMOTED;
        check((a == ACTION_LEAVE_OWN) == (own && f.adopt && f.there >= THERE_PENDING));
    }
    for (int a = 0; a < ACTION_COUNT; a++) {
        check(seen[a] > 0);
    }
}

/* One image in both clusters. A history stands for a cluster in one generation. */
struct world {
    enum there there;
    bool hidden, tagged;
    unsigned history;
    bool here, data, served, deleted;
    unsigned seen_in;
    enum there noted;
    int64_t now, noted_at, purged_at;
};
enum { DELAY = 5 };

static void source_moves(struct world *w)
{
    enum there was = w->there;
    unsigned move = dice(12);
    if (move < 2 && was == THERE_PRESENT) {
        w->there = move == 0 ? THERE_PENDING : THERE_DELETED;
    } else if (move < 4 && was == THERE_PENDING) {
        w->there = move < 2 ? THERE_PRESENT : THERE_DELETED;
    } else if (move == 4) { /* it is restored, to any state */
        w->history++;
        w->there = (enum there)dice(THERE_DELETED + 1);
    }
    w->hidden = w->hidden != (move == 5);
    w->tagged = w->tagged != (move == 6);
    w->purged_at = was != THERE_DELETED || move == 4 ? w->now : w->purged_at;
    w->now += dice(3);
}

static enum action step(struct world *w)
{
    bool shown = w->there != THERE_PRESENT || !w->hidden;
    struct facts f = {.here = w->here ? HERE_COPY : HERE_NOTHING,
                      .there = shown ? w->there : THERE_UNKNOWN,
                      .step = w->data ? STEP_CHANGED : STEP_DATA,
                      .selected = w->tagged,
                      .same_history = w->seen_in == w->history,
                      .served = w->served,
                      .noted = w->noted,
                      .noted_ms = w->now - w->noted_at,
                      .delay_ms = DELAY};
    enum action a = decide_action(&f);
    if (a == ACTION_CREATE || a == ACTION_FILL || a == ACTION_ALIGN) {
        w->here = true;
        w->data = w->served = a != ACTION_CREATE;
        w->seen_in = w->history;
        w->noted = THERE_UNKNOWN;
    } else if (a == ACTION_WITHDRAW) {
        w->served = false;
        w->noted = w->there;
        w->noted_at = w->now;
    }
    w->deleted = a == ACTION_DELETE;
    return a;
}

static void a_copy_ends_only_long_after_its_original(void **state)
{
    (void)state;
    unsigned deletions = 0;
    for (uint64_t life = 1; life <= 3000; life++) {
        struct world w = {.there = THERE_PRESENT, .tagged = true};
        seed = life;
        for (int run = 0; run < 60 && !w.deleted; run++) {
            bool killed = dice(4) == 0;
            source_moves(&w);
            for (int steps = 0; step(&w) < ACTION_ALIGN && !killed; steps++) {
                check(steps < 3);
            }
            bool wanted = w.there == THERE_PRESENT && !w.hidden && (w.tagged || w.here);
            check(killed || !wanted || (w.data && w.served));
            check(!w.deleted || (w.there == THERE_DELETED && w.now - w.purged_at >= DELAY &&
                                 w.seen_in == w.history));
        }
        deletions += w.deleted;
    }
    check(deletions > 1000);
}

static void every_chunk_is_found_at_its_place(void **state)
{
    (void)state;
    enum { COUNT = 5000 };
    static struct chunk_id chunks[2 * COUNT];
    struct places p = {0};
    uint64_t offset = 0;
    for (unsigned n = 1; n < 2 * COUNT; n++) { /* the first one is zeros */
        digest_of(DIGEST_SHA256, &n, sizeof(n), chunks[n].bytes);
    }
    check(places_find(&p, &chunks[1], &offset) == NULL);
    places_add(&p, "a",
               &(struct manifest){.chunk_bytes = 1 << 22, .count = COUNT, .chunks = chunks});
    places_add(&p, "b",
               &(struct manifest){.chunk_bytes = 4096, .count = 9, .chunks = &chunks[COUNT]});
    for (unsigned n = 0; n < 2 * COUNT; n++) {
        const char *image = places_find(&p, &chunks[n], &offset);
        if (n == 0 || n >= COUNT + 9) {
            check(image == NULL);
        } else {
            check_str(image, n < COUNT ? "a" : "b");
            check_int(offset, n < COUNT ? (uint64_t)n << 22 : (uint64_t)(n - COUNT) * 4096);
        }
    }
    places_free(&p);
}

TEST_MAIN(cmocka_unit_test(no_facts_lead_to_a_change_without_its_reason),
          cmocka_unit_test(a_copy_ends_only_long_after_its_original),
          cmocka_unit_test(every_chunk_is_found_at_its_place))
