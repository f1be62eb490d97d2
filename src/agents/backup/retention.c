#include "agents/backup/retention.h"

#include <stdlib.h>
#include <time.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"

enum { DAY_SECONDS = 86400, MONDAY_TO_EPOCH_DAYS = 3 };

struct candidate {
    struct retention_backup *backup;
    bool undated;   /* it is in no day, week, month or year */
    int64_t period; /* under the present rule */
    enum { OPEN, KEPT, SUPERSEDED } verdict;
    enum retention_rule kept_by;
};

/* Which backups compete for the places. */
struct contest {
    bool only_complete, only_sure_dates;
};

bool retention_is_set(const struct retention *retention)
{
    for (enum retention_rule rule = 0; rule < KEEP_RULES; rule++) {
        if (retention->keep[rule] > 0) {
            return true;
        }
    }
    return false;
}

static int64_t period_of(enum retention_rule rule, time_t made_at, size_t position)
{
    struct tm date = {0};
    (void)gmtime_r(&made_at, &date);
    switch (rule) {
    case KEEP_DAILY:
        return made_at / DAY_SECONDS;
    case KEEP_WEEKLY:
        return (made_at / DAY_SECONDS + MONDAY_TO_EPOCH_DAYS) / 7;
    case KEEP_MONTHLY:
        return (int64_t)date.tm_year * 12 + date.tm_mon;
    case KEEP_YEARLY:
        return date.tm_year;
    default:
        return (int64_t)position; /* each backup is a period of its own */
    }
}

static const struct candidate *find_kept(const struct candidate *all, size_t count, int64_t period)
{
    for (size_t i = 0; i < count; i++) {
        if (all[i].verdict == KEPT && !all[i].undated && all[i].period == period) {
            return &all[i];
        }
    }
    return NULL;
}

static void apply_rule(enum retention_rule rule, size_t periods, struct candidate *all,
                       size_t count)
{
    for (size_t i = 0; i < count; i++) {
        all[i].period = period_of(rule, all[i].backup->made_at, i);
    }
    for (struct candidate *c = all; c < all + count; c++) {
        if (c->verdict != OPEN || (c->undated && rule != KEEP_LAST)) {
            continue;
        }
        const struct candidate *other = find_kept(all, count, c->period);
        if (other != NULL) {
            c->verdict = other->kept_by == rule ? SUPERSEDED : OPEN;
            continue;
        }
        if (periods == 0) {
            return;
        }
        periods--;
        c->verdict = KEPT;
        c->kept_by = rule;
        c->backup->kept = true;
    }
}

static void apply_rules(const struct retention *retention, struct retention_backup *backups,
                        size_t count, struct contest contest)
{
    struct candidate *all = tsr_need(calloc(count + 1, sizeof(*all)));
    size_t chosen = 0;
    for (size_t i = 0; i < count; i++) {
        if (backups[i].complete || !contest.only_complete) {
            all[chosen++] = (struct candidate){
                .backup = &backups[i], .undated = contest.only_sure_dates && backups[i].doubted};
        }
    }
    for (enum retention_rule rule = 0; rule < KEEP_RULES; rule++) {
        apply_rule(rule, retention->keep[rule], all, chosen);
    }
    free(all);
}

static bool has_periods(const struct retention *retention)
{
    struct retention periods = *retention;
    periods.keep[KEEP_LAST] = 0;
    return retention_is_set(&periods);
}

/* Doubt can last for months, so --keep goes on among the backups that are made meanwhile. */
static void keep_during_doubt(const struct retention *retention, struct retention_backup *backups,
                              size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!backups[i].doubted || retention->keep[KEEP_LAST] == 0) {
            backups[i].kept = true;
        }
    }
}

void retention_apply(const struct retention *retention, struct retention_backup *backups,
                     size_t count)
{
    static const struct contest contests[] = {
        {.only_complete = true, .only_sure_dates = true},
        {.only_complete = true},
        {.only_sure_dates = true},
        {0},
    };
    size_t newer_complete = 0;
    for (size_t i = 0; i < count; i++) {
        backups[i].kept =
            !retention_is_set(retention) || newer_complete < retention->keep[KEEP_LAST];
        newer_complete += backups[i].complete;
    }
    for (size_t i = 0; i < array_len(contests); i++) {
        apply_rules(retention, backups, count, contests[i]);
    }
    if (count > 0 && backups[0].doubted && has_periods(retention)) {
        keep_during_doubt(retention, backups, count);
    }
    tsr_assert(count == 0 || backups[0].kept);
}
