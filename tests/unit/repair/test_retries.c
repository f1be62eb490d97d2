/* When a repair that failed is tried again, and how long half an upload is kept. */
#include "meta/internal.h"
#include "replicators.h"

static void both_sources(bool down)
{
    sim_peers_down(c.peers, 1, down);
    sim_peers_down(c.peers, 2, down);
}

/* Image @n, which host 3 cannot fetch. */
static struct chunk_id wanted_in_vain(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, two, 2);
    both_sources(true);
    activate(n, &id, "[1,2]", "[1,2,3]");
    return id;
}

/* The seconds until the next try has failed; 0: none in ten minutes. */
static unsigned next_failure(void)
{
    uint64_t failed = stats(3).failed, from = loop_now_ms(&c.v.loop);
    for (unsigned n = 0; n < 6000; n++) {
        virtual_sleep(&c.v, 100);
        if (stats(3).failed > failed) {
            return (unsigned)((loop_now_ms(&c.v.loop) - from + 500) / 1000);
        }
    }
    return 0;
}

static void waits_grow(void)
{
    static const unsigned waits[] = {1, 2, 4, 8, 16, 32, 60, 60, 60};
    for (unsigned i = 0; i < array_len(waits); i++) {
        unsigned seconds = next_failure();
        check(seconds >= waits[i] && seconds <= waits[i] + 1);
    }
}

static void the_waits_get_longer_up_to_a_minute(void **state)
{
    (void)state;
    start(3);
    virtual_sleep(&c.v, 1000);
    wanted_in_vain(1);
    check(next_failure() <= 1);
    waits_grow();
    command("{'op':'host.state','id':4,'state':'down'}"); /* a source may have come back */
    check(next_failure() <= 1);
    waits_grow();
    both_sources(false);
    command("{'op':'host.state','id':4,'state':'up'}");
    virtual_sleep(&c.v, 3000);
    check_str(replica_state(1, 3), "present");
    wanted_in_vain(2);
    check(next_failure() <= 1);
    waits_grow();
}

static void begin(unsigned n, const char *kind, struct upload *u)
{
    command("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
            "'container_format':'bare'}}",
            image_id(n));
    command("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'%s'}", image_id(n),
            session_text(n), kind);
    upload_open(u, &c, 1, 100 + n, n, image_size, two, 2, 2);
    while (u->at < image_size / 2) {
        check(upload_step(u, 1));
    }
    cluster_settle(&c);
}

static uint64_t chunks_on(unsigned host)
{
    struct chunks_stats s;
    chunks_stats(c.envs[host].chunks, &s);
    return s.chunk_count;
}

static void what_comes_is_kept_whatever_it_is_for(void **state)
{
    (void)state;
    static const char *const kinds[] = {"upload", "stage", "import"};
    struct upload u[3];
    uint64_t counts[4] = {0};
    start(2);
    for (unsigned i = 0; i < 3; i++) {
        begin(i + 1, kinds[i], &u[i]);
        counts[i + 1] = chunks_on(2);
        check(counts[i + 1] > counts[i]);
    }
    virtual_sleep(&c.v, 60000);
    check_int(chunks_on(2), counts[3]);
    sim_peers_down(c.peers, 1, true);  /* else it goes on using them */
    for (unsigned i = 3; i > 0; i--) { /* the session of each goes alone, after 15 s without use */
        command("{'op':'image.delete','id':'%s'}", image_id(i));
        virtual_sleep(&c.v, 30000);
        check_int(chunks_on(2), counts[i - 1]);
        upload_abort(&u[i - 1]);
    }
}

static void an_upload_that_nobody_names_goes_when_it_is_idle(void **state)
{
    (void)state;
    struct upload u;
    start(2);
    virtual_sleep(&c.v, 30000);
    begin(1, "upload", &u);
    sim_peers_down(c.peers, 1, true);
    command("{'op':'image.delete','id':'%s'}", image_id(1));
    virtual_sleep(&c.v, 14000);
    check(chunks_on(2) > 0);
    virtual_sleep(&c.v, 8000);
    check_int(chunks_on(2), 0);
    upload_abort(&u);
}

/* An index that cannot be read says of no session that it is over. */
static void no_upload_ends_while_the_records_cannot_be_read(void **state)
{
    (void)state;
    struct upload u;
    unsigned failed = 0;
    start(2);
    begin(1, "upload", &u);
    uint64_t count = chunks_on(2);
    sim_peers_down(c.peers, 1, true);
    virtual_sleep(&c.v, 20000);
    for (unsigned after = 1; after < 60; after++) {
        (void)kv_mem_fail_after(fake.meta->kv, after);
        virtual_sleep(&c.v, 5000);
        failed += kv_mem_failed(fake.meta->kv);
        (void)kv_mem_fail_after(fake.meta->kv, 0);
        check_int(chunks_on(2), count);
    }
    check(failed > 10);
    upload_abort(&u);
}

static bool is_not_host_1(void *arg, uint64_t host)
{
    (void)arg;
    return host != 1;
}

/* Each call in vain would cost each image of that host a wait. */
static void a_source_that_is_down_is_asked_last(void **state)
{
    (void)state;
    struct sim_peers_stats calls;
    saving(1);
    saving(2);
    struct chunk_id first = cluster_store(&c, 1, 1, image_size, two, 2);
    struct chunk_id second = cluster_store(&c, 1, 2, image_size, two, 2);
    sim_peers_down(c.peers, 1, true);
    start(3);
    replicator_set_judge(replicators[3], (struct source_judge){.is_good = is_not_host_1});
    activate(1, &first, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 5000);
    check(whole(3, &first, 1));
    sim_peers_stats(c.peers, &calls);
    check_int(calls.refused + calls.lost, 0);

    sim_peers_down(c.peers, 1, false); /* the judge does not know that yet */
    sim_peers_down(c.peers, 2, true);
    activate(2, &second, "[1,2]", "[1,2,3]");
    virtual_sleep(&c.v, 60000);
    check(whole(3, &second, 2));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(the_waits_get_longer_up_to_a_minute), CASE(what_comes_is_kept_whatever_it_is_for),
          CASE(an_upload_that_nobody_names_goes_when_it_is_idle),
          CASE(a_source_that_is_down_is_asked_last),
          CASE(no_upload_ends_while_the_records_cannot_be_read))
