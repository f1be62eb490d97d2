/* Which voluntary move the leader chooses, and when. */
#include "cluster/move_choice.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "test.h"

enum { HOSTS = 3, ROUND_MS = 250, START_MS = 100000 };

static struct move_host hosts[HOSTS]; /* host 1 is the first, and leads */
static struct move_view view;
static struct move_memory memory;
static bool commits;

static void begin(size_t count, uint64_t holder)
{
    for (size_t i = 0; i < HOSTS; i++) {
        hosts[i] = (struct move_host){.id = i + 1, .voter = true, .log_index = 10};
    }
    view = (struct move_view){.hosts = hosts,
                              .count = count,
                              .leader = 1,
                              .holder = holder,
                              .commit_index = 10,
                              .now_ms = START_MS};
    memory = (struct move_memory){0};
    commits = true;
}

/* One round, @ms after the last. All hosts have just reported. */
static struct move_choice round_after(uint64_t ms)
{
    view.now_ms += ms;
    for (size_t i = 0; i < HOSTS; i++) {
        hosts[i].report_ms = view.now_ms;
    }
    struct move_choice choice = move_choice_next(&view, &memory);
    if (choice.step == CHOICE_TRIAL_COMMIT && commits) {
        view.proven_ms = view.now_ms;
        choice = move_choice_next(&view, &memory);
    }
    return choice;
}

/* After how many milliseconds something moves; -1: not within two minutes. */
static int moves_after(void)
{
    for (int ms = 0; ms < 120000; ms += ROUND_MS) {
        if (round_after(ROUND_MS).step >= CHOICE_ADDRESS) {
            return ms;
        }
    }
    return -1;
}

/* --- all combinations ----------------------------------------------------------------------- */

static const unsigned kinds[] = {0,
                                 FLAW_DOWN | FLAW_UNHEARD,
                                 FLAW_DOWN | FLAW_STOPPING,
                                 FLAW_WITNESS,
                                 FLAW_WITNESS | FLAW_SYSTEM_DISK_HANGS,
                                 FLAW_DOWN | FLAW_REMOVED,
                                 FLAW_MAINTENANCE,
                                 FLAW_MAINTENANCE | FLAW_IMAGE_DISK_HANGS,
                                 FLAW_NO_COMMIT,
                                 FLAW_NO_COMMIT | FLAW_HALTED,
                                 FLAW_SLOW_LOG,
                                 FLAW_SYSTEM_DISK_HANGS,
                                 FLAWS_DISK_HANGS | FLAW_SLOW_LOG,
                                 FLAW_IMAGE_DISK_HANGS,
                                 FLAW_DISK_IN_DOUBT,
                                 FLAW_UNREACHABLE,
                                 FLAW_NO_ADDRESS,
                                 FLAW_ISOLATED,
                                 FLAW_DEAF | FLAW_MAYBE_DEAF,
                                 FLAW_CUT_OFF,
                                 FLAW_DAMAGED};

static void each_cluster(void (*examine)(void))
{
    size_t combinations = 1;
    for (size_t count = 1; count <= HOSTS; count++) {
        combinations *= array_len(kinds);
        for (size_t n = 0; n < combinations * count; n++) {
            begin(count, n % count + 1);
            for (size_t i = 0, rest = n / count; i < count; i++, rest /= array_len(kinds)) {
                hosts[i].flaws = kinds[rest % array_len(kinds)];
                hosts[i].sync_ms = (hosts[i].flaws & FLAW_SLOW_LOG) != 0 ? 900 : 5;
            }
            examine();
        }
    }
}

static struct move_choice in_the_end(void)
{
    (void)round_after(ROUND_MS);
    return round_after(20000);
}

static void moves_help_and_end(void)
{
    for (unsigned moves = 0;; moves++) {
        struct move_choice choice = in_the_end();
        if (choice.step == CHOICE_NOTHING || (choice.flaw == FLAW_DAMAGED && choice.to == 0)) {
            return;
        }
        check(moves < 3);
        enum duty duty = choice.step == CHOICE_ADDRESS ? DUTY_HOLD_ADDRESS : DUTY_LEAD;
        uint64_t *role = choice.step == CHOICE_ADDRESS ? &view.holder : &view.leader;
        unsigned from = hosts[*role - 1].flaws, to = hosts[choice.to - 1].flaws;
        check((from & choice.flaw) != 0);
        check_int(to & (choice.flaw | FLAW_DOWN | FLAW_WITNESS | FLAW_NO_COMMIT |
                        FLAW_SYSTEM_DISK_HANGS | FLAW_DEAF),
                  0);
        check(fitness_rank(duty, to) < fitness_rank(duty, from));
        *role = choice.to;
    }
}

