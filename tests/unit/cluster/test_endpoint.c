/* The virtual IP and the operator's program, as a host with the role uses them: in which order,
 * how often, and never when another host may have the role. */
#include "virtual_ip.h"

#include "cluster/endpoint/clients.h"
#include "cluster/endpoint/holding.h"
#include "cluster/internal.h"
#include "cluster/lease.h"
#include "tessera/base/log.h"

#include "cluster/endpoint/endpoint.h"

static struct sim *sim;
static struct loop *loop;
static struct endpoint_options options;
static struct endpoint *e;
static unsigned changes;

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

static void changed(void *arg)
{
    check(arg == &changes);
    changes++;
}

static void begin(const char *hook)
{
    sim = sim_new(1);
    loop = sim_loop_new(sim, 1);
    clock_may_jump(loop);
    log_set_sink(quiet, NULL);
    sim_run_for(sim, 100000);
    options = kernel_open(sim, loop, hook);
    changes = 0;
}

static void start(void)
{
    check_ok(endpoint_new(&options, &e));
    endpoint_start(e, changed, &changes);
    sim_run_for(sim, 10);
}

static void note(void *arg)
{
    *(bool *)arg = true;
}

static void end(void)
{
    bool done = false;
    endpoint_close(e, note, &done);
    sim_run_for(sim, 10000);
    check(done);
    check_int(there(), 0);
    log_set_sink(NULL, NULL);
    sim_free(sim);
}

static void renew(uint64_t epoch, bool handed_over)
{
    endpoint_renewed(e, epoch, loop_now_ms(loop), handed_over);
}

/* So long with renewals. */
static void holds(uint64_t epoch, uint64_t ms)
{
    for (uint64_t at = 0; at < ms; at += LEASE_RENEW_MS) {
        renew(epoch, false);
        sim_run_for(sim, LEASE_RENEW_MS);
    }
}

/* What the host tells the leader, without its braces. */
static const char *trouble(void)
{
    static char text[512];
    json_t *told = endpoint_trouble(e);
    char *all = json_text(told, NULL);
    snprintf(text, sizeof(text), "%s", all);
    free(all);
    json_decref(told);
    return text;
}

/* --- the address --------------------------------------------------------------------------------
 */

static void the_addresses_are_there_while_the_lease_is(void **state)
{
    (void)state;
    begin("");
    start();
    check(kernel.finds > 0 && kernel.sets == 0); /* it only looks whether it could */
    check(!endpoint_on(e));
    check_str(endpoint_url(e), "https://vip:9292");
    renew(1, false);
    sim_run_for(sim, 10);
    check_int(there(), IPS);
    check(endpoint_on(e));
    check_int(kernel.questions, HOLDING_QUESTIONS);
    holds(1, 10000);
    check_int(there(), IPS);
    check_int(kernel.drops, 0);
    endpoint_lost(e);
    check(!endpoint_on(e));
    sim_run_for(sim, 10);
    check_int(there(), 0);
    check_int(kernel.drops, IPS);
    kernel.probes = 0;
    renew(2, true); /* the one before gave it back: clients wait, so the questions come later */
    sim_run_for(sim, 10);
    check_int(there(), IPS);
    check_int(kernel.probes, IPS);
    sim_run_for(sim, 3000); /* nobody renews it */
    check_int(there(), 0);
    check(!endpoint_on(e));
    end();
}

static void a_changed_address_is_given_up_and_the_new_one_is_asked_for(void **state)
{
    (void)state;
    begin("");
    struct endpoint_options both = options;
    options.ip_count = 0;
    options.url = "";
    start();
    renew(1, true);
    sim_run_for(sim, 10);
    check(endpoint_on(e) && endpoint_trouble(e) == NULL);
    check_int(kernel.finds, 0);
    endpoint_reconfigure(e, &both);
    check(!endpoint_on(e));
    check_int(kernel.sets, 0);
    holds(1, 1000);
    check_int(there(), IPS);
    check_str(endpoint_url(e), "https://vip:9292");
    endpoint_reconfigure(e, &both);
    holds(1, 1000);
    check_int(kernel.drops, 0);
    both.ip_count = 1;
    kernel.probes = 0;
    endpoint_reconfigure(e, &both);
    holds(1, 1000);
    check_int(there(), 1);
    check_int(kernel.probes, 1);
    endpoint_reconfigure(e, &options);
    holds(1, 1000);
    check_int(there(), 0);
    check(endpoint_on(e) && endpoint_seen(e) == ADDRESS_NONE);
    end();
}

