/* Generations: how two lineages relate, who may rejoin, and which record a returning host gets. */
#include "test.h"

#include "tessera/model/lineage.h"
#include "tessera/base/str.h"
#include "tessera/cluster/generation.h"
#include "tessera/cluster/returning.h"

static uint64_t next_random(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return *seed >> 33;
}

/* Forks on host 1, in term 5 at @index. */
static struct lineage forked(struct lineage from, bool restored, uint64_t index)
{
    static uint64_t made;
    uint8_t random[16] = {0};
    made++;
    memcpy(random, &made, sizeof(made));
    struct generation next = {.index = index, .term = 5, .host = 1, .restored = restored};
    lineage_fork(&from, next, random);
    return from;
}

static enum generation_relation relate(const struct lineage *own, struct log_position at,
                                       const struct lineage *other)
{
    const struct generation *fork = NULL;
    enum generation_relation relation = lineage_compare(own, &at, other, &fork);
    check((fork == NULL) == (relation == GENERATION_SAME || relation == GENERATION_SEPARATE));
    return relation;
}

/* Two sides take over from each other in turn, and are recovered now and then. */
/* The operator keeps this side, with or without a new generation. Returns the number of that. */
static uint64_t override(struct generation_statement *side, uint64_t number, bool takes_over)
{
    struct lineage next = forked(side->lineage, false, 1);
    next.list[0].overrides = number;
    next.list[0].overridden_host = 2;
    if (takes_over) {
        side->lineage = next;
    } else {
        side->choice = next.list[0];
    }
    return generation_number(&next.list[0]);
}

static void only_the_last_override_counts(void **state)
{
    (void)state;
    static const uint8_t key[32] = {1};
    for (uint64_t round = 1; round <= 50; round++) {
        struct generation_statement sides[2] = {{.name = "old"}, {.name = "new"}};
        sides[1].lineage = forked(sides[1].lineage, false, 1);
        uint64_t seed = round, superseding = generation_number(&sides[1].lineage.list[0]);
        for (size_t turn = 0; turn < 24; turn++) {
            struct generation_statement *kept = &sides[turn % 2], *left = &sides[1 - turn % 2];
            superseding = override(kept, superseding, next_random(&seed) % 2 == 0);
            for (uint64_t more = next_random(&seed) % 3; more > 0; more--) {
                struct lineage *side = &sides[next_random(&seed) % 2].lineage;
                *side = forked(*side, false, 1);
            }
            json_auto_t *sent = generation_statement_sign(kept, key);
            check_ok(generation_statement_parse(sent, key, kept));
            const struct generation *by = generation_overridden_by(left, kept);
            check(by != NULL && generation_number(by) == superseding);
            check_int(by->overridden_host, 2);
            check(generation_overridden_by(kept, left) == NULL);

            struct generation_statement drill = *kept, restored = *left;
            drill.lineage = forked(drill.lineage, true, 1);
            restored.lineage = forked(restored.lineage, true, 1);
            check(generation_overridden_by(left, &drill) == NULL);
            check(generation_overridden_by(&drill, left) == NULL);
            check(generation_overridden_by(kept, &restored) == NULL);
            check(generation_overridden_by(&restored, kept) == NULL);
        }
    }
}

static void a_host_rejoins_only_if_nothing_of_it_can_be_lost(void **state)
{
    (void)state;
    static const struct {
        struct log_position at; /* committed, last index, last term, partner */
        bool rejoins;
    } cases[] = {
        {{100, 100, 5, 0}, true},  /* the same log */
        {{90, 95, 5, 0}, true},    /* a shorter one */
        {{90, 120, 4, 0}, true},   /* entries of a leader that was replaced */
        {{0, 0, 0, 0}, true},      /* a damaged host */
        {{101, 0, 0, 0}, false},   /* whose store is ahead */
        {{101, 101, 5, 0}, false}, /* one more change */
        {{100, 101, 5, 0}, false}, /* which it may not know to be committed */
        {{90, 95, 6, 0}, false},   /* fewer entries, but of a later leader */
        {{100, 101, 5, 1}, true},  /* it could not commit that without the recovered host */
        {{100, 101, 5, 3}, false}, /* but with another one */
        {{101, 101, 5, 1}, false}, /* the recovered host's disk has gone back in time */
    };
    struct lineage first = {0}, once = forked(first, false, 100), twice = forked(once, false, 900);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        enum generation_relation wanted = cases[i].rejoins ? GENERATION_REJOIN : GENERATION_AHEAD;
        check_int(relate(&first, cases[i].at, &once), wanted);
        check_int(relate(&first, cases[i].at, &twice), wanted); /* the first fork decides */
    }
}

enum { TREE = 12 };
struct tree {
    struct lineage lineages[TREE];
    size_t parents[TREE];
};

/* The relation of @other to @own if it descends from it, found by walking the tree. */
static enum generation_relation descent(const struct tree *t, size_t own, size_t other)
{
    bool restored = false;
    for (; other > own; other = t->parents[other]) {
        restored = restored || t->lineages[other].list[0].restored;
    }
    return other != own ? GENERATION_SEPARATE : restored ? GENERATION_RESTORED : GENERATION_REJOIN;
}

static void relations_follow_the_tree_of_forks(void **state)
{
    (void)state;
    static struct tree t;
    for (uint64_t round = 1; round <= 200; round++) {
        uint64_t seed = round;
        for (size_t i = 1; i < TREE; i++) {
            t.parents[i] = next_random(&seed) % i;
            struct lineage next = forked(t.lineages[t.parents[i]], next_random(&seed) % 3 == 0, i);
            json_t *stored = lineage_json(&next);
            check_ok(lineage_parse(stored, &t.lineages[i]));
            json_decref(stored);
        }
        for (size_t a = 0; a < TREE; a++) {
            struct log_position at = {0};
            check_int(relate(&t.lineages[a], at, &t.lineages[a]), GENERATION_SAME);
            for (size_t b = a + 1; b < TREE; b++) {
                enum generation_relation down = descent(&t, a, b);
                check_int(relate(&t.lineages[a], at, &t.lineages[b]), down);
                check_int(relate(&t.lineages[b], at, &t.lineages[a]),
                          down == GENERATION_SEPARATE ? down : GENERATION_EARLIER);
            }
        }
    }
}

