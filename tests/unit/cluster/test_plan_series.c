/* The plan keeps the snapshots of a series together, and counts their shared chunks once. */
#include "../meta/fixture.h"
#include "cluster/placement/plan_walk.h"
#include "tessera/repair/room.h"

enum { HOSTS = 5, SERIES = 8, NIGHTS = 6, IMAGES = SERIES * NIGHTS, SIZE = 1000000, ADDED = 20000 };

struct library {
    struct store s;
    struct plan_host hosts[HOSTS];
    unsigned replicas;
    unsigned places[IMAGES + 1]; /* the hosts that stay, as bits */
    uint64_t orders[IMAGES + 1][REPLICA_HOSTS_MAX];
    size_t counts[IMAGES + 1]; /* 0: the last walk has not changed it */
    int64_t bytes;
};

/* Image n belongs to the series of the plain image 1 + (n - 1) % SERIES. All are on hosts 1 and 2.
 */
static void add_night(struct store *s, unsigned n)
{
    char id[40];
    (void)snprintf(id, sizeof(id), "%s", uuid(n));
    check_ok(run(s,
                 "{'op':'image.create','image':{'id':'%s','owner':'p','disk_format':'raw',"
                 "'container_format':'bare'}}",
                 id));
    check_ok(
        run(s, "{'op':'image.saving','id':'%s','session':'s%u','host':1,'kind':'upload'}", id, n));
    check_ok(run(s,
                 "{'op':'image.activate','id':'%s','session':'s%u','manifest':'%064x','size':%d,"
                 "'replicas':[1,2],'placement':[1,2],'write_replicas':1}",
                 id, n, n, SIZE));
    if (n > SERIES) {
        check_ok(run(
            s,
            "{'op':'image.map','id':'%s','manifest':'%064x','length':%d,'series':'%s','added':%d}",
            id, n, SIZE + ADDED, uuid(1 + (n - 1) % SERIES), ADDED));
    }
}

static void open_library(struct library *l)
{
    memset(l, 0, sizeof(*l));
    store_open(&l->s);
    l->replicas = 2;
    for (unsigned n = 1; n <= HOSTS; n++) {
        check_ok(run(&l->s,
                     "{'op':'host.add','name':'host%u','zone':'z','roles':['image','voter'],"
                     "'api_url':'https://h:9292','peer_address':'h:9293','raft_address':'h:9294',"
                     "'version':'1'}",
                     n));
        l->hosts[n - 1] = (struct plan_host){.id = n,
                                             .up = true,
                                             .readable = true,
                                             .steady = true,
                                             .sure = true,
                                             .room = -1,
                                             .capacity = -1};
    }
    for (unsigned n = 1; n <= IMAGES; n++) {
        add_night(&l->s, n);
    }
}

static bool note(void *arg, const struct plan_record *record, const struct plan_change *change)
{
    struct library *l = arg;
    unsigned n = (unsigned)strtoul(record->manifest + 56, NULL, 16);
    l->places[n] = 0;
    for (size_t i = 0; i < change->count; i++) {
        l->places[n] |= 1u << change->placement[i];
    }
    l->counts[n] = change->changed ? change->count : 0;
    memcpy(l->orders[n], change->placement, sizeof(change->placement));
    l->bytes += change->bytes;
    return true;
}

static void carry_out(struct library *l, unsigned n)
{
    struct buf list = {0};
    for (size_t i = 0; i < l->counts[n]; i++) {
        check_ok(buf_printf(&list, "%s%u", i > 0 ? "," : "", (unsigned)l->orders[n][i]));
    }
    check_ok(run(&l->s, "{'op':'image.place','id':'%s','placement':[%s]}", uuid(n), list.data));
    for (unsigned host = 1; host <= HOSTS; host++) {
        check_ok(run(&l->s, "{'op':'image.replica','manifest':'%064x','host':%u,'state':'%s'}", n,
                     host, (l->places[n] >> host & 1) != 0 ? "present" : "missing"));
    }
    buf_free(&list);
}

static struct plan_walk w;

