/* A client or a server may send a byte a second for hours, and its transfer keeps what it has. So a
 * project gets more only while a third of what it has stays free. The first project gets three
 * quarters, the next one three quarters of the rest, and so on. As units come back, the projects
 * that want more end up with equal parts. Spare units are for those that find nothing left.
 *
 * Whoever must wait for units has a turn:
 *
 *   NONE --> WAITING --> HELD <--> RECALLED        Each state may lead back to NONE.
 *               ^---------'-----------'
 *
 * Projects take turns, and those that hold nothing come first. The turns of a project come in their
 * order. A turn that fits may pass one of another project that does not, until that project has
 * waited for SHARE_PATIENCE_MS. Then the recallable turns that are in its way are recalled. A
 * project that holds something can only recall turns that crawl. A recalled turn must repeat work,
 * so each recall doubles the time for which it is safe, and all work ends. A turn that crawls gains
 * that time only against those that were recalled as often.
 *
 * Nobody waits while holding a turn, so there is no deadlock: share_queue first gives back what the
 * turn holds, and share_resize never waits. Work that has turns in two shares must always take them
 * in the same order (ADR 0028). */
#include "tessera/base/share.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/map.h"
#include "tessera/base/need.h"

enum { DOUBLINGS_MAX = 20 };

/* A project that holds something, or waits. */
struct share_account {
    struct list node; /* in the queue, if any of its turns waits */
    struct list open; /* among all accounts */
    struct list waiting;
    int64_t held;
    uint64_t since_ms; /* when it went to the end of the queue */
    char project[];
};

struct shares {
    pthread_mutex_t lock; /* all loops share this */
    struct map accounts;  /* by project */
    struct list open;     /* the same, in the order of their next refill */
    struct list queue;    /* of accounts */
    struct list holders;  /* turns, the oldest first */
    int64_t units, spare, held;
    int programs_free;
    bool reserved;   /* what becomes free is for a project that has waited long */
    uint64_t now_ms; /* the latest time that a loop has told */
};

struct shares *shares_new(struct share_limits limits)
{
    struct shares *s = calloc(1, sizeof(*s));
    if (s != NULL) {
        pthread_mutex_init(&s->lock, NULL);
        map_init(&s->accounts);
        list_init(&s->open);
        list_init(&s->queue);
        list_init(&s->holders);
        s->units = limits.units;
        s->spare = limits.spare;
        s->programs_free = (int)limits.programs;
    }
    return s;
}

