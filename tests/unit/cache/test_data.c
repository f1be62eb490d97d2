#include "data_world.h"

static const char twenty[] = "abcdefghijklmnopqrst";

static void three_images(int64_t bytes_max, int64_t free_min)
{
    world_begin(1, bytes_max, free_min);
    image_make(0, "ABCD", 0);
    image_make(1, "EFGH", 0);
    image_make(2, "IJKL", 0);
    image_make(3, twenty, 0);
}

static void note_holding(void *arg, const struct cache_holding *h)
{
    ((struct cache_holding *)arg)[stored_of(h->image) - w.images] = *h;
}

static struct cache_holding holding(unsigned image)
{
    struct cache_holding all[IMAGES] = {0};
    cache_each_image(w.cache, note_holding, all);
    return all[image];
}

static void warm_first(size_t count)
{
    const char *ids[] = {w.images[0].id, w.images[1].id, w.images[2].id};
    cache_warm(w.cache, ids, count);
}

static void downloads_share_one_fetch_and_a_restart_keeps_it(void **state)
{
    (void)state;
    three_images(0, 0);
    struct client *slow = BEGIN(3, .pause_ms = 300);
    check_ok(GET(3));
    check_ok(client_wait(slow));
    stop();
    start();
    w.manifests_sent = 0;
    check_ok(GET(3));
    check_int(w.sent, 20);
    check_int(w.manifests_sent, 0);
    stop();
    w.o.cluster_id = "another";
    start();
    sim_run_for(w.sim, SECOND);
    check_int(on_disk(3), 0);
    world_end();
}

static void a_range_fetches_only_its_chunks(void **state)
{
    (void)state;
    three_images(0, 0);
    image_make(4, "", 0);
    image_make(5, "000", 7);
    struct client *c = BEGIN(3, .range = "bytes=8191-8192", .if_range = "\"e\"");
    check_ok(client_wait(c));
    check(c->head.partial && c->head.offset == 8191 && c->got == 2);
    check_ok(GET(4));
    check_ok(GET(5));
    check_code(GET(3, .range = "bytes=999999-"), TSR_ERANGE);
    check_int(w.sent, 2);
    c = BEGIN(3, .range = "bytes=1-2", .if_range = "\"old\"");
    check_ok(client_wait(c));
    check_int(c->got, 20 * CHUNK);
    world_end();
}

static void a_new_version_keeps_the_chunks_of_the_one_that_it_evicts(void **state)
{
    (void)state;
    three_images(20, 0);
    image_make(4, "abcXefghijklmnoYqrst", 0);
    check_ok(GET(3));
    check_ok(GET(4));
    check_int(w.sent, 22);
    check(on_disk(4) == 20 && on_disk(3) == 18);
    world_end();
}

static void the_least_recently_read_goes_and_a_warmed_one_last(void **state)
{
    (void)state;
    three_images(8, 0);
    check(GET(0) == 0 && GET(1) == 0 && GET(0) == 0 && GET(2) == 0);
    check(on_disk(0) == 4 && on_disk(1) == 0 && on_disk(2) == 4);
    warm_first(1);
    check_ok(GET(1));
    check(on_disk(0) == 4 && on_disk(1) == 4 && on_disk(2) == 0);
    check_ok(GET(3)); /* over the limit */
    check(on_disk(0) == 4 && on_disk(1) == 4 && on_disk(3) == 0);
    world_end();
}

static void the_next_ordered_image_does_not_wait_for_a_tick(void **state)
{
    (void)state;
    three_images(0, 0);
    uint64_t ticks = w.cache->ticks;
    while (w.cache->ticks == ticks) {
        sim_run_for(w.sim, 1);
    }
    warm_first(3);
    while (w.cache->ticks == ticks + 1) {
        sim_run_for(w.sim, 1);
    }
    check_int(on_disk(0) + on_disk(1) + on_disk(2), 12);
    check_int(w.sent, 12);
    world_end();
}

static void an_image_stays_while_it_is_read(void **state)
{
    (void)state;
    three_images(20, 0);
    struct client *slow = BEGIN(3, .pause_ms = SECOND);
    sim_run_for(w.sim, SECOND);
    check_ok(GET(0));
    cache_drop(w.cache, w.images[3].id);
    sim_run_for(w.sim, SECOND);
    check(on_disk(3) == 20 && on_disk(0) == 0);
    check_ok(client_wait(slow));
    check_int(on_disk(3), 0);
    world_end();
}