static size_t connected, reminded;

static size_t kernel_clients(struct virtual_ip_net *net, struct virtual_ip_client *out, size_t room)
{
    (void)net;
    size_t count = there() == 0 ? 0 : connected < room ? connected : room;
    for (size_t i = 0; i < count; i++) {
        snprintf(out[i].local, sizeof(out[i].local), "10.0.0.10:9292");
        snprintf(out[i].peer, sizeof(out[i].peer), "10.0.0.5:%zu", 1000 + i);
    }
    return count;
}

static void kernel_remind(struct virtual_ip_net *net, const struct network *ip,
                          const struct virtual_ip_client *clients, size_t count)
{
    (void)net;
    check_int(there(), IPS);
    check_str(clients[0].peer, "10.0.0.5:1000");
    reminded += ip_of(ip) == 0 ? count : 0;
}

static size_t reported(void)
{
    json_t *report = endpoint_trouble(e);
    size_t count = json_array_size(json_arr(report, "clients"));
    json_decref(report);
    return count;
}

/* Its link was lost, so the resets were lost too, and no other host took the address. */
static void a_host_that_gets_the_address_back_reminds_its_own_clients(void **state)
{
    (void)state;
    static struct virtual_ip_ops ops;
    begin("");
    ops = *kernel.net.ops;
    ops.clients = kernel_clients;
    ops.remind = kernel_remind;
    kernel.net.ops = &ops;
    start();
    connected = 10 * CLIENTS_MAX;
    holds(1, 1000);
    check_int(reported(), CLIENTS_MAX);
    connected = 3;
    endpoint_consider(e, &(struct holding_facts){.named = false});
    endpoint_lost(e);
    sim_run_for(sim, HOLDING_KEEP_MS - 1000);
    check_int(reported(), 3);
    sim_run_for(sim, 2000);
    check_int(reported(), 0);
    check_int(reminded, 0);
    connected = 1;
    holds(2, 20000);
    check_int(reminded, 3 * CLIENTS_REMINDERS);
    check_int(reported(), 1);
    end();
}

static void hears(uint64_t host, const char *text)
{
    json_t *report = json_parse(text, strlen(text));
    endpoint_heard(e, host, report);
    json_decref(report);
}

static void the_clients_of_other_hosts_are_remembered_through_a_restart(void **state)
{
    (void)state;
    static const char one[] =
        "{\"endpoint\":{\"clients\":[[\"10.0.0.10:9292\",\"10.0.0.5:1000\"],[7],null]}}";
    static struct virtual_ip_ops ops;
    begin("");
    start();
    for (uint64_t host = 1; host <= 2 * CLUSTER_HOSTS_MAX; host++) {
        hears(host, one);
    }
    hears(2 * CLUSTER_HOSTS_MAX, "{\"endpoint\":{}}");     /* it has no clients any more */
    hears(2 * CLUSTER_HOSTS_MAX - 1, "{\"damage\":true}"); /* this says nothing about them */
    json_t *saved = json_deep_copy(endpoint_heard_clients(e));
    end();
    begin("");
    ops = *kernel.net.ops;
    ops.remind = kernel_remind;
    kernel.net.ops = &ops;
    reminded = 0;
    start();
    endpoint_inherit_clients(e, NULL);
    json_set_int(saved, "junk", 1);
    endpoint_inherit_clients(e, saved);
    json_decref(saved);
    holds(1, 20000);
    check_int(reminded, (CLUSTER_HOSTS_MAX - 1) * CLIENTS_REMINDERS);
    check(endpoint_heard_clients(e) == NULL);
    end();
}

static uint64_t grace_ms;