void shares_free(struct shares *s)
{
    if (s == NULL) {
        return;
    }
    tsr_assert(list_empty(&s->queue) && list_empty(&s->holders));
    void *account;
    for (size_t at = 0; map_next(&s->accounts, &at, NULL, NULL, &account);) {
        free(account);
    }
    map_free(&s->accounts);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* --- accounts ------------------------------------------------------------------------------- */

/* NULL: out of memory. */
static struct share_account *account_of(struct shares *s, const char *project)
{
    size_t size = strlen(project) + 1;
    struct share_account *a = map_get(&s->accounts, project, size);
    if (a != NULL) {
        return a;
    }
    a = calloc(1, sizeof(*a) + size);
    if (a == NULL || map_put(&s->accounts, project, size, a) != 0) {
        free(a);
        return NULL;
    }
    memcpy(a->project, project, size);
    list_init(&a->node);
    list_init(&a->waiting);
    list_push(&s->open, &a->open);
    return a;
}

static void account_close_if_idle(struct shares *s, struct share_account *a)
{
    if (a->held == 0 && list_empty(&a->waiting)) {
        (void)map_del(&s->accounts, a->project, strlen(a->project) + 1);
        list_remove(&a->open);
        free(a);
    }
}

static void charge(struct shares *s, struct share_account *a, int64_t units)
{
    a->held += units;
    s->held += units;
    tsr_assert(a->held >= 0); /* only what was taken is given back */
}

/* Whether a project that has @own of the @held units may have @more. */
static bool fits(const struct shares *s, int64_t held, int64_t own, int64_t more)
{
    return held + more + (own + 2) / 3 <= s->units + (own == 0 ? s->spare : 0);
}

/* --- single units --------------------------------------------------------------------------- */

static void schedule(struct shares *s);

bool share_take(struct shares *s, const char *project)
{
    if (s == NULL) {
        return true;
    }
    pthread_mutex_lock(&s->lock);
    struct share_account *a = account_of(s, project);
    bool may = a != NULL && fits(s, s->held, a->held, 1);
    if (a != NULL) {
        charge(s, a, may);
        account_close_if_idle(s, a);
    }
    pthread_mutex_unlock(&s->lock);
    return may;
}

void share_give(struct shares *s, const char *project)
{
    if (s == NULL) {
        return;
    }
    pthread_mutex_lock(&s->lock);
    struct share_account *a = map_get(&s->accounts, project, strlen(project) + 1);
    tsr_assert(a != NULL); /* only what was taken is given back */
    charge(s, a, -1);
    account_close_if_idle(s, a);
    schedule(s);
    pthread_mutex_unlock(&s->lock);
}

bool shares_refill(struct shares *s, uint64_t units)
{
    pthread_mutex_lock(&s->lock);
    tsr_assert(list_empty(&s->queue) && list_empty(&s->holders));
    for (; units > 0 && s->held > 0; units--) {
        struct share_account *a = container_of(list_pop(&s->open), struct share_account, open);
        list_push(&s->open, &a->open);
        charge(s, a, -1);
        account_close_if_idle(s, a);
    }
    bool full = s->held == 0;
    pthread_mutex_unlock(&s->lock);
    return full;
}

/* --- the queue ------------------------------------------------------------------------------ */

static struct share_turn *turn_at(struct list *node)
{
    return container_of(node, struct share_turn, node);
}

static void go_to_end(struct shares *s, struct share_account *a)
{
    list_remove(&a->node);
    a->since_ms = s->now_ms;
    if (!list_empty(&a->waiting)) {
        list_push(&s->queue, &a->node);
    }
}

static void grant(struct shares *s, struct share_turn *t)
{
    list_remove(&t->node);
    list_push(&s->holders, &t->node);
    t->state = SHARE_HELD;
    t->granted_ms = s->now_ms;
    t->crawls = false;
    s->programs_free -= t->use == SHARE_PROGRAM;
    charge(s, t->account, t->units);
    go_to_end(s, t->account);
    tsr_assert(s->held <= s->units + s->spare && s->programs_free >= 0);
    if (t->sleeps && t->wake != NULL) {
        t->wake(t);
    }
}

/* Takes the turn out of its list. Its account stays. */
static void release(struct shares *s, struct share_turn *t)
{
    struct share_account *a = t->account;
    list_remove(&t->node);
    if (t->state != SHARE_WAITING) {
        s->programs_free += t->use == SHARE_PROGRAM;
        charge(s, a, -t->units);
    }
    if (t->state != SHARE_WAITING || list_empty(&a->waiting)) {
        go_to_end(s, a);
    }
    t->state = SHARE_NONE;
}

static void cancel_recalls(struct shares *s)
{
    list_each(node, &s->holders)
    {
        turn_at(node)->state = SHARE_HELD;
    }
}

/* The turn whose recall does the least harm: one that crawls, or else the youngest one of the
 * project that holds most. NULL: there is none. */
static struct share_turn *next_to_recall(struct shares *s, const struct share_turn *waiter)
{
    struct share_turn *best = NULL;
    list_each(node, &s->holders)
    {
        struct share_turn *t = turn_at(node);
        if (t->state != SHARE_HELD || t->use != SHARE_RECALLABLE ||
            (!t->crawls && waiter->account->held > 0)) {
            continue;
        }
        if (best == NULL ||
            (t->crawls != best->crawls ? t->crawls : t->account->held >= best->account->held)) {
            best = t;
        }
    }
    return best;
}

static bool is_safe(const struct shares *s, const struct share_turn *t,
                    const struct share_turn *waiter)
{
    unsigned doublings = t->crawls && waiter->recalls < t->recalls ? waiter->recalls : t->recalls;
    return s->now_ms - t->granted_ms < (uint64_t)SHARE_PATIENCE_MS << doublings;
}

/* Whether recalls can make room for @waiter. They are made once none of those turns is safe. */
static bool make_room(struct shares *s, const struct share_turn *waiter)
{
    int64_t held = s->held, own = waiter->account->held;
    bool safe = false;
    while (!fits(s, held, own, waiter->units)) {
        struct share_turn *t = next_to_recall(s, waiter);
        if (t == NULL) {
            cancel_recalls(s);
            return false;
        }
        t->state = SHARE_RECALLED;
        held -= t->units;
        own -= t->account == waiter->account ? t->units : 0;
        safe = safe || is_safe(s, t, waiter);
    }
    if (safe) {
        cancel_recalls(s);
    }
    return true;
}

/* The turn to grant now among the projects that are @idle, or among the others. NULL: none.
 * *@programs becomes false if a project has waited long for running programs to end. */
static struct share_turn *choose(struct shares *s, bool idle, bool *programs)
{
    list_each(node, &s->queue)
    {
        struct share_account *a = container_of(node, struct share_account, node);
        struct share_turn *t = turn_at(a->waiting.next);
        bool may_run = t->use != SHARE_PROGRAM || *programs;
        if ((a->held == 0) != idle || !may_run) {
            continue;
        }
        if (fits(s, s->held, a->held, t->units)) {
            return t;
        }
        if (s->now_ms - a->since_ms < SHARE_PATIENCE_MS) {
            continue;
        }
        s->reserved = make_room(s, t);
        if (s->reserved) {
            return NULL;
        }
        *programs = *programs && !idle;
    }
    return NULL;
}

/* Decides anew about all grants and recalls. */
static void schedule(struct shares *s)
{
    cancel_recalls(s);
    s->reserved = false;
    for (;;) {
        bool programs = s->programs_free > 0;
        struct share_turn *t = choose(s, true, &programs);
        t = t != NULL || s->reserved ? t : choose(s, false, &programs);
        if (t == NULL) {
            return;
        }
        grant(s, t);
    }
}

/* --- turns ---------------------------------------------------------------------------------- */

/* The clocks of the loops differ a little, and time must not run backwards. */
static void lock_at(struct shares *s, uint64_t now_ms)
{
    pthread_mutex_lock(&s->lock);
    s->now_ms = now_ms > s->now_ms ? now_ms : s->now_ms;
}

bool share_queue(struct shares *s, struct share_turn *turn, const char *project, unsigned units,
                 enum share_use use, uint64_t now_ms)
{
    lock_at(s, now_ms);
    struct share_account *a = tsr_need(account_of(s, project));
    bool keeps_place = turn->state == SHARE_HELD; /* it only needs more */
    turn->recalls += turn->state == SHARE_RECALLED && turn->recalls < DOUBLINGS_MAX;
    if (turn->state != SHARE_NONE) {
        tsr_assert(turn->account == a);
        release(s, turn);
    }
    turn->account = a;
    turn->state = SHARE_WAITING;
    turn->sleeps = false;
    turn->use = use;
    turn->units = units < s->units ? units : s->units;
    tsr_assert(turn->units > 0);
    bool first = list_empty(&a->waiting);
    list_insert_before(keeps_place ? a->waiting.next : &a->waiting, &turn->node);
    if (first) {
        go_to_end(s, a);
    }
    schedule(s);
    bool held = turn->state != SHARE_WAITING;
    turn->sleeps = !held;
    pthread_mutex_unlock(&s->lock);
    return held;
}

bool share_resize(struct shares *s, struct share_turn *turn, unsigned units, enum share_use use)
{
    pthread_mutex_lock(&s->lock);
    tsr_assert(turn->state >= SHARE_HELD && units > 0 && use != SHARE_PROGRAM);
    struct share_account *a = turn->account;
    int64_t want = units < s->units ? units : s->units, had = turn->units;
    /* It may be as large as a new turn in its place, but gets no spare units. */
    bool may = want <= had || (!s->reserved && s->held - had + want <= s->units &&
                               fits(s, s->held - had, a->held - had, want));
    if (may) {
        s->programs_free += turn->use == SHARE_PROGRAM;
        charge(s, a, want - had);
        turn->units = want;
        turn->use = use;
        schedule(s);
    }
    pthread_mutex_unlock(&s->lock);
    return may;
}

enum share_state share_poll(struct shares *s, struct share_turn *turn, bool crawls, uint64_t now_ms)
{
    lock_at(s, now_ms);
    if (turn->state >= SHARE_HELD) { /* these are few, and there is one whenever anybody waits */
        turn->crawls = crawls;
        schedule(s);
    }
    enum share_state state = turn->state;
    pthread_mutex_unlock(&s->lock);
    return state;
}

void share_leave(struct shares *s, struct share_turn *turn, uint64_t now_ms)
{
    lock_at(s, now_ms);
    if (turn->state != SHARE_NONE) {
        release(s, turn);
        account_close_if_idle(s, turn->account);
        turn->account = NULL;
        schedule(s);
    }
    pthread_mutex_unlock(&s->lock);
}

bool shares_wanted(struct shares *s)
{
    if (s == NULL) {
        return false;
    }
    pthread_mutex_lock(&s->lock);
    bool wanted = !list_empty(&s->queue);
    pthread_mutex_unlock(&s->lock);
    return wanted;
}