static void a_disk_that_others_fill_costs_only_what_is_needed(void **state)
{
    (void)state;
    struct cache_usage usage;
    three_images(0, 100);
    check(GET(0) == 0 && GET(1) == 0);
    sim_fs_limit(w.o.fs, 106 * CHUNK);
    sim_run_for(w.sim, SECOND);
    check(on_disk(0) == 0 && on_disk(1) == 4);
    sim_fs_limit(w.o.fs, 90 * CHUNK);
    check_ok(GET(2));
    cache_usage(w.cache, &usage);
    check(usage.full && usage.bytes == 0 && on_disk(2) == 0);
    world_end();
}

static void a_first_start_on_a_full_disk_recovers(void **state)
{
    (void)state;
    struct cache_usage usage;
    three_images(0, 0);
    stop();
    w.o.dir = "/new";
    sim_fs_limit(w.o.fs, 1);
    start();
    check_ok(GET(0));
    cache_usage(w.cache, &usage);
    check(usage.full && usage.disk == CHUNK_DISK_FINE);
    sim_fs_limit(w.o.fs, DISK);
    sim_run_for(w.sim, SECOND);
    check_ok(GET(0));
    cache_usage(w.cache, &usage);
    check(!usage.full && usage.bytes == 4 * CHUNK);
    world_end();
}

static void a_damaged_chunk_is_fetched_again(void **state)
{
    (void)state;
    three_images(0, 0);
    check_ok(GET(0));
    check(sim_fs_tamper(w.o.fs, chunk_path(0, 0), SIM_FS_OVERWRITE, 9));
    check(sim_fs_tamper(w.o.fs, chunk_path(0, 1), SIM_FS_CUT, 9));
    check(sim_fs_tamper(w.o.fs, chunk_path(0, 2), SIM_FS_REMOVE, 0));
    check(GET(0) == 0 && GET(0) == 0);
    check_int(w.sent, 7);
    check(sim_fs_flip(w.o.fs, chunk_path(0, 3), 9, 1)); /* the file's times stay as they were */
    check(GET(0) == 0 && GET(0) == 0);
    check_int(w.sent, 8);
    world_end();
}

static void a_disk_that_hangs_does_not_stop_downloads(void **state)
{
    (void)state;
    for (int here = 0; here < 2; here++) {
        three_images(0, 0);
        check_ok(here ? GET(3) : 0);
        uint64_t begun = sim_now_ms(w.sim);
        sim_pool_delay(w.o.disk_pool, 1000 * MINUTE, 1000 * MINUTE);
        check_ok(GET(3));
        check(sim_now_ms(w.sim) - begun < 10 * SECOND);
        sim_pool_delay(w.o.disk_pool, 100, 100);
        sim_run_for(w.sim, 3 * MINUTE);
        check_ok(GET(3));
        check_int(on_disk(3), 20);
        world_end();
    }
}

static void without_hosts_only_recent_grants_count(void **state)
{
    (void)state;
    three_images(0, 0);
    w.images[1].is_public = w.images[2].is_public = true;
    check(GET(0) == 0 && GET(1) == 0 && GET(2, .range = "bytes=0-0") == 0);
    hosts_down(true);
    check_code(GET(0), TSR_EUNAVAILABLE);
    check_ok(GET(0, .offline = true));
    check_code(GET(0, .offline = true, .token = "other"), TSR_EUNAVAILABLE);
    check_code(GET(2, .offline = true, .token = "other"), TSR_EUNAVAILABLE);
    check_code(GET(2, .offline = true, .range = "bytes=-1"), TSR_ETIMEOUT);
    sim_run_for(w.sim, 5 * MINUTE);
    check_code(GET(0, .offline = true), TSR_EUNAVAILABLE);
    stop();
    start();
    struct client *c = BEGIN(1, .offline = true, .token = "other");
    check_ok(client_wait(c));
    check(c->head.stale_s > 300);
    sim_run_for(w.sim, 55 * MINUTE);
    check_code(GET(1, .offline = true), TSR_EUNAVAILABLE);
    world_end();
}

static void without_hosts_a_first_chunk_may_take_long_while_it_arrives(void **state)
{
    (void)state;
    enum { CHUNK_SECONDS = 25 };
    three_images(0, 0);
    check_ok(GET(2, .range = "bytes=0-0"));
    sim_peers_bandwidth(w.peers, CHUNK / CHUNK_SECONDS);
    uint64_t begun = sim_now_ms(w.sim);
    check_ok(GET(2, .offline = true, .range = "bytes=-1"));
    check(sim_now_ms(w.sim) - begun > CHUNK_SECONDS * SECOND);
    world_end();
}

