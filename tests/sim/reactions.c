/* Counts the moves that leaders choose by themselves, by the rules of cluster/move_choice.c. The
 * linker sends each call of that choice through this file (CMakeLists.txt). */
#include "reactions.h"

#include <stdio.h>

static struct reactions counted;

struct move_choice __real_move_choice_next(const struct move_view *view,
                                           struct move_memory *memory);
struct move_choice __wrap_move_choice_next(const struct move_view *view,
                                           struct move_memory *memory);

struct move_choice __wrap_move_choice_next(const struct move_view *view, struct move_memory *memory)
{
    struct move_choice choice = __real_move_choice_next(view, memory);
    if (choice.step == CHOICE_ADDRESS || choice.step == CHOICE_LEADERSHIP) {
        counted.times[choice.rule]++;
        counted.last[choice.rule] = choice;
    }
    return choice;
}

const struct reactions *reactions_of_run(void)
{
    return &counted;
}

void reactions_add(struct reactions *sum, const struct reactions *run)
{
    for (size_t i = 0; i < MOVE_RULES; i++) {
        sum->times[i] += run->times[i];
        sum->runs[i] += run->times[i] > 0;
        sum->last[i] = run->times[i] > 0 ? run->last[i] : sum->last[i];
    }
}

bool reactions_show(const struct reactions *sum)
{
    bool all = true;
    for (size_t i = 0; i < MOVE_RULES; i++) {
        const struct move_choice *c = &sum->last[i];
        printf("  move rule %-4zu %6llu in %llu seeds", i, (unsigned long long)sum->times[i],
               (unsigned long long)sum->runs[i]);
        if (c->step == CHOICE_LEADERSHIP) {
            printf(": leadership, %s", c->why);
        } else if (c->step == CHOICE_ADDRESS) {
            printf(": address, %s", move_cause_reason(c->cause, true));
        }
        putchar('\n');
        /* Simulated hosts have no Keystone. */
        all = all && (sum->times[i] > 0 || i == RULE_HOLDER_NO_KEYSTONE);
    }
    return all;
}
