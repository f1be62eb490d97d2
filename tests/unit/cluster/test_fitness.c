/* The table of duties, flaw by flaw. */
#include "tessera/base/assert.h"
#include "tessera/cluster.h"
#include "test.h"

/* A rank for each duty, in the order of enum duty. A dot is 0, and a dash excludes. */
static const struct {
    unsigned flaw;
    const char *ranks;
} rows[] = {
    {FLAW_DOWN, "-......-..-..---"},
    {FLAW_UNHEARD, "---............."},
    {FLAW_WITNESS, "--.....-..-..---"},
    {FLAW_REMOVED, ".-.............."},
    {FLAW_STOPPING, ".-.-----........"},
    {FLAW_MAINTENANCE, "1..-..--....1..."},
    {FLAW_DRAINED, "1......-....1..."},
    {FLAW_NO_QUORUM, "...-.-.........."},
    {FLAW_BEHIND, "...---.........."},
    {FLAW_NO_COMMIT, "4---.-...--2...3"},
    {FLAW_HALTED, "4..............."},
    {FLAW_DAMAGED, ".3.--..........."},
    {FLAW_SLOW_LOG, ".1.............."},
    {FLAW_SYSTEM_DISK_HANGS, "3--1.2.---12--.1"},
    {FLAW_IMAGE_DISK_HANGS, "3..1.2.--......1"},
    {FLAW_DISK_IN_DOUBT, "................"},
    {FLAW_NO_IMAGE_DISK, ".......-....--.."},
    {FLAW_NO_REPLICAS, "........-.....-."},
    {FLAW_UNREACHABLE, "5..-.-.-.......5"},
    {FLAW_API_MISSED, ".......-........"},
    {FLAW_NO_ADDRESS, "5..............."},
    {FLAW_ISOLATED, "2....1.-..-1...."},
    {FLAW_CUT_OFF, ".-.............."},
    {FLAW_SLOW_PEER, "............1..."},
    {FLAW_DEAF, "----.-.-.--2...3"},
    {FLAW_MAYBE_DEAF, "41.............."},
    {FLAW_UNCONFIRMED, "2..............2"},
    {FLAW_CLOSED, ".2............1."},
    {FLAW_SKIPPED, "...........1.-1."},
    {FLAW_KEYSTONE_FAILS, ".......-.......4"},
    {FLAW_NO_KEYSTONE, "4..213..--......"},
    {FLAW_TOO_OLD, "-4.....----.--.5"},
};

static unsigned rank_in(size_t row, enum duty duty)
{
    char cell = rows[row].ranks[duty];
    return cell == '-' ? FITNESS_EXCLUDED : cell == '.' ? 0 : (unsigned)(cell - '0');
}

static void the_worst_flaw_gives_the_rank(void **state)
{
    (void)state;
    for (enum duty duty = 0; duty < DUTY_COUNT; duty++) {
        check_int(fitness_rank(duty, 0), 0);
        for (size_t a = 0; a < array_len(rows); a++) {
            for (size_t b = 0; b < array_len(rows); b++) {
                size_t worse = rank_in(a, duty) > rank_in(b, duty) ? a : b;
                check_int(fitness_rank(duty, rows[a].flaw | rows[b].flaw), rank_in(worse, duty));
            }
        }
    }
}

static void demotions_never_leave_a_duty_to_nobody(void **state)
{
    (void)state;
    const size_t n = array_len(rows);
    for (enum duty duty = 0; duty < DUTY_COUNT; duty++) {
        for (size_t all = 0; all < n * n * n; all++) {
            const size_t row[] = {all % n, all / n % n, all / n / n};
            struct placement_host hosts[3];
            bool allowed = false, suits = false;
            for (size_t i = 0; i < 3; i++) {
                hosts[i] = (struct placement_host){
                    .up = true, .image_role = true, .flaws = rows[row[i]].flaw};
            }
            for (size_t i = 0; i < 3; i++) {
                bool serves = (hosts[i].flaws & (FLAW_DOWN | FLAW_WITNESS)) == 0;
                allowed = allowed || (serves && rank_in(row[i], duty) < FITNESS_EXCLUDED);
                suits = suits || (serves && fitness_suits(duty, &hosts[i], hosts, 3));
            }
            check_int(suits, allowed);
        }
    }
}

TEST_MAIN(cmocka_unit_test(the_worst_flaw_gives_the_rank),
          cmocka_unit_test(demotions_never_leave_a_duty_to_nobody))
