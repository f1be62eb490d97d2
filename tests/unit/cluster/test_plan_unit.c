/* The plan treats images with one manifest as one unit. The tests carry its changes out on a real
 * store, and keep their own account of the disks, which they compare with the plan's figures. */
#include "../meta/fixture.h"
#include "cluster/placement/plan_walk.h"
#include "tessera/base/log.h"

enum {
    HOSTS = 6,
    CONTENTS = 16,
    IMAGES = 4 * CONTENTS,
    SIZE = 1000000,
    LARGEST = 4 * SIZE,
    SEEDS = 150
};

/* Hosts, contents and images are numbered from 1. Sets of hosts are bits. */
struct library {
    struct store s;
    struct plan_host hosts[HOSTS];
    unsigned host_count, replicas, image_count;
    struct content {
        int64_t size;
        unsigned disks;
    } contents[CONTENTS + 1];
    struct image {
        char id[40];
        unsigned content, wanted, placed, recorded;
        struct plan_change change;
    } images[IMAGES + 1];
    int64_t planned_bytes, fetched_bytes;
    unsigned planned_copies;
    bool has_mixed_sizes;
};

static struct library l;
static struct plan_walk w;
static uint64_t drawn;

static unsigned draw(unsigned below)
{
    drawn = drawn * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(drawn >> 33) % below;
}

static unsigned count_of(unsigned hosts)
{
    return (unsigned)__builtin_popcount(hosts);
}

static void open_library(unsigned hosts, unsigned replicas)
{
    memset(&l, 0, sizeof(l));
    log_set_level(LOG_WARN);
    store_open(&l.s);
    l.host_count = hosts;
    l.replicas = replicas;
    for (unsigned n = 1; n <= hosts; n++) {
        check_ok(run(&l.s,
                     "{'op':'host.add','name':'host%u','zone':'z','roles':['image','voter'],"
                     "'api_url':'https://h:9292','peer_address':'h:9293','raft_address':'h:9294',"
                     "'version':'1'}",
                     n));
        l.hosts[n - 1] = (struct plan_host){.id = n,
                                            .up = true,
                                            .readable = true,
                                            .steady = true,
                                            .sure = true,
                                            .room = -1,
                                            .capacity = -1};
    }
    for (unsigned n = 1; n <= CONTENTS; n++) {
        l.contents[n].size = SIZE;
    }
}

static void close_library(void)
{
    plan_walk_end(&w);
    store_close(&l.s);
}

/* @hosts is a list such as "3,1". */
static struct image *upload(unsigned content, const char *hosts)
{
    unsigned n = ++l.image_count;
    struct image *image = &l.images[n];
    (void)snprintf(image->id, sizeof(image->id), "%s", uuid(n));
    image->content = content;
    for (const char *at = hosts; *at != '\0'; at++) {
        image->placed |= *at != ',' ? 1u << (*at - '0') : 0;
    }
    image->recorded = image->placed;
    l.contents[content].disks |= image->placed;
    check_ok(run(&l.s,
                 "{'op':'image.create','image':{'id':'%s','owner':'p','disk_format':'raw',"
                 "'container_format':'bare'}}",
                 image->id));
    check_ok(run(&l.s, "{'op':'image.saving','id':'%s','session':'s%u','host':1,'kind':'upload'}",
                 image->id, n));
    check_ok(run(&l.s,
                 "{'op':'image.activate','id':'%s','session':'s%u','manifest':'%064x','size':%lld,"
                 "'replicas':[%s],'placement':[%s],'write_replicas':1}",
                 image->id, n, content, (long long)l.contents[content].size, hosts, hosts));
    return image;
}

static void set_replicas(struct image *image, unsigned wanted)
{
    image->wanted = wanted;
    check_ok(run(&l.s, "{'op':'image.replicas','id':'%s','count':%u}", image->id, wanted));
}

/* Twelve originals, and then their copies in another order. */
static void upload_with_copies(const char *originals, const char *copies)
{
    for (unsigned n = 0; n < 24; n++) {
        (void)upload(n < 12 ? 1 + n : 1 + n * 5 % 12, n < 12 ? originals : copies);
    }
}