static void each_move_helps_and_none_is_undone(void **state)
{
    (void)state;
    each_cluster(moves_help_and_end);
}

static void is_foreseen_and_ends(void)
{
    for (size_t i = 0; i < view.count; i++) {
        static unsigned seed = 1;
        hosts[i].delay = (enum move_delay)(rand_r(&seed) % 3);
    }
    view.keeps_lead = true;
    (void)round_after(ROUND_MS);
    view.now_ms += 20000;
    view.proven_ms = view.now_ms; /* or a rule that needs no trial would come first */
    struct move_choice foreseen = move_choice_after(&view, view.holder), choice = round_after(0);
    check_int(foreseen.step, choice.step);
    check_int(foreseen.to, choice.to);
    check((foreseen.why != NULL) == (choice.step == CHOICE_ADDRESS));
    view.keeps_lead = false;
    bool has_left[2][HOSTS + 1] = {{false}}; /* the leadership, and the address */
    while ((choice = in_the_end()).to != 0) {
        bool address = choice.step == CHOICE_ADDRESS;
        uint64_t *role = address ? &view.holder : &view.leader;
        has_left[address][*role] = true;
        check(!has_left[address][choice.to]);
        *role = choice.to;
    }
}

static void an_operator_is_refused_exactly_the_moves_that_would_be_undone(void **state)
{
    (void)state;
    each_cluster(is_foreseen_and_ends);
}

static void a_delayed_host_gives_the_lead_away_long_before_the_address(void **state)
{
    (void)state;
    begin(3, 1);
    hosts[0].delay = DELAY_TOO_LONG_TO_HOLD;
    hosts[0].transfers = true;
    hosts[1].delay = DELAY_TOO_LONG_TO_LEAD;
    check_int(moves_after(), 8000);
    check_int(round_after(0).rule, RULE_LEADER_DELAYED);
    check_int(round_after(0).to, 3);
    view.leader = 3;
    memory = (struct move_memory){0};
    check_int(moves_after(), 40000);
    view.holder = 2;
    check_int(moves_after(), -1);
}

static void nothing_moves_out_of_turn(void)
{
    commits = false;
    struct move_choice choice = in_the_end();
    check(choice.step != CHOICE_ADDRESS || choice.cause == MOVE_MAINTENANCE);
    commits = view.address_moves = true;
    choice = in_the_end();
    check(choice.step != CHOICE_ADDRESS);
    check_int(choice.flaw & (FLAW_WITNESS | FLAW_REMOVED | FLAW_DAMAGED), 0);
    view.address_moves = false;
    view.leadership_moves = true;
    check_int(in_the_end().step, CHOICE_NOTHING);
}

static void a_move_needs_a_commit_and_waits_for_the_one_before(void **state)
{
    (void)state;
    each_cluster(nothing_moves_out_of_turn);
}

static void order_is_no_matter(void)
{
    struct move_choice first = in_the_end();
    for (size_t swap = 0; swap < 5 && view.count > 1; swap++) { /* these give all six orders */
        size_t other = 1 + swap % (view.count - 1);
        struct move_host kept = hosts[0];
        hosts[0] = hosts[other];
        hosts[other] = kept;
        struct move_choice again = round_after(0);
        check_int(again.step, first.step);
        check_int(again.to, first.to);
    }
}

static void the_order_of_the_hosts_changes_nothing(void **state)
{
    (void)state;
    each_cluster(order_is_no_matter);
}

/* --- the order of reports ------------------------------------------------------------------- */

/* Each host's probe meets the pause at another time, and each gets its disk back at another. */
static void pause_san(unsigned timing, unsigned hang, unsigned doubt)
{
    for (unsigned ms = 0; ms < 40000; ms += 500) {
        for (unsigned i = 0, rest = timing; i < view.count; i++, rest /= 6) {
            unsigned probe_ms = rest % 3 * 2000, back_ms = 30000 + rest / 3 % 2 * 500;
            hosts[i].flaws = ms >= probe_ms + 2000 && ms < back_ms ? doubt : 0;
            hosts[i].flaws |= ms >= probe_ms + 10000 && ms < back_ms ? hang : 0;
        }
        check_int(round_after(500).step, CHOICE_NOTHING);
    }
}

