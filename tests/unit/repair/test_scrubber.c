/* The scrubber: what nobody reads is found and healed, in time, and after a restart where it was.
 */
#include "repair/lost.h"
#include "repair/scrubber/pace.h"
#include "scrubbers.h"

enum { HOUR_MS = 3600 * 1000 };

static struct chunk_id upload_image(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, three, 3);
    activate(n, &id, "[1,2,3]", "[1,2,3]");
    return id;
}

static void path_of(const char *kind, const struct chunk_id *id, char out[128])
{
    char hex[65];
    hex_encode(id->bytes, 32, hex);
    snprintf(out, 128, "/images/%s/%.2s/%s", kind, hex, hex);
}

/* Of chunk @chunk of image @n (not one of zeros). */
static void chunk_file(unsigned n, unsigned chunk, char out[128])
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(n, (uint64_t)chunk * TEST_CHUNK + i);
    }
    digest_of(DIGEST_SHA256, data, sizeof data, id.bytes);
    path_of("chunks", &id, out);
}

static void truncate_file(struct fs *fs, const char *path)
{
    struct fs_file *f;
    check_ok(fs_open(fs, path, FS_WRITE, &f));
    check_ok(fs_truncate(fs, f, 7));
    fs_close(fs, f);
}

/* The bytes of the file are those that its name says. */
static bool is_good(unsigned host, const char *path)
{
    char *data, hex[65];
    size_t size;
    uint8_t is[DIGEST_MAX];
    if (fs_read_file(c.envs[host].fs, path, 1 << 20, &data, &size) != 0) {
        return false;
    }
    digest_of(DIGEST_SHA256, data, size, is);
    free(data);
    hex_encode(is, 32, hex);
    return strcmp(strrchr(path, '/') + 1, hex) == 0;
}

/* Damage of one kind a pass: what heals a replica looks at all of it. */
static void what_nobody_reads_is_found_and_healed(void **state)
{
    char path[128];
    (void)state;
    struct chunk_id id = upload_image(1);
    start(3);
    scrub(HOUR_MS);
    virtual_sleep(&c.v, HOUR_MS - 1000); /* one pass: all is well */
    check_int(scrubbed().last.bad + scrubbed().last.gone, 0);
    check_int(scrubbed().last.objects, 15);
    for (unsigned kind = 0; kind < 4; kind++) {
        chunk_file(1, kind, path);
        if (kind == 0) {
            check(sim_fs_flip(c.envs[3].fs, path, 100, 4));
        } else if (kind == 1) {
            truncate_file(c.envs[3].fs, path);
        } else if (kind == 2) {
            check_ok(fs_unlink(c.envs[3].fs, path));
        } else {
            path_of("manifests", &id, path);
            check(sim_fs_flip(c.envs[3].fs, path, 40, 1));
        }
        check(!is_good(3, path));
        virtual_sleep(&c.v, HOUR_MS);
        check_int(scrubbed().last.bad, kind != 2);
        check_int(scrubbed().last.gone, kind == 2);
        check(is_good(3, path));
    }
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().last.bad + scrubbed().last.gone, 0);
}

static void what_is_damaged_everywhere_is_told(void **state)
{
    char path[128];
    struct chunk_id names[REPLICATOR_LOST_MAX];
    (void)state;
    struct chunk_id id = upload_image(1);
    chunk_file(1, 4, path);
    for (unsigned host = 1; host <= 3; host++) {
        check(sim_fs_flip(c.envs[host].fs, path, 0, 1));
    }
    start(3);
    scrub(HOUR_MS);
    virtual_sleep(&c.v, HOUR_MS + 5 * 60 * 1000);
    check_int(replicator_lost(replicators[3], names), 1);
    check(chunk_id_equal(&names[0], &id));
}

