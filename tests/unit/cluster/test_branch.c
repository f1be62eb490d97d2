/* Which of two branches gives way after a rollback. */
#include "test.h"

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_known_routine_commands_do_not_matter),
        cmocka_unit_test(a_host_follows_only_without_a_loss_and_never_both),
        cmocka_unit_test(nobody_follows_across_a_restore_or_by_indexes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