static void a_shared_pause_moves_nothing_whoever_reports_it_first(void **state)
{
    (void)state;
    for (unsigned timing = 0; timing < 6 * 6 * 6; timing++) {
        for (unsigned n = 0; n < 4; n++) {
            begin(2 + n / 2, 1 + n % 2);
            pause_san(timing, FLAWS_DISK_HANGS, FLAW_DISK_IN_DOUBT);
            pause_san(timing, FLAW_IMAGE_DISK_HANGS, 0); /* 0.6.0 tells no doubts */
        }
    }
}

static void a_report_from_before_the_trial_moves_nothing(void **state)
{
    (void)state;
    begin(3, 2);
    hosts[1].flaws = FLAW_SYSTEM_DISK_HANGS;
    commits = false;
    check_int(moves_after(), -1);
    view.proven_ms = ++view.now_ms;
    check_int(move_choice_next(&view, &memory).step, CHOICE_NOTHING);
    check_int(round_after(500).step, CHOICE_ADDRESS);
    check_int(round_after(1000).step, CHOICE_TRIAL_COMMIT);
}

/* --- single rules --------------------------------------------------------------------------- */

static void transfers_are_waited_for_but_not_for_ever(void **state)
{
    (void)state;
    static const struct {
        unsigned flaws;
        int idle_ms, serving_ms;
    } rows[] = {{FLAW_NO_ADDRESS, 0, 5000},
                {FLAW_UNREACHABLE, 0, 0},
                {FLAW_NO_COMMIT, 1000, 5000},
                {FLAW_NO_COMMIT | FLAW_HALTED, 0, 0},
                {FLAW_IMAGE_DISK_HANGS, 7000, 12000},
                {FLAW_SYSTEM_DISK_HANGS, 7000, 12000},
                {FLAW_ISOLATED, 0, 12000},
                {FLAW_DEAF, 0, 3000},
                {FLAW_MAYBE_DEAF, -1, -1},
                {FLAW_UNCONFIRMED, -1, -1},
                {FLAW_KEYSTONE_FAILS, -1, -1},
                {FLAW_MAINTENANCE | FLAW_IMAGE_DISK_HANGS, 0, 0},
                {FLAW_NO_IMAGE_DISK, -1, -1},
                {FLAW_SLOW_LOG, -1, -1}};
    for (size_t i = 0; i < 2 * array_len(rows); i++) {
        begin(3, 2);
        hosts[1].flaws = rows[i / 2].flaws;
        hosts[1].serving = i % 2 == 1;
        check_int(moves_after(), i % 2 == 1 ? rows[i / 2].serving_ms : rows[i / 2].idle_ms);
    }
}

static void the_wait_ends_with_the_transfers_unless_the_link_has_stalled_them(void **state)
{
    (void)state;
    for (unsigned link = 0; link < 2; link++) {
        begin(2, 1);
        hosts[0].flaws = link == 1 ? FLAW_NO_ADDRESS : FLAW_ISOLATED;
        hosts[0].serving = true;
        check_int(round_after(0).step, CHOICE_NOTHING);
        hosts[0].serving = false;
        check_int(moves_after(), link == 1 ? 5000 - ROUND_MS : 0);
    }
}

static void a_host_whose_disk_is_in_doubt_is_no_better(void **state)
{
    (void)state;
    begin(2, 1);
    hosts[0].flaws = FLAW_IMAGE_DISK_HANGS;
    hosts[1].flaws = FLAW_DISK_IN_DOUBT;
    check_int(moves_after(), -1);
    hosts[1].flaws = 0;
    check_int(moves_after(), 7000);
}

static void a_frozen_leader_is_in_no_hurry_if_it_has_the_virtual_ip(void **state)
{
    (void)state;
    static const struct {
        uint64_t holder;
        bool virtual_ip;
        unsigned flaws;
        int ms;
    } rows[] = {{2, true, FLAW_SLOW_LOG, 1000},
                {1, false, FLAW_SLOW_LOG, 1000},
                {1, true, FLAW_SLOW_LOG, 17000},
                {1, true, FLAW_SYSTEM_DISK_HANGS, 7000}};
    for (size_t i = 0; i < array_len(rows); i++) {
        begin(3, rows[i].holder);
        commits = false;
        view.virtual_ip = rows[i].virtual_ip;
        hosts[0].flaws = rows[i].flaws;
        hosts[0].sync_ms = 3000;
        check_int(moves_after(), rows[i].ms);
    }
}

static void a_slow_log_is_measured_again_before_it_costs_the_leadership(void **state)
{
    (void)state;
    begin(3, 2);
    hosts[0].flaws = FLAW_SLOW_LOG;
    hosts[0].sync_ms = 3000;
    for (unsigned round = 0; round < 4; round++) {
        check_int(round_after(ROUND_MS).step, CHOICE_NOTHING);
        check_int(view.proven_ms, view.now_ms);
    }
    check_int(round_after(ROUND_MS).step, CHOICE_LEADERSHIP);
}

