/* When a holder concludes that nobody gets through to its virtual IP. Two hosts run the real code,
 * and the network and the rest of the cluster service are played here. */
#include "cluster/probes/virtual_probe.h"

#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/lease.h"
#include "cluster/members/hosts.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/state.h"
#include "tessera/sys/arrivals.h"
#include "test.h"

enum { TICK_MS = 2000, ENOUGH_TICKS = 24, TEN_MINUTES = 300 };

/* Each of these alone means that the holder is not known to be at fault. */
enum excuse { ARRIVES, FILTERED, API_MISSED, OFF_NETWORK, CLIENTS_COME, NO_QUORUM, EXCUSES };

static struct cluster hosts[2];
static struct probes_parts parts[2];
static struct host_seen seen[2];
static uint64_t now_ms, holder, arrived_ms;
static struct hosts *records;
static unsigned excuses;
static bool asked;
static const char *virtual_urls[2]; /* each host has another port */

static bool holds(enum excuse excuse)
{
    return (excuses >> excuse & 1) != 0;
}

static void played_probe(void *arg, struct cluster *c, uint64_t key, const char *url)
{
    (void)arg;
    check_str(url, virtual_urls[holder - 1]);
    check(!asked && key == VIRTUAL_PROBE_KEY && c->o.self != holder);
    asked = true;
}

uint64_t cluster_now(struct cluster *c)
{
    (void)c;
    return now_ms;
}

uint64_t lease_holder(struct cluster *c)
{
    (void)c;
    return holder;
}

bool state_ready(struct cluster *c)
{
    (void)c;
    return !holds(NO_QUORUM);
}

bool reach_api_answered(const struct cluster *c, uint64_t host)
{
    (void)c, (void)host;
    return !holds(API_MISSED);
}

struct arrival_ages arrivals_ages(void)
{
    return (struct arrival_ages){.virtual_ms = now_ms - arrived_ms};
}

enum client_network_state client_network_of(const struct host_report *report)
{
    if (!virtual_probe_in_doubt(&hosts[report == &seen[1].report])) {
        return CLIENT_NETWORK_UNKNOWN;
    }
    return holds(OFF_NETWORK) ? CLIENT_NETWORK_SILENT : CLIENT_NETWORK_ANSWERS;
}

struct host_seen *health_seen(struct cluster *c, uint64_t id)
{
    (void)c;
    return &seen[id - 1];
}

struct endpoint {
    uint64_t host;
};

const struct endpoint_options *endpoint_network(const struct endpoint *e)
{
    static const struct endpoint_options options = {.ip_count = 1};
    (void)e;
    return &options;
}

const char *endpoint_url(const struct endpoint *e)
{
    return virtual_urls[e->host - 1];
}

enum address_state endpoint_seen(const struct endpoint *e)
{
    return e->host == holder ? ADDRESS_HELD : ADDRESS_ELSEWHERE;
}

static void restart(size_t i)
{
    free(parts[i].virtual_probe);
    parts[i].virtual_probe = virtual_probe_new();
    json_decref(seen[i].report.json);
    seen[i].report.json = json_object();
}

static void begin(void)
{
    static struct endpoint endpoints[2] = {{1}, {2}};
    holder = 1;
    virtual_urls[0] = "https://[fd00::10]:9292";
    virtual_urls[1] = "https://[fd00::10]:443";
    json_auto_t *list = json_array();
    for (size_t i = 0; i < 2; i++) {
        restart(i);
        json_array_append_new(list, json_pack("{s:i,s:s,s:[s],s:s}", "id", (int)i + 1, "state",
                                              "up", "roles", "image", "api_url",
                                              i == 0 ? "https://h1:9292" : "https://h2:443"));
        hosts[i].probes = &parts[i];
        hosts[i].o = (struct cluster_options){
            .self = i + 1, .probe = played_probe, .endpoint = &endpoints[i]};
    }
    hosts_free(records);
    records = hosts_decode(list);
}

/* Returns whether host 1 then blames itself. */
static bool fails_after(unsigned ticks, unsigned with_excuses)
{
    excuses = with_excuses;
    for (unsigned step = 0; step < 2 * ticks; step++) {
        struct cluster *c = &hosts[step % 2];
        now_ms += TICK_MS / 2;
        arrived_ms = holds(ARRIVES) || holds(CLIENTS_COME) ? now_ms : arrived_ms;
        virtual_probe_tick(c, records);
        if (asked) {
            asked = false;
            virtual_probe_ended(c, holds(ARRIVES), holds(FILTERED));
        }
        json_object_clear(seen[step % 2].report.json);
        virtual_probe_report(c, seen[step % 2].report.json);
    }
    return virtual_probe_has_failed(&hosts[0]);
}