static void kernel_finish(struct virtual_ip_net *net, const struct network *ips, size_t count,
                          uint64_t limit_ms)
{
    (void)net, (void)ips;
    check_int(count, IPS);
    check_int(there(), IPS);
    grace_ms = limit_ms;
}

static uint64_t grace_of_release(uint64_t epoch, uint64_t unrenewed_ms)
{
    bool gone = false;
    holds(epoch, 2000);
    sim_run_for(sim, unrenewed_ms - LEASE_RENEW_MS);
    endpoint_release(e, epoch, note, &gone);
    sim_run_for(sim, 100);
    check(gone);
    return grace_ms;
}

static void requests_get_a_grace_only_within_the_lease(void **state)
{
    (void)state;
    static struct virtual_ip_ops ops;
    begin("");
    ops = *kernel.net.ops;
    ops.finish = kernel_finish;
    kernel.net.ops = &ops;
    start();
    holds(1, 2000);
    endpoint_lost(e);
    sim_run_for(sim, 100);
    check_int(grace_ms, 0);
    uint64_t whole = grace_of_release(2, LEASE_RENEW_MS);
    check(whole > VIRTUAL_IP_GRACE_MS - 100 && whole <= VIRTUAL_IP_GRACE_MS);
    check(grace_of_release(3, LEASE_VALID_MS - 300) <= 300);
    end();
}

static void count_lines(void *arg, enum log_level level, const char *line)
{
    unsigned *counts = arg;
    counts[0] += level == LOG_WARN && strstr(line, "the virtual IP has expired") != NULL;
    counts[1] += strstr(line, "set on this host again") != NULL;
}

static void late_renewals_keep_the_address_up_to_a_limit(void **state)
{
    (void)state;
    unsigned counts[2] = {0};
    begin("");
    log_set_sink(count_lines, counts);
    start();
    holds(1, 3000);
    check(endpoint_on(e) && counts[0] == 0);
    for (unsigned late_ms = 0; late_ms < LEASE_ANSWER_MS - 50; late_ms += 25) {
        endpoint_renewed(e, 1, loop_now_ms(loop) - late_ms, false);
        sim_run_for(sim, LEASE_RENEW_MS);
        check_int(there(), IPS);
        check(endpoint_on(e));
    }
    for (unsigned i = 0; i < 10; i++) {
        endpoint_renewed(e, 1, loop_now_ms(loop) - LEASE_ANSWER_MS, false);
        sim_run_for(sim, LEASE_RENEW_MS - 100);
    }
    check_int(there(), 0);
    check(!endpoint_on(e));
    check(counts[0] == 1 && counts[1] == 0);
    holds(1, 1000);
    check_int(there(), IPS);
    check(endpoint_on(e));
    check(counts[0] == 1 && counts[1] == 1);
    end();
}

/* Another host may get the role 3 s after the last renewal was answered. Threads may wait for any
 * time, and answers may come late. */
static void no_address_outlives_its_lease(void **state)
{
    (void)state;
    unsigned seen = 0;
    begin("");
    start();
    for (unsigned round = 0; round < 3000; round++) {
        uint64_t now = loop_now_ms(loop);
        static uint64_t last;
        last = round == 0 ? 0 : last;
        uint64_t slow = sim_chance(sim, 20) ? sim_below(sim, 3000) * 1000 : 1000;
        sim_pool_delay(options.pool, slow / 2, slow);
        if (sim_chance(sim, 60)) {
            uint64_t sent = now - sim_below(sim, sim_chance(sim, 30) ? 2500 : 400);
            last = sent > last ? sent : last;
            endpoint_renewed(e, 1, last, false);
        }
        for (unsigned ms = 0; ms < 300; ms += 10) {
            sim_run_for(sim, 10);
            seen += there() > 0;
            check(there() == 0 || loop_now_ms(loop) < last + HOLDING_FRESH_MS + 2000);
            check(there() == IPS || !endpoint_on(e)); /* /health/admin says the truth */
        }
    }
    check(seen > 1000);
    sim_pool_delay(options.pool, 1000, 1000);
    end();
}

