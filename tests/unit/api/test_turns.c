/* The slices of long answers: projects alternate, however many answers each of them awaits. */
#include "test.h"

#include "../chunk/virtual.h"

#include "api/face.h"

enum { CROWD = 20, SLICES = 5 };

struct answer {
    struct api_turn turn;
    const char *project;
    unsigned slices;
};

static struct api_turns turns;
static unsigned total, neighbour_ended_at;

static void run_slice(struct api_turn *turn)
{
    struct answer *a = container_of(turn, struct answer, turn);
    total++;
    if (++a->slices < SLICES) {
        api_turns_add(&turns, turn, a->project);
    } else if (strcmp(a->project, "neighbour") == 0) {
        neighbour_ended_at = total;
    }
}

static void a_crowd_gets_every_second_slice(void **state)
{
    (void)state;
    static struct virtual v;
    struct answer answers[CROWD + 1];
    virtual_init(&v, 1);
    api_turns_init(&turns, &v.loop);
    for (unsigned n = 0; n <= CROWD; n++) {
        answers[n] =
            (struct answer){.turn.run = run_slice, .project = n < CROWD ? "crowd" : "neighbour"};
        api_turns_add(&turns, &answers[n].turn, answers[n].project);
    }
    virtual_sleep(&v, 1000);
    check_int(total, (CROWD + 1) * SLICES);
    check_int(neighbour_ended_at, 2 * SLICES);
    virtual_forget(&v);
}

TEST_MAIN(cmocka_unit_test(a_crowd_gets_every_second_slice))