static void a_slow_leader_with_the_virtual_ip_spares_its_transfers_unless_it_is_frozen(void **state)
{
    (void)state;
    begin(3, 1);
    view.virtual_ip = hosts[0].transfers = true;
    hosts[0].flaws = FLAW_SLOW_LOG;
    hosts[0].sync_ms = 6000;
    check_int(moves_after(), -1);
    hosts[0].sync_ms = 17000;
    check_int(round_after(ROUND_MS).rule, RULE_LEADER_SLOW);
}

static void the_address_goes_to_no_host_that_may_be_deaf_or_that_clients_miss(void **state)
{
    (void)state;
    static const unsigned rows[][2] = {{FLAW_MAINTENANCE, FLAW_MAYBE_DEAF},
                                       {FLAW_DEAF, FLAW_MAYBE_DEAF},
                                       {FLAW_DEAF, FLAW_UNREACHABLE}};
    for (size_t i = 0; i < array_len(rows); i++) {
        begin(3, 2);
        hosts[0].flaws = FLAW_WITNESS;
        view.keeps_lead = true;
        hosts[1].flaws = rows[i][0];
        hosts[2].flaws = rows[i][1];
        check_int(moves_after(), -1);
        hosts[2].flaws = 0;
        check_int(round_after(0).to, 3);
    }
}

static void the_address_goes_to_no_host_that_could_not_renew_its_lease(void **state)
{
    (void)state;
    begin(2, 1);
    hosts[0].flaws = FLAW_UNREACHABLE | FLAW_CLOSED;
    hosts[1].flaws = FLAW_MAINTENANCE;
    hosts[1].voter = false;
    check_int(moves_after(), -1);
    hosts[0].flaws = FLAW_UNREACHABLE;
    check_int(round_after(0).to, 2);
}

static void a_drained_holder_first_finishes_its_transfers(void **state)
{
    (void)state;
    begin(3, 2);
    view.virtual_ip = true;
    hosts[1].flaws = FLAW_DRAINED;
    view.finished = 3; /* the holder before it */
    check_int(moves_after(), -1);
    check(round_after(0).finish_transfers);
    view.finished = 2;
    check_int(round_after(0).rule, RULE_HOLDER_DRAINED);
    view.finished = 0;
    hosts[1].flaws |= FLAW_MAINTENANCE;
    check_int(round_after(0).rule, RULE_HOLDER_IN_MAINTENANCE);
    hosts[0].flaws = hosts[1].flaws = hosts[2].flaws = FLAW_DRAINED;
    check(!round_after(0).finish_transfers); /* nobody would take the address afterwards */
}

static void a_flawless_borrower_gets_the_role(void **state)
{
    (void)state;
    begin(3, 1);
    hosts[2].borrows = true;
    check_int(round_after(0).to, 3);
    hosts[2].flaws = FLAW_MAINTENANCE;
    check_int(moves_after(), -1);
}

static void one_of_two_hosts_gives_the_address_away_before_the_leadership(void **state)
{
    (void)state;
    begin(2, 1);
    hosts[0].flaws = FLAW_MAINTENANCE;
    hosts[1].succeeds = true;
    check_int(round_after(0).step, CHOICE_ADDRESS);
    view.holder = 2;
    check_int(round_after(0).step, CHOICE_LEADERSHIP);
    hosts[1].succeeds = false;
    check_int(moves_after(), -1);
}

static void only_a_full_one_of_two_hosts_waits_for_no_move_and_no_report(void **state)
{
    (void)state;
    static const unsigned flaws[] = {FLAW_STOPPING, FLAW_MAINTENANCE, FLAW_NO_COMMIT};
    for (size_t i = 0; i < array_len(flaws); i++) {
        for (unsigned obstacles = 0; obstacles < 4; obstacles++) {
            begin(2, 2);
            hosts[0].flaws = flaws[i];
            hosts[1].succeeds = true;
            hosts[1].flaws = (obstacles & 1) != 0 ? FLAW_UNHEARD : 0;
            view.address_moves = (obstacles & 2) != 0;
            check_int(moves_after(), obstacles == 0 || flaws[i] == FLAW_NO_COMMIT ? 0 : -1);
        }
    }
}