static void a_process_that_stood_still_takes_the_address_off(void **state)
{
    (void)state;
    static const struct {
        uint64_t late_ms;
        unsigned there;
    } rows[] = {{0, IPS}, {LEASE_VALID_MS - 100, IPS}, {LEASE_VALID_MS, 0}, {60000, 0}};
    for (size_t i = 0; i < array_len(rows); i++) {
        begin("");
        options.ip_count = 1;
        start();
        renew(1, true);
        kernel.late_ms = rows[i].late_ms;
        while (kernel.sets == 0) {
            check(sim_step(sim));
        }
        check_int(kernel.drops, rows[i].there == 0);
        check(rows[i].there != 0 || kernel.until_ms[0] == 0);
        kernel.late_ms = 0;
        end();
    }
}

static void who_gives_the_role_back_is_told_when_the_address_is_gone(void **state)
{
    (void)state;
    bool gone = false, again = false;
    begin("");
    start();
    holds(5, 1000);
    kernel.drop_status = TSR_EIO; /* at first */
    endpoint_release(e, 5, note, &gone);
    endpoint_release(e, 4, note, &again);
    check(!endpoint_on(e));
    for (unsigned ms = 0; ms < 1000; ms += 10) {
        sim_run_for(sim, 10);
        check(!gone && there() == IPS);
    }
    kernel.drop_status = 0;
    while (!gone) {
        check(sim_step(sim));
    }
    check_int(there(), 0);
    check(again);
    holds(5, 2000); /* late answers about what was given back */
    check_int(there(), 0);
    holds(6, 500);
    check_int(there(), IPS);
    endpoint_lost(e);
    sim_run_for(sim, 1000);
    gone = false;
    endpoint_release(e, 6, note, &gone); /* nothing is set: at once */
    check(gone);
    end();
}

/* Another host may take it over at once, so it does not just run out. */
static void the_address_is_gone_when_the_process_ends(void **state)
{
    (void)state;
    bool done = false;
    begin("");
    start();
    holds(1, 1000);
    endpoint_close(e, note, &done);
    sim_run_for(sim, 10);
    check(done);
    check_int(there(), 0);
    check_int(kernel.drops, IPS);
    log_set_sink(NULL, NULL);
    sim_free(sim);
}

/* --- trouble ------------------------------------------------------------------------------------
 */

static void what_is_wrong_is_told_to_the_leader_once(void **state)
{
    (void)state;
    begin("");
    start();
    check_str(trouble(), "{\"unfit\":false}");
    check_int(changes, 0);
    kernel.find_status = TSR_ENOENT;
    kernel.fails_for = 1;
    sim_run_for(sim, 5 * HOLDING_LOOK_MS);
    check_str(trouble(), "{\"text\":\"fd00::10: TSR_ENOENT\",\"unfit\":true}");
    check_int(changes, 1);
    kernel.fails_for = IPS; /* the first one is named */
    sim_run_for(sim, 2 * HOLDING_LOOK_MS);
    check_str(trouble(), "{\"text\":\"10.0.0.10: TSR_ENOENT\",\"unfit\":true}");
    renew(1, false);
    sim_run_for(sim, 100);
    check_int(kernel.sets, 0);
    kernel.find_status = 0;
    holds(1, 2 * HOLDING_LOOK_MS);
    check_str(trouble(), "{\"unfit\":false}");
    check_int(changes, 2);
    check_int(there(), IPS);
    kernel.set_status = TSR_EUNAVAILABLE;
    holds(1, 1000);
    check_str(trouble(), "{\"text\":\"10.0.0.10: TSR_EUNAVAILABLE\",\"unfit\":true}");
    check(!endpoint_on(e));
    end();
}