static bool note(void *arg, const struct plan_record *record, const struct plan_change *change)
{
    (void)arg;
    for (unsigned n = 1; n <= l.image_count; n++) {
        if (strcmp(l.images[n].id, record->id) == 0) {
            l.images[n].change = *change;
        }
    }
    l.planned_bytes += change->bytes;
    l.planned_copies += change->copies;
    return true;
}

static void walk(bool balance)
{
    int rv = TSR_EAGAIN;
    l.planned_bytes = 0;
    l.planned_copies = 0;
    for (unsigned n = 1; n <= l.image_count; n++) {
        l.images[n].change.changed = false;
    }
    plan_walk_begin(&w, l.hosts, l.host_count, l.replicas, 1, balance);
    while (rv == TSR_EAGAIN) {
        rv = plan_walk_step(&w, l.s.m, 7, note, NULL);
    }
    check_ok(rv);
}

static unsigned wanted_by(const struct image *image)
{
    return image->wanted != 0 ? image->wanted : l.replicas;
}

static void place(struct image *image)
{
    struct buf list = {0};
    unsigned had = count_of(image->placed & image->recorded);
    image->placed = 0;
    for (size_t i = 0; i < image->change.count; i++) {
        check_ok(buf_printf(&list, "%s%u", i > 0 ? "," : "", (unsigned)image->change.placement[i]));
        image->placed |= 1u << image->change.placement[i];
    }
    /* No change costs a replica that the image needs. */
    check(count_of(image->placed & image->recorded) >=
          (had < wanted_by(image) ? had : wanted_by(image)));
    check_ok(run(&l.s, "{'op':'image.place','id':'%s','placement':[%s]}", image->id, list.data));
    buf_free(&list);
}

/* As a real one, the host keeps the data while any image is placed there, and reports by manifest.
 */
static void replicate(unsigned content, unsigned host)
{
    struct content *c = &l.contents[content];
    unsigned bit = 1u << host, placed = 0, unrecorded = 0;
    for (const struct image *image = l.images + 1; image <= l.images + l.image_count; image++) {
        placed |= image->content == content ? image->placed & bit : 0;
        unrecorded |= image->content == content ? image->placed & ~image->recorded & bit : 0;
    }
    if (l.hosts[host - 1].lost || (unrecorded == 0 && placed == (c->disks & bit))) {
        return;
    }
    l.fetched_bytes += (c->disks & bit) == 0 ? c->size : 0;
    c->disks = (c->disks & ~bit) | placed;
    check_ok(run(&l.s, "{'op':'image.replica','manifest':'%064x','host':%u,'state':'%s'}", content,
                 host, placed != 0 ? "present" : "missing"));
    for (struct image *image = l.images + 1; image <= l.images + l.image_count; image++) {
        if (image->content == content) {
            image->recorded = (image->recorded & ~bit) | placed;
        }
    }
}

/* Carries out the last walk, and returns whether it has changed anything. */
static bool carry_out(void)
{
    bool changed = false;
    for (struct image *image = l.images + 1; image <= l.images + l.image_count; image++) {
        if (image->change.changed) {
            changed = true;
            place(image);
        }
    }
    for (unsigned content = 1; content <= CONTENTS; content++) {
        for (unsigned host = 1; host <= l.host_count; host++) {
            replicate(content, host);
        }
    }
    return changed;
}

static void settle(bool balance)
{
    unsigned walks = 0;
    do {
        check(walks++ < 10);
        walk(balance);
    } while (carry_out());
}

static int64_t bytes_on(unsigned host)
{
    int64_t bytes = 0;
    for (unsigned n = 1; n <= CONTENTS; n++) {
        bytes += (l.contents[n].disks >> host & 1) * l.contents[n].size;
    }
    return bytes;
}

/* No content is on more hosts than one of its images wants. */
static void check_together(void)
{
    unsigned most[CONTENTS + 1] = {0};
    for (const struct image *image = l.images + 1; image <= l.images + l.image_count; image++) {
        check_int(count_of(image->placed), wanted_by(image));
        most[image->content] =
            wanted_by(image) > most[image->content] ? wanted_by(image) : most[image->content];
    }
    for (unsigned n = 1; n <= CONTENTS; n++) {
        check_int(count_of(l.contents[n].disks), most[n]);
    }
}

/* Runs a rebalance as an operator's order does, and compares the disks with its first plan. They
 * must be equal if all images have one size. Otherwise a large image can take a host beyond its
 * share, and a later walk evens that out with a smaller one, as it does without any copies. */
