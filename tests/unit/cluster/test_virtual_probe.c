/* When a holder concludes that nobody gets through to its virtual IP. Two hosts run the real code,
 * and the network and the rest of the cluster service are played here. */
#include "cluster/probes/virtual_probe.h"

#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/lease.h"
#include "cluster/probes/api_reached.h"
#include "cluster/probes/client_network.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach.h"
#include "cluster/state.h"
#include "test.h"

enum { TICK_MS = 2000, ENOUGH_TICKS = 13, TEN_MINUTES = 300 };

/* Each of these alone means that the holder is not known to be at fault. */
enum excuse { ARRIVES, FILTERED, API_MISSED, OFF_NETWORK, CLIENTS_COME, NO_QUORUM, EXCUSES };

static struct cluster hosts[2];
static struct probes_parts parts[2];
static struct host_seen seen[2];
static uint64_t now_ms, holder;
static unsigned excuses;
static bool asked;
static const char *virtual_url;

static bool holds(enum excuse excuse)
{
    return (excuses >> excuse & 1) != 0;
}

static void played_probe(void *arg, struct cluster *c, uint64_t key, const char *url)
{
    (void)arg, (void)url;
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

bool api_reached_by_clients(struct cluster *c, uint64_t host)
{
    (void)c, (void)host;
    return holds(CLIENTS_COME);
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

size_t cluster_load_get(struct cluster_load *load, struct placement_host out[CLUSTER_HOSTS_MAX])
{
    (void)load;
    for (size_t i = 0; i < 2; i++) {
        out[i] = (struct placement_host){.id = i + 1, .up = true, .image_role = true};
    }
    return 2;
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
    (void)e;
    return virtual_url;
}

enum address_state endpoint_seen(const struct endpoint *e)
{
    return e->host == holder ? ADDRESS_HELD : ADDRESS_ELSEWHERE;
}

static void begin(void)
{
    static struct endpoint endpoints[2] = {{1}, {2}};
    holder = 1;
    virtual_url = "https://virtual:9292";
    for (size_t i = 0; i < 2; i++) {
        free(parts[i].virtual_probe);
        parts[i].virtual_probe = virtual_probe_new();
        json_decref(seen[i].report.json);
        seen[i].report.json = json_object();
        hosts[i].probes = &parts[i];
        hosts[i].o = (struct cluster_options){
            .self = i + 1, .probe = played_probe, .endpoint = &endpoints[i]};
    }
}

/* Returns whether host 1 then blames itself. */
static bool fails_after(unsigned ticks, unsigned with_excuses)
{
    excuses = with_excuses;
    for (unsigned step = 0; step < 2 * ticks; step++) {
        struct cluster *c = &hosts[step % 2];
        now_ms += TICK_MS / 2;
        virtual_probe_tick(c);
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
            check(!fails_after(2, 1u << ARRIVES) && !fails_after(8, 0));
        }
    }
}

static void the_failure_outlasts_the_move_by_ten_minutes(void **state)
{
    (void)state;
    begin();
    check(fails_after(ENOUGH_TICKS, 0));
    holder = 2;
    check(fails_after(5, 0) && !virtual_probe_has_failed(&hosts[1]));
    check(fails_after(TEN_MINUTES - 7, 1u << ARRIVES));
    check(!fails_after(3, 1u << ARRIVES));
}

static void probes_that_clients_have_proved_wrong_count_only_after_a_success(void **state)
{
    (void)state;
    begin();
    check(fails_after(ENOUGH_TICKS, 0));
    check(!fails_after(1, 1u << CLIENTS_COME));
    check(!fails_after(TEN_MINUTES, 0));
    check(!fails_after(2, 1u << ARRIVES));
    check(fails_after(ENOUGH_TICKS, 0));
}

static void clients_at_the_next_holder_clear_the_first_one(void **state)
{
    (void)state;
    begin();
    check(fails_after(ENOUGH_TICKS, 0));
    holder = 2;
    check(!fails_after(ENOUGH_TICKS, 1u << CLIENTS_COME));
    holder = 1;
    check(!fails_after(TEN_MINUTES, 0));
}

static void another_address_begins_without_a_failure(void **state)
{
    (void)state;
    begin();
    check(fails_after(ENOUGH_TICKS, 0));
    virtual_url = "https://other:9292";
    check(!fails_after(5, 0));
}

TEST_MAIN(cmocka_unit_test(clients_at_the_next_holder_clear_the_first_one),
          cmocka_unit_test(another_address_begins_without_a_failure),
          cmocka_unit_test(after_any_history_only_a_lasting_fault_without_an_excuse_counts),
          cmocka_unit_test(the_failure_outlasts_the_move_by_ten_minutes),
          cmocka_unit_test(probes_that_clients_have_proved_wrong_count_only_after_a_success))