/* The holder before may still have it for a moment; a third time it is another machine. */
static void an_address_that_another_machine_has_is_told_the_third_time(void **state)
{
    (void)state;
    begin("");
    start();
    kernel.probe_status = TSR_EEXIST;
    for (unsigned n = 1; n <= 4; n++) {
        unsigned before = kernel.probes;
        while (kernel.probes == before) { /* it tries again soon */
            renew(1, false);
            sim_run_for(sim, 10);
        }
        sim_run_for(sim, 10);
        unsigned times = (kernel.probes + IPS - 1) / IPS;
        check_int(changes, times >= 3);
        check_str(trouble(), times >= 3 ? "{\"text\":\"10.0.0.10: TSR_EEXIST\",\"unfit\":false}"
                                        : "{\"unfit\":false}");
    }
    check_int(kernel.sets, 0);
    kernel.probe_status = 0;
    holds(1, 5000);
    check_int(there(), IPS);
    check_str(trouble(), "{\"unfit\":false}");
    check_int(changes, 2);
    end();
}

static void a_host_without_that_network_leaves_it_to_others(void **state)
{
    (void)state;
    begin("");
    options.never = true;
    start();
    holds(1, 3000);
    check_int(kernel.finds + kernel.sets, 0);
    check_str(trouble(), "{\"unfit\":true}"); /* the operator knows why */
    end();
}

static void without_a_virtual_ip_all_is_as_if_it_were_there(void **state)
{
    (void)state;
    bool done = false;
    check(endpoint_on(NULL));
    check_str(endpoint_url(NULL), "");
    check(endpoint_trouble(NULL) == NULL);
    endpoint_start(NULL, changed, NULL);
    endpoint_renewed(NULL, 1, 1, false);
    endpoint_lost(NULL);
    endpoint_release(NULL, 1, note, &done);
    check(done);
    done = false;
    endpoint_close(NULL, note, &done);
    check(done);
}

/* --- the operator's program ---------------------------------------------------------------------
 */

static void check_called(unsigned calls, const char *event_and_epoch)
{
    char want[512];
    check_int(program.calls, calls);
    snprintf(want, sizeof(want), "%s host1 https://h1:9292 10.0.0.10,fd00::10 https://vip:9292 c1",
             event_and_epoch);
    check_str(program.text[(calls - 1) % CALLS_MAX], want);
}

static void the_program_runs_when_the_role_comes_and_goes(void **state)
{
    (void)state;
    begin("/hook");
    start();
    check_int(program.calls, 0);
    holds(3, 5000);
    check_called(1, "take 3");
    holds(4, 5000); /* it was elsewhere, or might have been */
    check_called(2, "take 4");
    endpoint_lost(e);
    sim_run_for(sim, 1000);
    check_called(3, "drop 4");
    sim_run_for(sim, 60000);
    check_int(program.calls, 3);
    holds(5, 1000);
    check_called(4, "take 5");
    end();
    check_called(5, "drop 5"); /* also when the process ends */
}

static void a_call_that_failed_is_repeated_while_it_is_true(void **state)
{
    (void)state;
    begin("/hook");
    start();
    program.status = TSR_EIO;
    holds(1, 9500);
    check_int(program.calls, 1);
    check_str(trouble(), "{\"hook\":\"no such zone\",\"unfit\":false}");
    check_int(changes, 1);
    holds(1, 1000);
    check_int(program.calls, 2); /* after ten seconds */
    program.status = 0;
    holds(1, 10000);
    check_called(3, "take 1");
    check_str(trouble(), "{\"unfit\":false}");
    holds(1, 30000);
    check_int(program.calls, 3);
    program.status = TSR_EIO;
    endpoint_lost(e);
    sim_run_for(sim, 1000);
    check_called(4, "drop 1");
    program.status = 0;
    holds(2, 1000); /* news do not wait */
    check_called(5, "take 2");
    end();
}

/* After a call has ended, the next one reports the last change that happened meanwhile. */
static void one_call_runs_at_a_time(void **state)
{
    (void)state;
    begin("/hook");
    start();
    sim_pool_delay(options.hook_pool, 5000000, 5000000);
    holds(1, 1000);
    endpoint_lost(e);
    sim_run_for(sim, 500);
    holds(2, 500);
    endpoint_lost(e);
    sim_run_for(sim, 500);
    holds(3, 1000);
    check_int(program.calls, 0);
    holds(3, 3000);
    check_called(1, "take 1");
    holds(3, 5000);
    check_called(2, "take 3");
    holds(3, 10000);
    check_int(program.calls, 2);
    sim_pool_delay(options.hook_pool, 1000, 1000);
    end();
}