static void a_pass_goes_on_after_a_restart_where_it_was(void **state)
{
    (void)state;
    for (unsigned n = 1; n <= 5; n++) {
        upload_image(n);
    }
    start(3);
    scrub(10 * HOUR_MS);
    virtual_sleep(&c.v, 5 * HOUR_MS);
    struct scrub_stats before = scrubbed();
    check(before.done > 400 && before.done < 700);
    stop_scrub();
    stop(3);
    cluster_store_again(&c, 3);
    virtual_sleep(&c.v, 1000);
    scrub(10 * HOUR_MS);
    virtual_sleep(&c.v, 1000);
    struct scrub_stats after = scrubbed();
    check_int(after.now.begun_us, before.now.begun_us);
    check(after.now.objects + 2 >= before.now.objects); /* it is written once a minute */
    virtual_sleep(&c.v, 5 * HOUR_MS);
    after = scrubbed();
    check_int(after.last.begun_us, before.now.begun_us);
    check_int(after.last.objects, 5 * 14 + 5); /* each once: 14 chunks an image and its manifest */
    check(after.last.ended_us - after.last.begun_us <= 10ll * HOUR_MS * 1000);
}

static void a_pass_that_is_asked_for_begins_at_once(void **state)
{
    (void)state;
    upload_image(1);
    start(3);
    scrub(100 * HOUR_MS);
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().last.ended_us, 0);
    command("{'op':'dir.put','kind':'scrub','id':'request','value':{'asked_at':77}}");
    virtual_sleep(&c.v, 2000);
    int64_t ended = scrubbed().last.ended_us;
    check(ended != 0);
    check_int(scrubbed().last.objects, 15);
    stop_scrub();
    scrub(100 * HOUR_MS); /* the request is still there, and was followed */
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().last.ended_us, ended);
    check_int(scrubbed().now.begun_us, 0);
    check_int(scrubbed().next_us, scrubbed().last.begun_us + 100ll * HOUR_MS * 1000);
}

static void a_host_reads_nothing_while_its_check_is_paused(void **state)
{
    (void)state;
    upload_image(1);
    start(3);
    command("{'op':'dir.put','kind':'scrub_order','id':'3','value':{'paused':true}}");
    command("{'op':'dir.put','kind':'scrub','id':'request','value':{'asked_at':77}}");
    scrub(100 * HOUR_MS);
    virtual_sleep(&c.v, 3 * HOUR_MS);
    check_int(scrubbed().paused, 1);
    check_int(scrubbed().now.objects, 0);
    command("{'op':'dir.put','kind':'scrub_order','id':'2','value':{'paused':false}}");
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().now.objects, 0); /* that was another host's */
    command("{'op':'dir.put','kind':'scrub_order','id':'3','value':{'paused':false}}");
    virtual_sleep(&c.v, 2000);
    check_int(scrubbed().paused, 0);
    check_int(scrubbed().last.objects, 15);
}

static void a_canceled_request_goes_on_at_the_usual_pace(void **state)
{
    (void)state;
    upload_image(1);
    start(3);
    command("{'op':'dir.put','kind':'scrub_order','id':'3','value':{'paused':true}}");
    command("{'op':'dir.put','kind':'scrub','id':'request','value':{'asked_at':77}}");
    scrub(100 * HOUR_MS);
    virtual_sleep(&c.v, 1000);
    check_int(scrubbed().hurry, 1);
    command("{'op':'dir.put','kind':'scrub_order','id':'3','value':{'paused':false,'calm_at':78}}");
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().hurry, 0);
    check(scrubbed().now.begun_us != 0 && scrubbed().now.objects < 15);
}

static void the_cluster_sets_how_long_a_pass_takes(void **state)
{
    (void)state;
    upload_image(1);
    start(3);
    scrub(100 * HOUR_MS);
    virtual_sleep(&c.v, HOUR_MS);
    int64_t begun = scrubbed().now.begun_us;
    check_int(scrubbed().next_us, begun + 100ll * HOUR_MS * 1000);
    command("{'op':'setting.put','name':'scrub_days','value':30}");
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().next_us, begun + 30 * 24ll * HOUR_MS * 1000);
    command("{'op':'setting.put','name':'scrub_days','value':null}");
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().next_us, begun + 100ll * HOUR_MS * 1000);
}

static void without_a_period_only_requests_count(void **state)
{
    (void)state;
    upload_image(1);
    scrub(0);
    virtual_sleep(&c.v, 5 * HOUR_MS);
    check_int(scrubbed().now.begun_us, 0);
    check_int(scrubbed().next_us, 0);
    command("{'op':'dir.put','kind':'scrub','id':'request','value':{'asked_at':1}}");
    virtual_sleep(&c.v, 2000);
    check_int(scrubbed().last.objects, 15);
}

