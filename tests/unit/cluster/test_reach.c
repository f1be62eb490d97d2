/* When the leader believes hosts that cannot reach the API of another one: two at least, and more
 * than half of those that report. */
#include "service.h"
#include "cluster/probes/reach.h"

/* A bit for each host, from 1; the last one is out of reach of @by. */
struct row {
    unsigned hosts, silent, by;
    bool believed;
};

static void cannot_reach(unsigned host, unsigned by)
{
    w.unreached = (by >> SELF & 1) != 0 ? 1u << host : 0;
    for (unsigned id = 2; id < host; id++) {
        json_decref(w.hosts[id].told);
        w.hosts[id].told =
            (by >> id & 1) != 0 ? json_pack("{s:[i]}", "unreached", (int)host) : json_object();
    }
}

static void more_than_half_are_believed(void **state)
{
    enum { A = 1 << 1, B = 1 << 2, C = 1 << 3, D = 1 << 4 };
    static const struct row rows[] = {
        {5, 0, B | C, false},     {5, 0, A | B, false}, {5, 0, B | C | D, true},
        {5, 0, A | C | D, true},  {5, 0, 0, false},     {5, D, A | B, true},
        {5, D, C, false},         {5, C | D, B, false}, {5, C | D, A | B, true},
        {5, B | C | D, A, false}, {3, 0, A, false},     {3, 0, B, false},
        {3, 0, A | B, true},      {2, 0, A, false},
    };
    unsigned hosts = 0;
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        const struct row *row = &rows[i];
        if (row->hosts != hosts) {
            if (hosts > 0) {
                service_close();
            }
            hosts = row->hosts;
            service_open(hosts, hosts);
        }
        for (unsigned id = 2; id <= hosts; id++) {
            w.hosts[id].silent = (row->silent >> id & 1) != 0;
        }
        cannot_reach(hosts, row->by);
        passes(DOWN_MS + 5000);
        check_int(reach_cut(w.c, hosts), row->believed);
        check(!reach_cut(w.c, SELF));
    }
    service_close();
}

/* A host that does not talk to the leader either is down, which is another matter. */
static void a_host_that_is_silent_is_not_cut_off(void **state)
{
    (void)state;
    service_open(3, 3);
    cannot_reach(3, 1 << 1 | 1 << 2);
    passes(7000);
    check(reach_cut(w.c, 3));
    w.hosts[3].silent = true;
    passes(DOWN_MS + 2000);
    check(!reach_cut(w.c, 3));
    w.hosts[3].silent = false; /* the others have yet to try again, and then still fail */
    for (unsigned ms = 0; ms < 2500; ms += 500) {
        passes(500);
        check(!reach_cut(w.c, 3));
    }
    passes(2500);
    check(reach_cut(w.c, 3));
    service_close();
}

/* After a switch has rebooted, the probes of one host succeed a moment before those of another. */
static void reports_that_are_soon_taken_back_name_no_host(void **state)
{
    (void)state;
    service_open(5, 5);
    for (unsigned ms = 0; ms < 20000; ms += 250) {
        cannot_reach(5, ms % 4000 < 2000 ? 1 << 2 | 1 << 3 | 1 << 4 : 0);
        passes(250);
        check(!reach_cut(w.c, 5));
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(reports_that_are_soon_taken_back_name_no_host),
          cmocka_unit_test(more_than_half_are_believed),
          cmocka_unit_test(a_host_that_is_silent_is_not_cut_off))