static void after_any_history_only_a_lasting_fault_without_an_excuse_counts(void **state)
{
    (void)state;
    for (unsigned first = 1; first < 1u << EXCUSES; first++) {
        for (unsigned then = 0; then < 1u << EXCUSES; then++) {
            begin();
            check(!fails_after(3, 1u << ARRIVES) && !fails_after(ENOUGH_TICKS, first));
            check(!fails_after(2, first | then));
            check_int(fails_after(ENOUGH_TICKS, then), then == 0);
            check(!fails_after(2, 1u << ARRIVES) && !fails_after(20, 0));
        }
    }
}

static void fail_and_move(void)
{
    begin();
    check(!fails_after(3, 1u << ARRIVES) && fails_after(ENOUGH_TICKS, 0));
    holder = 2;
}

static bool tells_the_doctor(size_t i)
{
    return json_str(seen[i].report.json, "virtual_ip_only_for_clients") != NULL;
}

static void the_failure_outlasts_the_move_by_ten_minutes(void **state)
{
    (void)state;
    fail_and_move();
    check(fails_after(TEN_MINUTES - 2, 1u << ARRIVES));
    check(!fails_after(3, 1u << ARRIVES));
}

static void a_probe_that_has_never_succeeded_concerns_only_the_doctor(void **state)
{
    (void)state;
    for (unsigned filtered = 0; filtered < 2; filtered++) {
        begin();
        check(!fails_after(TEN_MINUTES, filtered << FILTERED) && tells_the_doctor(1));
        check(!virtual_probe_is_unanswered(&hosts[1], 1));
        check(!fails_after(1, 1u << ARRIVES) && !tells_the_doctor(1));
    }
}

static void a_success_on_another_holder_counts_and_outlasts_restarts(void **state)
{
    (void)state;
    begin();
    holder = 2;
    check(!fails_after(3, 1u << ARRIVES));
    holder = 1;
    for (size_t i = 0; i < 2; i++) {
        restart(i);
        check(!fails_after(2, 0));
    }
    check(fails_after(ENOUGH_TICKS, 0));
}

/* Whatever else happens, no holder blames itself between the first failure and the next success. */
static void the_address_moves_once_until_the_next_success(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 20; seed++) {
        unsigned dice = seed;
        fail_and_move();
        check(!fails_after(TEN_MINUTES + 1, 0) && virtual_probe_is_unanswered(&hosts[0], 2));
        for (unsigned step = 0; step < 20; step++) {
            holder = 1 + (unsigned)rand_r(&dice) % 2;
            restart((unsigned)rand_r(&dice) % 2);
            check(!fails_after(3, (unsigned)rand_r(&dice) & ~(1u << ARRIVES)));
            check(!fails_after(ENOUGH_TICKS, 0) && !virtual_probe_has_failed(&hosts[1]));
        }
        holder = 1;
        check(!fails_after(3, 1u << ARRIVES) && fails_after(ENOUGH_TICKS, 0));
    }
}

static void clients_at_the_next_holder_clear_the_first_one(void **state)
{
    (void)state;
    fail_and_move();
    check(!fails_after(ENOUGH_TICKS, 1u << CLIENTS_COME) && tells_the_doctor(0));
    holder = 1;
    check(!fails_after(TEN_MINUTES, 0) && !virtual_probe_is_unanswered(&hosts[1], 1));
}

static void another_address_begins_without_a_failure_or_a_success(void **state)
{
    (void)state;
    fail_and_move();
    check(fails_after(3, 1u << ARRIVES));
    holder = 1;
    virtual_urls[0] = "https://other:9292";
    virtual_urls[1] = "https://other:443";
    check(!fails_after(1, 0) && !fails_after(TEN_MINUTES, 0));
}

TEST_MAIN(cmocka_unit_test(clients_at_the_next_holder_clear_the_first_one),
          cmocka_unit_test(another_address_begins_without_a_failure_or_a_success),
          cmocka_unit_test(after_any_history_only_a_lasting_fault_without_an_excuse_counts),
          cmocka_unit_test(the_failure_outlasts_the_move_by_ten_minutes),
          cmocka_unit_test(a_probe_that_has_never_succeeded_concerns_only_the_doctor),
          cmocka_unit_test(a_success_on_another_holder_counts_and_outlasts_restarts),
          cmocka_unit_test(the_address_moves_once_until_the_next_success))