static void a_program_that_hangs_is_ended(void **state)
{
    (void)state;
    begin("/hook");
    options.ip_count = 0; /* the program alone works as well */
    start();
    check(endpoint_on(e));
    program.runs_ms = 100000;
    renew(1, false);
    sim_run_for(sim, 100);
    check_int(program.calls, 1);
    check_str(trouble(), "{\"hook\":\"stopped after 30000 ms\",\"unfit\":false}");
    end();
}

/* --- a loan --------------------------------------------------------------------------------- */

static void considers(struct holding_facts facts, uint64_t ms)
{
    for (uint64_t at = 0; at < ms; at += LEASE_RENEW_MS) {
        endpoint_consider(e, &facts);
        sim_run_for(sim, LEASE_RENEW_MS);
    }
}

static void borrows(uint64_t ms)
{
    considers((struct holding_facts){.silent_ms = 60000, .survivor = true}, ms);
}

static void a_loan_gives_the_addresses_and_not_the_role(void **state)
{
    (void)state;
    begin("/hook");
    start();
    borrows(5000);
    check_int(there(), IPS);
    check_int(endpoint_seen(e), ADDRESS_BORROWED);
    check(!endpoint_on(e));
    check_int(program.calls, 0);
    holds(2, 1000);
    check_int(endpoint_seen(e), ADDRESS_HELD);
    check_int(kernel.drops, 0);
    check_int(program.calls, 1);
    end();
}

static void a_conflict_about_one_address_ends_the_loan_of_both(void **state)
{
    (void)state;
    begin("");
    start();
    borrows(5000);
    kernel.fails_for = 1;
    kernel.probe_status = TSR_EEXIST;
    borrows(1500);
    check_int(there(), 0);
    borrows(10000);
    check_int(endpoint_seen(e), ADDRESS_ELSEWHERE);
    check_str(trouble(), "{\"unfit\":false}");
    end();
}

static void a_host_that_may_not_borrow_still_sees_where_the_address_is(void **state)
{
    (void)state;
    begin("");
    start();
    endpoint_consider(e, &(struct holding_facts){.silent_ms = 60000});
    sim_run_for(sim, 1500);
    check_int(endpoint_seen(e), ADDRESS_GONE);
    kernel.probe_status = TSR_EEXIST;
    sim_run_for(sim, 1500);
    check_int(endpoint_seen(e), ADDRESS_ELSEWHERE);
    kernel.find_status = TSR_EUNAVAILABLE;
    sim_run_for(sim, 1500);
    check_int(endpoint_seen(e), ADDRESS_UNKNOWN);
    check_int(kernel.sets, 0);
    end();
}

static void a_borrower_asks_again_after_a_pause(void **state)
{
    (void)state;
    begin("");
    start();
    borrows(5000);
    sim_group_pause(sim, 1, sim_now_ms(sim) + 4000);
    sim_run_for(sim, 3999);
    kernel.probe_status = TSR_EEXIST;
    unsigned sets = (unsigned)kernel.sets;
    borrows(5000);
    check_int(kernel.sets, sets);
    end();
}

static void only_unbroken_silence_of_real_neighbours_counts(void **state)
{
    (void)state;
    begin("");
    start();
    struct holding_facts alone = {
        .silent_ms = 60000, .may_stand_in = true, .partner_demands = true};
    considers(alone, 10000);
    check_int(kernel.question.rank, VIRTUAL_IP_ONLOOKER);
    kernel.probe_status = TSR_EEXIST;
    considers(alone, 1500);
    kernel.probe_status = 0;
    considers(alone, 10000);
    sim_group_pause(sim, 1, sim_now_ms(sim) + 20000);
    sim_run_for(sim, 20000);
    considers(alone, 10000);
    kernel.tunnel = true;
    considers(alone, 20000);
    check_int(kernel.sets, 0);
    kernel.tunnel = false;
    considers(alone, 18000);
    check_int(there(), IPS);
    end();
}

/* --- connections and announcements ---------------------------------------------------------- */