static void walk(struct library *l, bool balance)
{
    int rv = TSR_EAGAIN;
    plan_walk_begin(&w, l->hosts, HOSTS, l->replicas, 1, balance);
    w.whole = true;
    while (rv == TSR_EAGAIN) {
        rv = plan_walk_step(&w, l->s.m, 7, note, l);
    }
    check_ok(rv);
}

/* Walks, and carries the changes out, until there are none. */
static void settle(struct library *l, bool balance)
{
    for (unsigned walks = 0, changes = 1; changes > 0; walks++) {
        check(walks < 10);
        walk(l, balance);
        changes = 0;
        for (unsigned n = 1; n <= IMAGES; n++) {
            if (l->counts[n] > 0) {
                changes++;
                carry_out(l, n);
            }
        }
    }
    plan_walk_end(&w);
}

/* Returns how many series the host has. */
static unsigned together_on(const struct library *l, unsigned host)
{
    unsigned count = 0;
    for (unsigned n = 1; n <= IMAGES; n++) {
        check_int(l->places[n], l->places[1 + (n - 1) % SERIES]);
        count += n <= SERIES && (l->places[n] >> host & 1) != 0;
    }
    return count;
}

static void a_drain_moves_each_series_as_a_whole(void **state)
{
    struct library l;
    (void)state;
    open_library(&l);
    l.hosts[0].leaving = true;
    settle(&l, false);
    check_int(together_on(&l, 1), 0);
    for (unsigned host = 3; host <= HOSTS; host++) {
        check(together_on(&l, host) >= 2);
    }
    check(l.bytes > SERIES * SIZE && l.bytes < 2 * SERIES * SIZE);
    store_close(&l.s);
}

static void a_rebalance_evens_out_whole_series_and_gathers_strays(void **state)
{
    struct library l;
    (void)state;
    open_library(&l);
    l.places[IMAGES] = 1u << 2 | 1u << 5;
    l.counts[IMAGES] = 2;
    memcpy(l.orders[IMAGES], (uint64_t[]){2, 5}, 2 * sizeof(uint64_t));
    carry_out(&l, IMAGES);
    settle(&l, true);
    for (unsigned host = 1; host <= HOSTS; host++) {
        check(together_on(&l, host) >= 2 && together_on(&l, host) <= 4);
    }
    store_close(&l.s);
}

static void a_night_gets_a_third_replica_where_its_series_does_not_fit(void **state)
{
    struct library l;
    unsigned gained = 0;
    (void)state;
    open_library(&l);
    l.replicas = 3;
    l.hosts[3].closed = l.hosts[4].closed = true;
    l.hosts[2].form = SPACE_PLAIN;
    l.hosts[2].capacity = 100 * (int64_t)SIZE;
    l.hosts[2].room = room_behind_line(l.hosts[2].capacity) + SIZE + 2 * (int64_t)ADDED;
    walk(&l, false);
    for (unsigned n = 1; n <= IMAGES; n++) {
        gained += l.places[n] >> 3 & 1;
    }
    check(gained > 0);
    plan_walk_end(&w);
    store_close(&l.s);
}

/* The third night has hardly anything of the others, whose chunks stay all the same. */
static void a_night_that_is_nearly_all_new_adds_to_the_room(void **state)
{
    (void)state;
    static const int64_t added[] = {ADDED, ADDED, SIZE - ADDED, ADDED};
    struct series_table table = {0};
    struct image_data night = {
        .series = "s", .has_manifest = true, .size = 2 * SIZE, .length = 2 * SIZE, .stored = SIZE};
    for (size_t i = 0; i < array_len(added); i++) {
        night.added = added[i];
        series_add(&table, &night);
    }
    check_int(series_bytes(series_find(&table, "", "s")), 2 * SIZE + ADDED);
    series_clear(&table);
}

TEST_MAIN(cmocka_unit_test(a_night_gets_a_third_replica_where_its_series_does_not_fit),
          cmocka_unit_test(a_night_that_is_nearly_all_new_adds_to_the_room),
          cmocka_unit_test(a_drain_moves_each_series_as_a_whole),
          cmocka_unit_test(a_rebalance_evens_out_whole_series_and_gathers_strays))