static void a_forgotten_ancestor_does_not_rejoin(void **state)
{
    (void)state;
    struct lineage first = {0}, l = first;
    for (unsigned i = 1; i <= 2 * LINEAGE_MAX; i++) {
        l = forked(l, false, i);
        check_int(relate(&first, (struct log_position){0}, &l),
                  i <= LINEAGE_MAX ? GENERATION_REJOIN : GENERATION_SEPARATE);
    }
}

static void a_lineage_with_any_wrong_field_is_refused(void **state)
{
    (void)state;
    static const char *const fields[] = {"id", "parent", "index", "term", "host", "at", "cause"};
    struct lineage good = forked(forked((struct lineage){0}, true, 1), false, 2), out = {0};
    for (size_t i = 0; i < 2 * sizeof(fields) / sizeof(fields[0]); i++) {
        json_t *json = lineage_json(&good);
        json_object_set_new(json_array_get(json_arr(json, "generations"), 0), fields[i / 2],
                            i % 2 == 0 ? json_integer(-1) : json_string(""));
        check_code(lineage_parse(json, &out), TSR_EINVAL);
        check_int(out.count, 0);
        json_decref(json);
    }
}

static void only_the_cluster_key_makes_a_statement_authentic(void **state)
{
    (void)state;
    static const uint8_t key[32] = {1}, other_key[32] = {2};
    struct generation_statement own = {.cluster_id = "c", .name = "a\033b"}, read;
    char text[1024];
    own.lineage = forked(own.lineage, false, 100);
    json_t *json = generation_statement_sign(&own, key);
    check_ok(generation_statement_parse(json, key, &read));
    check(read.authentic && strcmp(read.name, "a?b") == 0);
    check_ok(generation_statement_parse(json, other_key, &read));
    check(!read.authentic);
    check(str_copy(text, sizeof(text), json_str(json, "statement")));
    strstr(text, "\"index\":100")[8] = '9';
    json_set_str(json, "statement", text);
    check_ok(generation_statement_parse(json, key, &read));
    check(!read.authentic && read.lineage.list[0].index == 900);
    check_code(generation_statement_parse(NULL, key, &read), TSR_EINVAL);
    json_decref(json);
}

static void a_returning_host_gets_its_own_record_and_no_other(void **state)
{
    (void)state;
    static const char text[] =
        "[{\"id\":1,\"name\":\"a\",\"former\":[\"old-a\"],\"raft_id\":65538,\"left_behind\":65537},"
        "{\"id\":2,\"name\":\"b\",\"former\":[\"old-b\"],\"raft_id\":131073,\"left_behind\":131073}"
        ","
        "{\"id\":3,\"name\":\"c\",\"former\":[\"old-c\"],\"state\":\"left\"}]";
    static const struct {
        const char *name;
        uint64_t images_of;
        int64_t gets;
    } cases[] = {{"a", 2, 1},     {"old-a", 1, 1}, {"old-a", 0, 0}, {"new", 1, 0},  {"new", 2, 2},
                 {"old-b", 0, 2}, {"new", 0, 0},   {"c", 0, 3},     {"old-c", 3, 0}};
    json_auto_t *list = json_parse(text, strlen(text));
    hosts_auto_t *hosts = hosts_decode(list);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct host *record = host_returning(hosts, cases[i].name, cases[i].images_of);
        check_int(record != NULL ? record->id : 0, cases[i].gets);
    }
}

static json_t *continued_after(struct lineage *l, struct generation next)
{
    const uint8_t random[16] = {(uint8_t)l->count};
    lineage_fork(l, next, random);
    json_auto_t *stored = lineage_json(l);
    return lineage_continued(stored);
}

static void only_lossless_takeovers_continue_a_history(void **state)
{
    struct lineage l = {0};
    (void)state;
    json_auto_t *one = continued_after(&l, (struct generation){.index = 5, .takeover = true});
    check_int(json_int(one, "", 0), 5);
    json_auto_t *two = continued_after(&l, (struct generation){.index = 9, .takeover = true});
    check_int(json_int(two, "", 0), 5);
    check_int(json_int(two, l.list[1].id, 0), 9);
    json_auto_t *recovered = continued_after(&l, (struct generation){.index = 12});
    check_int(json_object_size(recovered), 0);
    json_auto_t *restored = continued_after(&l, (struct generation){.index = 3, .restored = true});
    check_int(json_object_size(restored), 0);
    json_auto_t *again = continued_after(&l, (struct generation){.index = 7, .takeover = true});
    check_int(json_object_size(again), 1);
}

TEST_MAIN(cmocka_unit_test(only_the_last_override_counts),
          cmocka_unit_test(only_lossless_takeovers_continue_a_history),
          cmocka_unit_test(a_host_rejoins_only_if_nothing_of_it_can_be_lost),
          cmocka_unit_test(relations_follow_the_tree_of_forks),
          cmocka_unit_test(a_forgotten_ancestor_does_not_rejoin),
          cmocka_unit_test(a_lineage_with_any_wrong_field_is_refused),
          cmocka_unit_test(only_the_cluster_key_makes_a_statement_authentic),
          cmocka_unit_test(a_returning_host_gets_its_own_record_and_no_other))
