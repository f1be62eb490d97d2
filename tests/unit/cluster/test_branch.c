/* Which of two branches gives way after a rollback or a takeover. */
#include "test.h"

#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/cluster/branch.h"

static bool matters(const char *text)
{
    return branch_command_matters(text, strlen(text));
}

static void only_known_routine_commands_do_not_matter(void **state)
{
    (void)state;
    check(!matters("{\"op\":\"host.state\"}"));
    check(!matters("{\"op\":\"host.update\",\"set\":{\"version\":\"1\"}}"));
    check(!matters("{\"op\":\"batch\",\"commands\":[{\"op\":\"dir.put\",\"kind\":\"event\"}]}"));
    check(!matters("{\"op\":\"batch\",\"routine\":true,\"commands\":[{\"op\":\"dir.delete\"}]}"));
    check(matters("{\"op\":\"host.update\",\"set\":{\"version\":\"1\",\"maintenance\":true}}"));
    check(matters("{\"op\":\"batch\",\"commands\":[{\"op\":\"host.state\"},{\"op\":\"new\"}]}"));
    check(matters("{\"op\":\"dir.put\",\"kind\":\"user\"}"));
    check(matters("{\"op\":\"dir.delete\",\"kind\":\"orphans\",\"id\":\"keep\"}"));
    check(matters("{\"op\":\"image.activate\",\"routine\":true}"));
    check(matters("{\"op\":\"image.delete\"}"));
    check(!matters("{\"op\":\"image.delete\",\"routine\":true}"));
    check(matters("{\"op\":\"dir.delete\",\"kind\":\"upload\"}"));
    check(!matters("{\"op\":\"dir.delete\",\"kind\":\"upload\",\"routine\":true}"));
    check(!matters("{\"op\":\"image.unstage\"}"));
    check(!matters("{\"op\":\"dir.delete\",\"kind\":\"notice\"}"));
    check(matters("{"));
}

enum { FORKED = 1, WORKS = 2, ALONE = 4, SHARED = 8, HOLDS = 16, KINDS = 32 };

/* It goes through the wire format, as in a meeting. */
static struct generation_statement statement(uint8_t host, unsigned kind)
{
    uint8_t key[32] = {0}, random[16] = {host};
    struct generation_statement said, s = {.cluster_id = "c", .name = "h", .contact.id = host};
    s.branch = (struct branch){
        .host = host, .works = kind & WORKS, .alone = kind & ALONE, .only_shared = kind & SHARED};
    (void)str_copy(s.branch.digest, sizeof(s.branch.digest), host == 1 ? "one" : "two");
    (void)str_copy(s.branch.holds, sizeof(s.branch.holds),
                   !(kind & HOLDS) ? ""
                   : host == 1     ? "two"
                                   : "one");
    if (kind & FORKED) {
        lineage_fork(&s.lineage, (struct generation){.host = host, .rollback = true}, random);
    }
    json_t *json = generation_statement_sign(&s, key);
    check_ok(generation_statement_parse(json, key, &said));
    check_int(said.contact.id, host);
    json_decref(json);
    return said;
}

static void a_host_follows_only_without_a_loss_and_never_both(void **state)
{
    (void)state;
    for (unsigned a = 0; a < KINDS; a++) {
        for (unsigned b = 0; b < KINDS; b++) {
            struct generation_statement one = statement(1, a), two = statement(2, b);
            bool up = branch_follows(&one, &two), down = branch_follows(&two, &one);
            bool one_held = ((a & SHARED) && (b & FORKED)) || (b & HOLDS);
            bool two_held = ((b & SHARED) && (a & FORKED)) || (a & HOLDS);
            check(!(up && down));
            check(!up || (one_held && (a & ALONE) && (b & WORKS)));
            check(!down || (two_held && (b & ALONE) && (a & WORKS)));
            if (((a | b) & FORKED) && (a & b & WORKS) && (a & b & ALONE)) {
                check_int(up || down, one_held || two_held);
            }
        }
    }
}

static void nobody_follows_across_a_restore_or_by_indexes(void **state)
{
    (void)state;
    const struct generation *fork = NULL;
    uint8_t random[16] = {9};
    struct generation_statement one = statement(1, ALONE | SHARED);
    struct generation_statement two = statement(2, FORKED | WORKS);
    check(branch_follows(&one, &two));
    check_int(lineage_compare(&one.lineage, &(struct log_position){0}, &two.lineage, &fork),
              GENERATION_AHEAD);
    lineage_fork(&two.lineage, (struct generation){.host = 2, .restored = true}, random);
    check(!branch_follows(&one, &two));
}

/* Host 2 has taken over at index 100 in term 5, and host 1 has last changed at 90 in term 4.
 * Neither store has a digest there. */
struct meeting {
    struct generation_statement own, other;
    struct generation fork;
    struct branch_facts facts;
};

static struct meeting after_takeover(void)
{
    return (struct meeting){
        .own.branch = {.host = 1, .changed = 90},
        .other.branch = {.host = 2},
        .fork = {.host = 2, .index = 100, .term = 5},
        .facts = {.partner = 2, .index = 90, .term = 4, .alone_after = 100, .compared = true}};
}

static enum branch_fate fate(const struct meeting *m)
{
    return branch_after_fork(&m->own, &m->other, &m->fork, &m->facts);
}