static void readings_are_bounded_and_wait_until_they_are_stored(void **state)
{
    (void)state;
    enum { USERS = 6000, KEPT = 5000 };
    three_images(0, 0);
    check_ok(GET(0));
    json_t *first = json_deep_copy(cache_sent_batch(w.cache, loop_wall_us(w.o.loop)));
    const json_t *payload = json_obj(json_array_get(json_arr(first, "readings"), 0), "payload");
    check_int(json_int(payload, "bytes_sent", 0), w.images[0].manifest.size);
    for (int user = 0; user < USERS; user++) {
        json_t *subject = json_pack("{si}", "receiver_user_id", user);
        sent_note(w.cache, w.images[0].id, subject, 1, true);
        json_decref(subject);
    }
    check_int(cache_sent_waiting(w.cache), 1 + KEPT);
    json_t *reply = json_pack("{sb}", "metered", true);
    check(!cache_sent_answered(w.cache, reply) && json_equal(first, cache_sent_batch(w.cache, 1)));
    check_ok(json_set_bool(reply, "sent_stored", true));
    size_t stored = 0;
    for (const json_t *batch; (batch = cache_sent_batch(w.cache, 1)) != NULL;) {
        stored += json_array_size(json_arr(batch, "readings"));
        check(cache_sent_answered(w.cache, reply));
    }
    check_int(stored, 1 + KEPT);
    check_ok(json_set_bool(reply, "metered", false));
    check(cache_sent_answered(w.cache, reply) && GET(0) == 0);
    check_int(cache_sent_waiting(w.cache), 0);
    json_decref(reply);
    json_decref(first);
    world_end();
}

static void a_refusal_also_holds_without_hosts(void **state)
{
    (void)state;
    three_images(0, 0);
    w.images[0].is_public = w.images[1].is_public = true;
    check(GET(0) == 0 && GET(1) == 0 && GET(2) == 0);
    w.images[0].refusal = TSR_EFORBIDDEN;
    w.images[2].refusal = TSR_ENOENT;
    check_code(GET(0, .token = "other"), TSR_EFORBIDDEN);
    check_code(GET(2, .token = "other"), TSR_ENOENT);
    check_ok(GET(2, .offline = true));
    check_code(GET(2), TSR_ENOENT);
    cache_restrict(w.cache, w.images[1].id);
    for (unsigned i = 0; i < 6; i++) {
        if (i == 3) {
            stop();
            start();
        }
        check_code(GET(i % 3, .offline = true), TSR_EUNAVAILABLE);
    }
    world_end();
}

static void a_download_outlives_its_token_or_its_grant(void **state)
{
    (void)state;
    three_images(1, 0);
    w.grant_ms = 3 * SECOND;
    struct client *c = BEGIN(3, .pause_ms = SECOND);
    sim_run_for(w.sim, 500);
    w.tokens_ended = true;
    check_ok(client_wait(c));
    w.tokens_ended = false;
    c = BEGIN(3, .pause_ms = SECOND);
    sim_run_for(w.sim, 500);
    hosts_down(true);
    sim_run_for(w.sim, 9 * MINUTE);
    sim_peers_down(w.peers, 2, false);
    check_ok(client_wait(c));
    world_end();
}

static void a_download_waits_for_busy_hosts_but_not_for_lost_data(void **state)
{
    (void)state;
    three_images(1, 0);
    w.chunk_error = TSR_EBUSY;
    struct client *c = BEGIN(3, .pause_ms = SECOND);
    sim_run_for(w.sim, 2 * MINUTE);
    w.chunk_error = 0;
    sim_run_for(w.sim, 3 * SECOND);
    w.chunk_error = w.images[3].refusal = TSR_ENOENT;
    struct client *late = BEGIN(0);
    sim_run_for(w.sim, 30 * SECOND);
    check(c->status == TSR_ETIMEOUT && c->got > 0);
    check(late->status == TSR_ETIMEOUT && late->got == 0);
    world_end();
}

