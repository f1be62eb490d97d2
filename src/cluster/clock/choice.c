#include "cluster/clock/choice.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/sys/expiry.h"

/* Some neighbors among the sorted clocks. */
struct clocks {
    const int64_t *us;
    size_t count;
};

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static bool agree(int64_t a_us, int64_t b_us)
{
    return llabs(a_us - b_us) <= EXPIRY_MARGIN_US;
}

static struct clocks not_before(struct clocks all, int64_t earliest_us)
{
    while (all.count > 0 && all.us[0] < earliest_us) {
        all.us++;
        all.count--;
    }
    return all;
}

/* The earliest clock, and those that agree with it. */
static struct clocks first_group(struct clocks all)
{
    struct clocks group = {all.us, 0};
    while (group.count < all.count && agree(all.us[group.count], all.us[0])) {
        group.count++;
    }
    return group;
}

static struct clocks largest_group(struct clocks all)
{
    struct clocks largest = {all.us, 0};
    for (size_t i = 0; i < all.count; i++) {
        struct clocks group = first_group((struct clocks){all.us + i, all.count - i});
        largest = group.count > largest.count ? group : largest;
    }
    return largest;
}

/* If there are two in the middle, it is the one nearer to the time that was used before. */
static int64_t median(struct clocks group, int64_t used_us)
{
    int64_t low = group.us[(group.count - 1) / 2], high = group.us[group.count / 2];
    return llabs(low - used_us) <= llabs(high - used_us) ? low : high;
}

/* No clock has a majority. An outage only moves the time forward, so the earliest clock that is not
 * before the agreed time continues it best. */
static int64_t best_continuation(const struct clock_question *q, struct clocks possible)
{
    struct clocks group = first_group(not_before(possible, q->agreed_us - EXPIRY_MARGIN_US));
    bool keeps = q->used_is_founded && q->used_us >= q->built_us;
    if (group.count == 0) {
        return keeps ? q->used_us : q->agreed_us;
    }
    int64_t time_us = median(group, q->used_us);
    bool leaps = expiry_is_future(time_us, q->used_us) && expiry_is_future(time_us, q->agreed_us);
    return keeps && leaps ? q->used_us : time_us;
}

struct clock_choice choice_of_time(const struct clock_question *q)
{
    tsr_assert(q->clock_count > 0);
    qsort(q->clocks_us, q->clock_count, sizeof(*q->clocks_us), ascending);
    struct clocks all = {q->clocks_us, q->clock_count}, possible = not_before(all, q->built_us);
    struct clock_choice choice = {.unanimous = first_group(all).count == all.count};
    if (possible.count == 0) {
        /* A cluster that has never seen a possible time has nothing better than these clocks. */
        choice.time_us = best_continuation(q, all);
        return choice;
    }
    struct clocks group = largest_group(possible);
    choice.time_us = median(group, q->used_us);
    if (2 * group.count <= q->host_count) {
        /* An only voter may be alone for weeks. It follows its clock, but that proves no leap. */
        choice.time_us = q->only_voter ? choice.time_us : best_continuation(q, possible);
        choice.agreed = group.count == all.count && agree(group.us[0], q->agreed_us) &&
                        agree(choice.time_us, q->agreed_us);
        return choice;
    }
    struct clocks rest = not_before(possible, q->agreed_us - EXPIRY_MARGIN_US);
    bool another_continues = rest.count > 0 && agree(rest.us[0], q->agreed_us);
    choice.agreed =
        group.count == all.count || agree(choice.time_us, q->agreed_us) || !another_continues;
    return choice;
}
