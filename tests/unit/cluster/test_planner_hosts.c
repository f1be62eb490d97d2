/* What the plan of all replicas goes by: each host's record and its last report, when all hosts
 * were heard. */
#include "cluster/placement/planner.h"
#include "service.h"

static void told(uint64_t id, const char *members)
{
    char *text = quoted("{%s}", members);
    json_decref(w.hosts[id].told);
    w.hosts[id].told = json_parse(text, strlen(text));
    assert_non_null(w.hosts[id].told);
    free(text);
}

static void record(const char *set)
{
    check_ok(run(&w.s, "{'op':'host.update','id':2,'set':{%s}}", set));
}

/* Host 2: what is true of it, and its room; "none" if it is not in the list. */
static const char *seen(void)
{
    static char text[128];
    struct plan_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = planner_hosts(w.c, hosts);
    for (size_t i = 0; i < count; i++) {
        const struct plan_host *h = &hosts[i];
        if (h->id == 2) {
            (void)snprintf(text, sizeof(text), "%s%s%s%s%s%s%lld", h->up ? "up " : "",
                           h->sure ? "sure " : "", h->lost ? "lost " : "",
                           h->leaving ? "leaving " : "", h->closed ? "closed " : "",
                           h->full ? "full " : "", (long long)h->room);
            return text;
        }
    }
    return "none";
}

static void each_thing_that_is_known_counts(void **state)
{
    (void)state;
    static const struct {
        const char *told, *set, *seen;
    } rows[] = {
        {"'available_bytes':1067108864", "", "up sure 1000000000"}, /* 64 MiB stay free */
        {"'available_bytes':67108865", "", "up sure 1"},
        {"'available_bytes':67108864", "", "up sure 0"},
        {"'available_bytes':5", "", "up sure 0"},
        {"'available_bytes':0", "", "up sure 0"},
        {"'available_bytes':-1", "", "up sure -1"},
        {"'available_bytes':-1", "'drain':true", "up sure leaving closed -1"},
        {"'available_bytes':-1", "'drain_paused':true", "up sure closed -1"},
        {"'available_bytes':-1", "'maintenance':true", "up closed -1"},
        {"'available_bytes':-1", "'weight':0", "up sure closed -1"},
        {"'available_bytes':-1", "'roles':['witness']", "none"},
        {"'available_bytes':-1,'replicas_no_room':1", "", "up sure full -1"},
        {"'available_bytes':-1,'draining':true", "", "-1"},
        {"'available_bytes':-1,'disk':'gone','disk_bad_ms':60000", "", "up closed -1"},
        {"'available_bytes':-1,'disk':'gone','disk_bad_ms':60001", "", "up lost closed -1"},
        {"'available_bytes':-1,'disk':'gone','disk_bad_ms':60001", "'maintenance':true",
         "up closed -1"},
    };
    service_open(3, 3);
    for (size_t i = 0; i < array_len(rows); i++) {
        told(2, rows[i].told);
        record(rows[i].set);
        passes(500);
        check_str(seen(), rows[i].seen);
        record("'drain':false,'drain_paused':false,'maintenance':false,'weight':100,"
               "'roles':['image']");
    }
    service_close();
}

/* Until then their replicas would seem to be lost. */
static void a_new_leader_plans_nothing_before_it_has_heard_all(void **state)
{
    (void)state;
    service_open(3, 3);
    told(2, "'available_bytes':-1");
    leads(true);
    check_str(seen(), "none");
    sim_run_for(w.sim, 10); /* this host alone */
    check_str(seen(), "none");
    tells(3);
    sim_run_for(w.sim, 10);
    check_str(seen(), "none");
    tells(2);
    sim_run_for(w.sim, 10);
    check_str(seen(), "up sure -1");
    w.hosts[2].silent = true;
    leads(true);
    passes(SUSPECT_MS - BEAT_MS);
    check_str(seen(), "none");
    passes(2 * BEAT_MS); /* it is not waited for any longer */
    check_str(seen(), "-1");
    service_close();
}

TEST_MAIN(cmocka_unit_test(each_thing_that_is_known_counts),
          cmocka_unit_test(a_new_leader_plans_nothing_before_it_has_heard_all))
