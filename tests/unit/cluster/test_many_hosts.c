/* More hosts than the leader has room for in its tables: it knows nothing of them, and goes on. */
#include "service.h"
#include "cluster/health_private.h"
#include "cluster/members/duplicate_process_private.h"
#include "cluster/members/private.h"
#include "cluster/probes/private.h"
#include "cluster/probes/reach_private.h"

enum { ANOTHER = 15 }; /* all places have this host, which never answers */

static void no_room_is_left(void)
{
    w.hosts[ANOTHER].silent = true;
    for (unsigned i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        json_decref(i < w.c->health->count ? w.c->health->seen[i].report.json : NULL);
        w.c->health->seen[i] = (struct host_seen){.id = ANOTHER, .slot = i};
        w.c->members->processes->lives[i] = (struct life){.raft_id = ANOTHER << 16};
    }
    w.c->health->count = w.c->members->processes->count = CLUSTER_HOSTS_MAX;
    for (unsigned i = 0; i < array_len(w.c->probes->reach->probes); i++) {
        w.c->probes->reach->probes[i] = (struct port_probe){.host = ANOTHER};
    }
    w.c->probes->reach->count = array_len(w.c->probes->reach->probes);
}

static void hosts_beyond_the_tables_are_silent_ones(void **state)
{
    (void)state;
    service_open(3, 3);
    image_on(1, 10, "[1,2]");
    no_room_is_left();
    check(health_seen(w.c, 2) == NULL);
    check(!health_fresh(w.c, 2) && !health_awaited(w.c, 2) && !reach_cut(w.c, 2));
    passes(SUSPECT_MS + 1000);
    check_ok(w.hosts[2].refused); /* and they are answered */
    check_int(json_array_size(json_arr(w.hosts[2].answer, "hosts")), 3);
    service_close();
}

/* Whatever is asked about such a host has an answer. */
static void all_questions_about_them_have_answers(void **state)
{
    (void)state;
    static const struct {
        const char *method, *args;
        int code;
    } rows[] = {
        {"status", "{}", 0},
        {"host.list", "{}", 0},
        {"job.list", "{}", 0},
        {"job.change", "{'id':'scrub-2','action':'pause'}", TSR_ECONFLICT},
        {"host.role", "{'host':'host2','role':'witness'}", TSR_EUNAVAILABLE},
        {"leader.transfer", "{'host':'host2'}", TSR_EUNAVAILABLE},
        {"endpoint.move", "{'host':'host2'}", TSR_EUNAVAILABLE},
        {"host.stop_check", "{'host':'host2'}", TSR_ETIMEOUT}, /* nothing is known for sure */
        {"rebalance.show", "{}", TSR_ETIMEOUT},
        {"host.remove", "{'host':'host2'}", TSR_ECONFLICT}, /* nobody else is heard */
    };
    service_open(3, 3);
    image_on(1, 10, "[1,2]");
    no_room_is_left();
    for (size_t i = 0; i < array_len(rows); i++) {
        ask(rows[i].method, "%s", rows[i].args);
        int code = answered(9000);
        if (code != rows[i].code) {
            print_error("%s: %s\n", rows[i].method, last.why);
        }
        check_code(code, rows[i].code);
        check(code != TSR_ETIMEOUT || strstr(last.why, "has not heard from all hosts") != NULL);
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(hosts_beyond_the_tables_are_silent_ones),
          cmocka_unit_test(all_questions_about_them_have_answers))