static void orders_that_do_not_fit_fail_and_do_not_evict_each_other(void **state)
{
    (void)state;
    three_images(8, 0);
    warm_first(3);
    sim_run_for(w.sim, 3 * MINUTE);
    check(holding(0).complete && holding(1).complete && !holding(2).complete);
    check_str(holding(2).failure, "The image does not fit within cache_bytes_max.");
    check_int(w.sent, 8);
    cache_drop(w.cache, w.images[0].id);
    sim_run_for(w.sim, MINUTE);
    check(holding(0).image == NULL && holding(2).complete && holding(2).failure == NULL);
    world_end();
}

static void given(struct peer_call *call, int status, struct peer_bytes head,
                  struct peer_bytes body)
{
    (void)head;
    *(int *)call->arg = status == 0 && body.size == CHUNK ? *(const char *)body.data : status;
}

/* The letter of the chunk that cache 2 gets with a grant for cache @owner, or an error. */
static int neighbour_gets(uint64_t owner, unsigned image, uint32_t n)
{
    struct cache_terms terms = {.cache = PEER_CACHE_BIT | owner,
                                .manifest = w.images[image].name,
                                .ends_us = loop_wall_us(w.o.loop) + 1000000};
    struct cache_grant grant;
    uint8_t head[CACHE_CHUNK_HEAD];
    int result = 0;
    memcpy(terms.image, w.images[image].id, UUID_TEXT);
    check_ok(cache_grant_sign(&w.signer, &terms, &grant));
    cache_chunk_encode(&grant, n, head);
    struct peer_call call = {.host_id = SELF,
                             .type = PEER_CACHE_CHUNK,
                             .head = {head, sizeof head},
                             .cb = given,
                             .arg = &result};
    peer_call_start(sim_peers_net(w.peers, PEER_CACHE_BIT | 2), &call);
    sim_run_for(w.sim, SECOND);
    return result;
}

static void a_neighbour_gets_only_good_chunks_of_its_grant(void **state)
{
    (void)state;
    three_images(0, 0);
    sim_peers_add(w.peers, PEER_CACHE_BIT | 2, sim_loop_new(w.sim, 4), NULL);
    check_ok(GET(3));
    for (uint32_t n = 0; n < 20; n++) {
        check_int(neighbour_gets(2, 3, n), twenty[n]);
    }
    check_code(neighbour_gets(2, 3, 20), TSR_ENOENT);
    check_code(neighbour_gets(2, 0, 0), TSR_ENOENT);
    check_code(neighbour_gets(7, 3, 0), TSR_EFORBIDDEN);
    check(sim_fs_tamper(w.o.fs, chunk_path(3, 0), SIM_FS_OVERWRITE, 9));
    check_code(neighbour_gets(2, 3, 0), TSR_ENOENT);
    world_end();
}

/* --- everything at once --------------------------------------------------------------------- */

enum { CLIENTS = 14, LIMIT = 24, FLOOR = 50 };
static int64_t disk_size;

static unsigned below(uint64_t limit)
{
    return (unsigned)sim_below(w.sim, limit);
}

static void limits_hold_at_each_write(void *arg, enum sim_fs_event event, const char *path)
{
    (void)arg;
    if (event == SIM_FS_WAS_MOVED && strstr(path, "/chunks/") != NULL) {
        int64_t used = (int64_t)sim_fs_used(w.o.fs);
        check(disk_size - used >= FLOOR * CHUNK);
        check(used <= (LIMIT + 2) * CHUNK); /* with the manifests and the catalog */
    }
}

static void cut_the_power(struct client *clients)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        client_leave(&clients[i]);
    }
    stop();
    sim_fs_crash(w.o.fs, sim_random(w.sim), SIM_FS_RANDOM);
    start();
}

static void random_event(struct client *clients)
{
    static const char *const ranges[] = {NULL, NULL, "bytes=5000-", "bytes=1-20000", "bytes=-9000"};
    static const uint64_t pauses[] = {0, 0, 20, 4000};
    struct client *c = &clients[below(CLIENTS)];
    unsigned image = below(IMAGES), dice = below(100);
    check_ok(c->status);
    if (dice < 50 && c->transfer == NULL) {
        *c = (struct client){
            .image = image, .range = ranges[below(5)], .pause_ms = pauses[below(4)]};
        client_start(c);
    } else if (dice < 60) {
        client_leave(c);
    } else if (dice < 68) {
        (void)sim_fs_tamper(w.o.fs, chunk_path(image, below(8)), below(3), 5);
    } else if (dice < 76) {
        disk_size = (FLOOR - 5 + below(60)) * CHUNK;
        sim_fs_limit(w.o.fs, disk_size);
    } else if (dice < 82) {
        cache_drop(w.cache, w.images[image].id);
    } else if (dice < 88) {
        warm_first(below(4));
    } else if (dice < 93) {
        sim_peers_down(w.peers, 1, below(2));
    } else if (dice < 99) {
        sim_fs_fail(w.o.fs, SIM_FS_READ | SIM_FS_WRITE, below(20), below(2) ? TSR_EIO : TSR_ENOSPC,
                    below(4));
    } else {
        cut_the_power(clients);
    }
}