static void rebalance_as_planned(void)
{
    int64_t slack = l.has_mixed_sizes ? LARGEST : 0;
    int64_t promised[HOSTS] = {0};
    walk(true);
    int64_t to_fetch = l.planned_bytes;
    for (unsigned i = 0; i < l.host_count; i++) {
        check_int(w.plan.loads[i].before, bytes_on(i + 1));
        promised[i] = w.plan.loads[i].used;
        l.hosts[i].left_out = !w.plan.loads[i].receives;
    }
    l.fetched_bytes = 0;
    bool changed = carry_out();
    check_int(changed, l.planned_copies > 0); /* the command starts no plan without copies */
    settle(true);
    for (unsigned i = 0; i < l.host_count; i++) {
        assert_in_range(llabs(bytes_on(i + 1) - promised[i]), 0, slack);
        l.hosts[i].left_out = false;
    }
    assert_in_range(l.fetched_bytes, to_fetch, to_fetch + slack);
}

static void a_fourth_host_takes_a_quarter(void **state)
{
    (void)state;
    open_library(4, 3);
    upload_with_copies("1,2,3", "3,1,2");
    rebalance_as_planned();
    for (unsigned host = 1; host <= 4; host++) {
        check_int(bytes_on(host), 9 * SIZE);
    }
    close_library();
}

static void only_a_rebalance_gathers_also_on_even_and_full_hosts(void **state)
{
    (void)state;
    open_library(4, 2);
    upload_with_copies("1,2", "3,4");
    for (unsigned i = 0; i < 4; i++) {
        l.hosts[i].room = 0;
    }
    walk(false);
    check(!carry_out());
    rebalance_as_planned();
    check_together();
    check_int(l.fetched_bytes, 0);
    close_library();
}

/* The record of each image names the other one's host, which will never delete its replica. */
static void an_image_returns_to_a_host_that_keeps_its_data(void **state)
{
    (void)state;
    open_library(3, 2);
    struct image *original = upload(1, "1,2"), *copy = upload(1, "1,3");
    for (unsigned host = 2; host <= 3; host++) {
        check_ok(run(&l.s, "{'op':'image.replica','manifest':'%064x','host':%u,'state':'present'}",
                     1, host));
    }
    original->recorded = copy->recorded = l.contents[1].disks;
    rebalance_as_planned();
    check_together();
    close_library();
}

static void a_drain_needs_room_for_the_data_once(void **state)
{
    (void)state;
    open_library(5, 3);
    upload_with_copies("1,2,3", "3,1,2");
    l.hosts[2].leaving = l.hosts[2].closed = true;
    l.hosts[3].room = l.hosts[4].room = 6 * (int64_t)SIZE;
    walk(false);
    check_int(w.plan.loads[2].held_bytes, 12 * SIZE);
    check_int(l.planned_bytes, 12 * SIZE);
    check_int(l.planned_copies, 24);
    settle(false);
    check_together();
    check_int(bytes_on(4), 6 * SIZE);
    check_int(bytes_on(5), 6 * SIZE);
    close_library();
}

static void missing_room_is_counted_once(void **state)
{
    (void)state;
    open_library(3, 2);
    upload_with_copies("1,2", "2,1");
    l.hosts[0].leaving = l.hosts[0].closed = true;
    l.hosts[2].room = 0;
    walk(false);
    check_int(plan_missing(&w.plan, 2).n, 12 * SIZE);
    close_library();
}

static void a_repair_and_the_return_of_the_host_keep_copies_together(void **state)
{
    (void)state;
    open_library(5, 3);
    upload_with_copies("1,2,3", "3,1,2");
    l.hosts[2].lost = true;
    l.hosts[2].up = l.hosts[2].sure = false;
    settle(false);
    check_int(l.fetched_bytes, 12 * SIZE);
    l.hosts[2].lost = false;
    l.hosts[2].up = l.hosts[2].sure = true;
    settle(false);
    check_together();
    close_library();
}

static void copies_enter_a_new_zone_together(void **state)
{
    (void)state;
    open_library(5, 3);
    upload_with_copies("1,2,3", "3,1,2");
    l.hosts[3].zone[0] = l.hosts[4].zone[0] = 'b';
    settle(false);
    check_together();
    check_int(bytes_on(4) + bytes_on(5), 12 * SIZE);
    close_library();
}