static void while_the_disk_is_away_nothing_is_lost(void **state)
{
    struct chunks_stats s;
    (void)state;
    upload_image(1);
    start(3);
    scrub(HOUR_MS);
    virtual_sleep(&c.v, HOUR_MS / 2);
    sim_fs_away(c.envs[3].fs, true);
    virtual_sleep(&c.v, 2 * HOUR_MS);
    chunks_stats(c.envs[3].chunks, &s);
    check_int(s.lost_count, 0);
    sim_fs_away(c.envs[3].fs, false);
    virtual_sleep(&c.v, HOUR_MS);
    check_int(scrubbed().last.bad + scrubbed().last.gone, 0);
    check(scrubbed().last.ended_us != 0);
}

static int64_t clock_off_us;

static int64_t wall_moved(struct loop *loop)
{
    return virtual_wall(loop) + clock_off_us;
}

/* A pass is planned by the wall clock, because it goes on after a restart. */
static void a_clock_that_is_set_back_stops_nothing(void **state)
{
    (void)state;
    const struct loop_ops *real = c.v.loop.ops;
    struct loop_ops moved = *real;
    moved.wall_us = wall_moved;
    c.v.loop.ops = &moved;
    clock_off_us = 0;
    c.v.now_ns += 100ull * 24 * HOUR_MS * 1000000; /* not near 1970 */
    upload_image(1);
    scrub(HOUR_MS);
    for (unsigned half = 1; half <= 2; half++) { /* in a pass, and after one */
        virtual_sleep(&c.v, half * HOUR_MS / 2);
        int64_t ended = scrubbed().last.ended_us;
        clock_off_us -= 30ll * 24 * HOUR_MS * 1000;
        virtual_sleep(&c.v, HOUR_MS + HOUR_MS / 4);
        check(scrubbed().last.ended_us != ended);
        check_int(scrubbed().last.bad + scrubbed().last.gone, 0);
    }
    stop_scrub();
    c.v.loop.ops = real;
}

static void closing_at_any_moment_ends(void **state)
{
    (void)state;
    upload_image(1);
    command("{'op':'dir.put','kind':'scrub','id':'request','value':{'asked_at':1}}");
    for (unsigned steps = 0; steps < 200; steps++) {
        scrub(0);
        for (unsigned i = 0; i < steps; i++) {
            virtual_step(&c.v, UINT64_MAX);
        }
        stop_scrub();
    }
}

static void the_pace_covers_all_names_in_time(void **state)
{
    struct chunk_id at = {0}, end;
    uint64_t last = 0;
    (void)state;
    memset(&end, 0xff, sizeof end);
    check_int(scrub_pace_due_ms(14ull * 24 * HOUR_MS, &at), 0);
    for (unsigned i = 0; i < 256; i++) {
        at.bytes[0] = (uint8_t)i;
        uint64_t due = scrub_pace_due_ms(14ull * 24 * HOUR_MS, &at);
        check(due >= last);
        last = due;
    }
    check(scrub_pace_due_ms(14ull * 24 * HOUR_MS, &end) < 14ull * 24 * HOUR_MS * 9 / 10);
    check(scrub_pace_due_ms(3650ull * 24 * HOUR_MS, &end) > 3000ull * 24 * HOUR_MS);
    check_int(scrub_pace_done(&end), 999);
    check(scrub_pace_rest_ms(20, true) > 20 && scrub_pace_rest_ms(20, false) < 20);
    check_int(scrub_pace_rest_ms(1u << 31, true), 10000);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, end_all)

TEST_MAIN(CASE(what_nobody_reads_is_found_and_healed), CASE(what_is_damaged_everywhere_is_told),
          CASE(a_pass_goes_on_after_a_restart_where_it_was),
          CASE(a_pass_that_is_asked_for_begins_at_once), CASE(without_a_period_only_requests_count),
          CASE(while_the_disk_is_away_nothing_is_lost),
          CASE(a_clock_that_is_set_back_stops_nothing), CASE(closing_at_any_moment_ends),
          CASE(a_host_reads_nothing_while_its_check_is_paused),
          CASE(a_canceled_request_goes_on_at_the_usual_pace),
          CASE(the_cluster_sets_how_long_a_pass_takes),

          CASE(the_pace_covers_all_names_in_time))