static void random_life(uint64_t seed)
{
    struct client clients[CLIENTS] = {0};
    world_begin(seed, LIMIT, FLOOR);
    disk_size = DISK;
    sim_fs_watch(w.o.fs, limits_hold_at_each_write, NULL);
    for (unsigned i = 0; i < IMAGES; i++) {
        char letters[CHUNKS_MAX] = "";
        for (unsigned n = 3 + below(i == 0 ? 40 : 14); n-- > 0;) {
            letters[n] = (char)(below(8) == 0 ? '0' : 'A' + below(50));
        }
        image_make(i, letters, below(CHUNK));
    }
    for (unsigned step = 0; step < 150; step++) {
        random_event(clients);
        sim_run_for(w.sim, below(seed % 2 == 0 ? 10 : 400));
    }
    sim_fs_fail(w.o.fs, 0, 0, 0, 0);
    for (unsigned i = 0; i < CLIENTS; i++) {
        check_ok(client_wait(&clients[i]));
    }
    for (unsigned i = 0; i < IMAGES; i++) {
        cache_drop(w.cache, w.images[i].id);
    }
    sim_run_for(w.sim, 2 * SECOND);
    check(w.cache->bytes == 0 && w.cache->blobs.count == 0 && list_empty(&w.cache->copies));
    for (unsigned i = 0; i < IMAGES; i++) {
        check_int(on_disk(i), 0);
    }
    world_end();
}

static void every_download_is_right_and_the_limits_hold_whatever_happens(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= (getenv("LONG") != NULL ? 400 : 16); seed += test_stride()) {
        print_message("seed %u\n", (unsigned)seed);
        random_life(seed);
    }
}

static size_t second_host_first(void *arg, uint64_t *out, size_t max)
{
    (void)arg;
    check(max >= 2);
    out[0] = 2;
    out[1] = 1;
    return 2;
}

static void a_host_that_was_ranked_down_is_no_longer_asked_first(void **state)
{
    (void)state;
    three_images(0, 0);
    check_ok(GET(0));
    check(w.cache->granting_host == 1);
    w.cache->o.hosts = second_host_first;
    check_ok(GET(0));
    check(w.cache->granting_host == 2);
    world_end();
}

TEST_MAIN(cmocka_unit_test(a_host_that_was_ranked_down_is_no_longer_asked_first),
          cmocka_unit_test(downloads_share_one_fetch_and_a_restart_keeps_it),
          cmocka_unit_test(a_range_fetches_only_its_chunks),
          cmocka_unit_test(a_new_version_keeps_the_chunks_of_the_one_that_it_evicts),
          cmocka_unit_test(the_least_recently_read_goes_and_a_warmed_one_last),
          cmocka_unit_test(the_next_ordered_image_does_not_wait_for_a_tick),
          cmocka_unit_test(an_image_stays_while_it_is_read),
          cmocka_unit_test(a_disk_that_others_fill_costs_only_what_is_needed),
          cmocka_unit_test(a_first_start_on_a_full_disk_recovers),
          cmocka_unit_test(a_damaged_chunk_is_fetched_again),
          cmocka_unit_test(a_disk_that_hangs_does_not_stop_downloads),
          cmocka_unit_test(without_hosts_only_recent_grants_count),
          cmocka_unit_test(without_hosts_a_first_chunk_may_take_long_while_it_arrives),
          cmocka_unit_test(a_refusal_also_holds_without_hosts),
          cmocka_unit_test(readings_are_bounded_and_wait_until_they_are_stored),
          cmocka_unit_test(a_download_outlives_its_token_or_its_grant),
          cmocka_unit_test(a_download_waits_for_busy_hosts_but_not_for_lost_data),
          cmocka_unit_test(orders_that_do_not_fit_fail_and_do_not_evict_each_other),
          cmocka_unit_test(a_neighbour_gets_only_good_chunks_of_its_grant),
          cmocka_unit_test(every_download_is_right_and_the_limits_hold_whatever_happens))