static void compare(struct meeting *m, const char *digest, const char *holds)
{
    (void)str_copy(m->own.branch.digest, sizeof(m->own.branch.digest), digest);
    (void)str_copy(m->other.branch.holds, sizeof(m->other.branch.holds), holds);
}

static void a_host_rejoins_if_its_last_change_is_before_the_takeover(void **state)
{
    (void)state;
    for (uint64_t index = 99; index <= 101; index++) {
        for (uint64_t term = 4; term <= 6; term++) {
            for (uint64_t note = 98; note <= 102; note++) {
                struct meeting m = after_takeover();
                m.facts.index = m.own.branch.changed = index;
                m.facts.term = term;
                m.facts.alone_after = note;
                bool held = index <= 100 && term <= 5 && index <= note;
                check_int(fate(&m), held ? BRANCH_REJOINS : BRANCH_SUPERSEDED);
                m.facts.compared = false;
                check_int(fate(&m), held ? BRANCH_UNCOMPARED : BRANCH_SUPERSEDED);
            }
        }
    }
}

static void digests_count_for_more_than_indexes(void **state)
{
    (void)state;
    struct meeting m = after_takeover();
    compare(&m, "one", "two");
    check_int(fate(&m), BRANCH_SUPERSEDED);
    m.own.branch.changed = 101; /* the search has ended among routine entries after the fork */
    check_int(fate(&m), BRANCH_REJOINS);

    m = after_takeover();
    m.facts.within = true;
    m.facts.alone_after = 0;
    m.facts.index = 101; /* both hosts voted, so that entry was not committed */
    check_int(fate(&m), BRANCH_REJOINS);
    compare(&m, "one", "two");
    check_int(fate(&m), BRANCH_SUPERSEDED);

    m = after_takeover();
    m.facts.alone_after = 80;
    m.facts.compared = false;
    compare(&m, "one", "one");
    check_int(fate(&m), BRANCH_REJOINS);
    compare(&m, "", "");
    check_int(fate(&m), BRANCH_SUPERSEDED);
}

static void only_the_partner_takes_over(void **state)
{
    (void)state;
    struct meeting restored = after_takeover(), rolled_back = restored, larger = restored;
    struct meeting third_host = restored, damaged = restored;
    restored.fork.restored = true;
    check_int(fate(&restored), BRANCH_APART);
    rolled_back.fork.rollback = true;
    check_int(fate(&rolled_back), BRANCH_APART);
    larger.facts.partner = 0;
    check_int(fate(&larger), BRANCH_APART);
    third_host.fork.host = 3;
    check_int(fate(&third_host), BRANCH_APART);
    damaged.other.branch = (struct branch){0};
    check_int(fate(&damaged), BRANCH_SUPERSEDED);
}

static enum branch_fate fate_of_voters(const struct meeting *m)
{
    return branch_after_recovery(&m->own, &m->other, &m->fork, &m->facts);
}

static void several_voters_rejoin_only_a_recovery_with_their_last_change(void **state)
{
    (void)state;
    struct meeting idle = after_takeover();
    idle.facts.partner = idle.facts.alone_after = 0;
    idle.other.branch.works = true;
    for (uint64_t index = 99; index <= 101; index++) {
        for (uint64_t term = 4; term <= 6; term++) {
            struct meeting m = idle;
            m.facts.index = m.own.branch.changed = index;
            m.facts.term = term;
            check_int(fate_of_voters(&m),
                      index <= 100 && term <= 5 ? BRANCH_REJOINS : BRANCH_APART);
            m.facts.pending = true;
            check_int(fate_of_voters(&m),
                      index <= 100 && term == 5 ? BRANCH_REJOINS : BRANCH_APART);
        }
    }
    struct meeting refused[] = {idle, idle, idle, idle};
    refused[0].fork.restored = true;
    refused[1].fork.rollback = true;
    refused[2].other.branch.works = false;
    compare(&refused[3], "one", "two");
    for (size_t i = 0; i < array_len(refused); i++) {
        check_int(fate_of_voters(&refused[i]), BRANCH_APART);
    }
    idle.facts.compared = false;
    check_int(fate_of_voters(&idle), BRANCH_UNCOMPARED);
}

static void the_host_that_took_over_never_follows(void **state)
{
    (void)state;
    uint8_t random[16] = {9};
    const struct generation *fork = NULL;
    struct generation_statement old = statement(1, WORKS | ALONE | HOLDS);
    struct generation_statement new = statement(2, WORKS | ALONE | HOLDS);
    lineage_fork(&new.lineage, (struct generation){.host = 2, .index = 100}, random);
    check(!branch_follows(&new, &old));
    check_int(lineage_compare(&new.lineage, &(struct log_position){0}, &old.lineage, &fork),
              GENERATION_EARLIER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_known_routine_commands_do_not_matter),
        cmocka_unit_test(a_host_follows_only_without_a_loss_and_never_both),
        cmocka_unit_test(nobody_follows_across_a_restore_or_by_indexes),
        cmocka_unit_test(a_host_rejoins_if_its_last_change_is_before_the_takeover),
        cmocka_unit_test(digests_count_for_more_than_indexes),
        cmocka_unit_test(only_the_partner_takes_over),
        cmocka_unit_test(several_voters_rejoin_only_a_recovery_with_their_last_change),
        cmocka_unit_test(the_host_that_took_over_never_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