/* Contents 1 to 4 are the first snapshots of four series, and 5 to 8 their second ones. */
static void the_copy_of_a_first_snapshot_moves_with_the_series(void **state)
{
    (void)state;
    open_library(4, 2);
    for (unsigned n = 1; n <= 12; n++) {
        struct image *image = upload(n <= 8 ? n : 13 - n, "1,2");
        if (n > 4 && n <= 8) {
            check_ok(run(&l.s,
                         "{'op':'image.map','id':'%s','manifest':'%064x','length':%d,'series':'%s',"
                         "'added':1000}",
                         image->id, n, SIZE + 1000, l.images[n - 4].id));
        }
    }
    settle(true);
    check_together();
    for (unsigned n = 1; n <= 4; n++) {
        check_int(l.contents[n].disks, l.contents[n + 4].disks);
    }
    check(bytes_on(3) > 0 && bytes_on(4) > 0);
    close_library();
}

/* --- libraries drawn at random -------------------------------------------------------------- */

static void upload_anywhere(unsigned content, unsigned wanted)
{
    char hosts[2 * HOSTS + 1] = "";
    unsigned chosen = 0;
    for (size_t at = 0; count_of(chosen) < wanted;) {
        unsigned host = 1 + draw(l.host_count - 1); /* the last one is new */
        if ((chosen >> host & 1) == 0) {
            at += (size_t)snprintf(hosts + at, sizeof(hosts) - at, "%s%u", at > 0 ? "," : "", host);
            chosen |= 1u << host;
        }
    }
    struct image *image = upload(content, hosts);
    if (wanted != l.replicas) {
        set_replicas(image, wanted);
    }
}

static void draw_library(void)
{
    unsigned hosts = 4 + draw(HOSTS - 3), zones = 1 + draw(3);
    open_library(hosts, 1 + draw(3));
    for (unsigned i = 0; i < hosts; i++) {
        l.hosts[i].zone[0] = (char)('a' + draw(zones));
        l.hosts[i].capacity = (100 + draw(200)) * (int64_t)SIZE;
    }
    l.has_mixed_sizes = draw(3) == 0;
    for (unsigned n = 1; n <= CONTENTS && l.has_mixed_sizes; n++) {
        l.contents[n].size = (1 + draw(LARGEST / SIZE)) * (int64_t)SIZE;
    }
    for (unsigned count = 10 + draw(30); count > 0; count--) {
        unsigned content = 1 + draw(CONTENTS);
        upload_anywhere(content, draw(6) == 0 ? 1 + draw(3) : l.replicas);
    }
    settle(false);
}

static unsigned zones_of(unsigned hosts)
{
    unsigned zones = 0;
    for (unsigned i = 0; i < l.host_count; i++) {
        zones |= (hosts >> (i + 1) & 1) << (l.hosts[i].zone[0] - 'a');
    }
    return count_of(zones);
}

static void any_rebalance_gathers_and_does_what_its_plan_says(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        drawn = seed;
        draw_library();
        rebalance_as_planned();
        check_together();
        unsigned zones = zones_of(~0u);
        for (const struct image *image = l.images + 1; image <= l.images + l.image_count; image++) {
            check_int(zones_of(image->placed), wanted_by(image) < zones ? wanted_by(image) : zones);
        }
        settle(true); /* the moves come to an end */
        check_together();
        close_library();
    }
}

TEST_MAIN(cmocka_unit_test(a_fourth_host_takes_a_quarter),
          cmocka_unit_test(only_a_rebalance_gathers_also_on_even_and_full_hosts),
          cmocka_unit_test(an_image_returns_to_a_host_that_keeps_its_data),
          cmocka_unit_test(a_drain_needs_room_for_the_data_once),
          cmocka_unit_test(missing_room_is_counted_once),
          cmocka_unit_test(a_repair_and_the_return_of_the_host_keep_copies_together),
          cmocka_unit_test(copies_enter_a_new_zone_together),
          cmocka_unit_test(the_copy_of_a_first_snapshot_moves_with_the_series),
          cmocka_unit_test(any_rebalance_gathers_and_does_what_its_plan_says))