static void the_next_leader_has_the_longest_log_and_all_that_is_committed(void **state)
{
    (void)state;
    static const struct {
        uint64_t second, third, to;
    } rows[] = {{10, 11, 3}, {12, 11, 2}, {10, 10, 2}, {9, 10, 3}, {9, 9, 0}};
    begin(3, 2);
    hosts[0].flaws = FLAW_WITNESS;
    for (size_t i = 0; i < array_len(rows); i++) {
        hosts[1].log_index = rows[i].second;
        hosts[2].log_index = rows[i].third;
        check_int(round_after(0).to, rows[i].to);
    }
    hosts[2] = (struct move_host){.id = 3, .voter = false, .log_index = 20};
    check_int(moves_after(), -1);
}

static void transfers_get_what_a_fault_with_keystone_leaves_of_its_limit(void **state)
{
    (void)state;
    begin(3, 2);
    hosts[0].flaws = FLAW_KEYSTONE_FAILS;
    hosts[1].flaws = FLAW_KEYSTONE_FAILS | FLAW_NO_KEYSTONE;
    check_int(round_after(0).to, 3);
    hosts[1].transfers = true;
    hosts[1].keystone_age_ms = 79000;
    check_int(round_after(0).step, CHOICE_NOTHING);
    hosts[1].keystone_age_ms = 80000;
    check_int(round_after(0).step, CHOICE_ADDRESS);
}

static void a_leader_that_leaves_prefers_the_fitter_voter(void **state)
{
    (void)state;
    static const unsigned flaws[] = {FLAW_CLOSED,   FLAW_WITNESS,           FLAW_NO_COMMIT,
                                     FLAW_STOPPING, FLAW_SYSTEM_DISK_HANGS, FLAW_SLOW_LOG,
                                     FLAW_DAMAGED};
    for (size_t i = 0; i < 2 * array_len(flaws); i++) {
        struct move_host *flawed = &hosts[1 + i % 2], *well = &hosts[2 - i % 2];
        begin(3, 1);
        check_int(move_choice_next_leader(&view), 0);
        flawed->flaws = flaws[i / 2];
        flawed->log_index = ++view.commit_index; /* it was the first to store the last grant */
        check_int(move_choice_next_leader(&view), well->id);
        well->voter = false;
        check_int(move_choice_next_leader(&view), 0);
        well->voter = true;
        well->flaws = FLAW_SLOW_LOG; /* it would not get the grant in time */
        check_int(move_choice_next_leader(&view), 0);
        well->flaws = 0;
        flawed->log_index = view.commit_index += 5000;
        check_int(move_choice_next_leader(&view), 0);
    }
}

TEST_MAIN(
    cmocka_unit_test(a_leader_that_leaves_prefers_the_fitter_voter),
    cmocka_unit_test(transfers_get_what_a_fault_with_keystone_leaves_of_its_limit),

    cmocka_unit_test(an_operator_is_refused_exactly_the_moves_that_would_be_undone),
    cmocka_unit_test(a_delayed_host_gives_the_lead_away_long_before_the_address),
    cmocka_unit_test(each_move_helps_and_none_is_undone),
    cmocka_unit_test(a_move_needs_a_commit_and_waits_for_the_one_before),
    cmocka_unit_test(the_order_of_the_hosts_changes_nothing),
    cmocka_unit_test(a_shared_pause_moves_nothing_whoever_reports_it_first),
    cmocka_unit_test(a_report_from_before_the_trial_moves_nothing),
    cmocka_unit_test(transfers_are_waited_for_but_not_for_ever),
    cmocka_unit_test(the_wait_ends_with_the_transfers_unless_the_link_has_stalled_them),
    cmocka_unit_test(a_host_whose_disk_is_in_doubt_is_no_better),
    cmocka_unit_test(a_frozen_leader_is_in_no_hurry_if_it_has_the_virtual_ip),
    cmocka_unit_test(a_slow_log_is_measured_again_before_it_costs_the_leadership),
    cmocka_unit_test(a_slow_leader_with_the_virtual_ip_spares_its_transfers_unless_it_is_frozen),
    cmocka_unit_test(the_address_goes_to_no_host_that_may_be_deaf_or_that_clients_miss),
    cmocka_unit_test(the_address_goes_to_no_host_that_could_not_renew_its_lease),
    cmocka_unit_test(a_drained_holder_first_finishes_its_transfers),
    cmocka_unit_test(a_flawless_borrower_gets_the_role),
    cmocka_unit_test(one_of_two_hosts_gives_the_address_away_before_the_leadership),
    cmocka_unit_test(only_a_full_one_of_two_hosts_waits_for_no_move_and_no_report),
    cmocka_unit_test(the_next_leader_has_the_longest_log_and_all_that_is_committed))