static void connections_end_only_when_the_address_is_elsewhere_or_stays_away(void **state)
{
    enum ending { ANSWERED, GRANTED, TIME_IS_UP, ENDINGS };
    (void)state;
    for (enum ending ending = 0; ending < ENDINGS; ending++) {
        begin("");
        start();
        holds(1, 1000);
        kernel.find_status = TSR_EUNAVAILABLE;
        holds(1, 3000);
        check_int(there(), 0);
        kernel.find_status = 0;
        holds(1, 1000);
        check_int(there(), IPS);
        sim_run_for(sim, 20000); /* without a renewal */
        check_int(there(), 0);
        check_int(kernel.resets, 0);

        kernel.probe_status = ending == ANSWERED ? TSR_EEXIST : 0;
        considers((struct holding_facts){.named = ending != GRANTED},
                  ending == TIME_IS_UP ? 13000 : 1500);
        check_int(kernel.resets, IPS);
        end();
    }
}

static void the_holder_repeats_its_announcement_unless_another_machine_answers(void **state)
{
    (void)state;
    begin("");
    options.ip_count = 1;
    start();
    holds(1, 5000);
    kernel.announces = kernel.probes = 0;
    holds(1, 60000);
    check(kernel.announces >= 20);
    check(kernel.announces + kernel.probes * HOLDING_QUESTIONS <= 2 * 60);
    kernel.probe_status = TSR_EEXIST;
    kernel.announces = 0;
    holds(1, 10000);
    check_int(kernel.announces, 0);
    check_str(trouble(), "{\"text\":\"10.0.0.10: TSR_EEXIST\",\"unfit\":false}");
    kernel.probe_status = TSR_EUNAVAILABLE; /* the question finds the interface's queue full */
    holds(1, 3000);
    kernel.probe_status = 0;
    holds(1, 2000);
    check_int(kernel.announces, 1);
    check_int(kernel.drops, 0);
    end();
}

TEST_MAIN(cmocka_unit_test(connections_end_only_when_the_address_is_elsewhere_or_stays_away),
          cmocka_unit_test(the_holder_repeats_its_announcement_unless_another_machine_answers),
          cmocka_unit_test(a_borrower_asks_again_after_a_pause),
          cmocka_unit_test(only_unbroken_silence_of_real_neighbours_counts),
          cmocka_unit_test(a_loan_gives_the_addresses_and_not_the_role),
          cmocka_unit_test(a_conflict_about_one_address_ends_the_loan_of_both),
          cmocka_unit_test(a_host_that_may_not_borrow_still_sees_where_the_address_is),
          cmocka_unit_test(the_addresses_are_there_while_the_lease_is),
          cmocka_unit_test(a_changed_address_is_given_up_and_the_new_one_is_asked_for),
          cmocka_unit_test(a_host_that_gets_the_address_back_reminds_its_own_clients),
          cmocka_unit_test(the_clients_of_other_hosts_are_remembered_through_a_restart),
          cmocka_unit_test(requests_get_a_grace_only_within_the_lease),
          cmocka_unit_test(late_renewals_keep_the_address_up_to_a_limit),
          cmocka_unit_test(no_address_outlives_its_lease),
          cmocka_unit_test(a_process_that_stood_still_takes_the_address_off),
          cmocka_unit_test(who_gives_the_role_back_is_told_when_the_address_is_gone),
          cmocka_unit_test(the_address_is_gone_when_the_process_ends),
          cmocka_unit_test(what_is_wrong_is_told_to_the_leader_once),
          cmocka_unit_test(an_address_that_another_machine_has_is_told_the_third_time),
          cmocka_unit_test(a_host_without_that_network_leaves_it_to_others),
          cmocka_unit_test(without_a_virtual_ip_all_is_as_if_it_were_there),
          cmocka_unit_test(the_program_runs_when_the_role_comes_and_goes),
          cmocka_unit_test(a_call_that_failed_is_repeated_while_it_is_true),
          cmocka_unit_test(one_call_runs_at_a_time),
          cmocka_unit_test(a_program_that_hangs_is_ended))
