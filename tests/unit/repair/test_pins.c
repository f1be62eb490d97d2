/* Images that a host keeps on request: which are there after each change of the list, and what
 * happens to them when data is lost or room is short. */
#include "replicators.h"

enum { IMAGES = 4, SOON_MS = 5000 };

static struct chunk_id ids[IMAGES + 1];

/* Images 1 to 4 are on hosts 1 and 2, and belong there. */
static void open_library(void)
{
    for (unsigned n = 1; n <= IMAGES; n++) {
        saving(n);
        ids[n] = cluster_store(&c, 1, n, image_size, two, 2);
        activate(n, &ids[n], "[1,2]", "[1,2]");
    }
}

static void ask(chunk_pin_fn call, unsigned n, const struct chunk_id *manifest)
{
    struct chunk_pin pin = {.manifest = *manifest, .asked_us = loop_wall_us(&c.v.loop)};
    struct chunk_pin_change req = {0};
    (void)str_copy(pin.name, sizeof(pin.name), image_id(n));
    req.pins = &pin;
    req.pin_count = 1;
    check_ok(wait_call(&c.envs[3], call, &req));
}

static bool here(unsigned n)
{
    return chunk_manifest_here(c.envs[3].chunks, &ids[n]);
}

static void what_is_asked_for_is_here_soon_after_each_change(void **state)
{
    /* bit n: image n */
    static const unsigned lists[] = {1 << 2,          1 << 1 | 1 << 2, 1 << 1 | 1 << 2 | 1 << 4,
                                     1 << 2 | 1 << 4, 1 << 2,          1 << 1 | 1 << 3,
                                     1 << 1,          1 << 4,          0,
                                     1 << 3};
    unsigned now = 0;
    (void)state;
    open_library();
    start(3);
    for (size_t i = 0; i < array_len(lists); i++) {
        for (unsigned n = 1; n <= IMAGES; n++) {
            if (((now ^ lists[i]) >> n & 1) != 0) {
                ask((now >> n & 1) != 0 ? chunk_pin_remove : chunk_pin_add, n, &ids[n]);
            }
        }
        now = lists[i];
        virtual_sleep(&c.v, SOON_MS);
        for (unsigned n = 1; n <= IMAGES; n++) {
            check_int(here(n), now >> n & 1);
        }
    }
}

/* The first chunk of image @n is gone from the disk of host 3, and a reader has found that out. */
static void lose_chunk(unsigned n)
{
    char hex[65], path[128];
    uint8_t data[TEST_CHUNK];
    struct chunk_get req = {0};
    for (unsigned i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(n, i);
    }
    digest_of(DIGEST_SHA256, data, TEST_CHUNK, req.id.bytes);
    hex_encode(req.id.bytes, 32, hex);
    (void)snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
    check_ok(fs_unlink(c.envs[3].fs, path));
    req.buffer = data;
    check_code(wait_call(&c.envs[3], chunk_get, &req), TSR_ENOENT);
}

static void a_single_lost_chunk_is_fetched_again(void **state)
{
    (void)state;
    open_library();
    start(3);
    ask(chunk_pin_add, 1, &ids[1]);
    ask(chunk_pin_add, 2, &ids[2]);
    virtual_sleep(&c.v, 2 * SOON_MS);
    check(whole(3, &ids[1], 1) && whole(3, &ids[2], 2));
    uint64_t fetched = stats(3).fetched_bytes;
    lose_chunk(2);
    check(!whole(3, &ids[2], 2));
    virtual_sleep(&c.v, 15000);
    check(whole(3, &ids[1], 1) && whole(3, &ids[2], 2));
    check_int(stats(3).fetched_bytes - fetched, TEST_CHUNK);
}

static void the_data_stays_until_no_image_with_it_is_asked_for(void **state)
{
    struct chunk_pin *pins;
    size_t count;
    (void)state;
    open_library();
    saving(5);
    activate(5, &ids[1], "[1,2]", "[1,2]"); /* the same data as image 1 */
    start(3);
    ask(chunk_pin_add, 1, &ids[1]);
    ask(chunk_pin_add, 5, &ids[1]);
    virtual_sleep(&c.v, SOON_MS);
    check_ok(chunk_pins(c.envs[3].chunks, &pins, &count));
    check_int(count, 2);
    check(pins[0].here_us > 0 && pins[1].here_us > 0);
    free(pins);
    ask(chunk_pin_remove, 1, &ids[1]);
    virtual_sleep(&c.v, 4 * SOON_MS);
    check(whole(3, &ids[1], 1));
    ask(chunk_pin_remove, 5, &ids[1]);
    virtual_sleep(&c.v, SOON_MS);
    check(!here(1));
}

/* The room shows up a while after the data is deleted. Until then no further image has to go. */
static void no_more_go_than_make_the_room(void **state)
{
    struct chunks_stats s;
    (void)state;
    open_library();
    start(3);
    for (unsigned n = 1; n <= 3; n++) {
        ask(chunk_pin_add, n, &ids[n]);
        virtual_sleep(&c.v, SOON_MS);
        check(here(n));
    }
    virtual_sleep(&c.v, 60000);
    chunks_stats(c.envs[3].chunks, &s);
    c.ctx[3].pin_limits.free_min = s.available_bytes + 5 * TEST_CHUNK;
    virtual_sleep(&c.v, 10 * 60000);
    check(!here(1) && here(2) && here(3));
}

static size_t pin_count(void)
{
    struct chunk_pin *pins;
    size_t count;
    check_ok(chunk_pins(c.envs[3].chunks, &pins, &count));
    free(pins);
    return count;
}

/* The zeros of an image take no room, so one image more has to go than its size says. */
static void what_is_still_lacking_is_made_a_minute_later(void **state)
{
    struct chunks_stats s;
    uint64_t went_ms[2] = {0};
    (void)state;
    open_library();
    start(3);
    for (unsigned n = 1; n <= 3; n++) {
        ask(chunk_pin_add, n, &ids[n]);
        virtual_sleep(&c.v, SOON_MS);
    }
    virtual_sleep(&c.v, 60000);
    chunks_stats(c.envs[3].chunks, &s);
    c.ctx[3].pin_limits.free_min = s.available_bytes + 15 * TEST_CHUNK; /* of 17 */
    for (unsigned i = 0; i < 2; i++) {
        while (pin_count() > 2 - i) {
            virtual_sleep(&c.v, 100);
        }
        went_ms[i] = loop_now_ms(&c.v.loop);
    }
    assert_in_range(went_ms[1] - went_ms[0], 59000, 61000);
    virtual_sleep(&c.v, 5 * 60000);
    check_int(pin_count(), 1);
    check(here(3));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(what_is_asked_for_is_here_soon_after_each_change),
          CASE(a_single_lost_chunk_is_fetched_again),
          CASE(the_data_stays_until_no_image_with_it_is_asked_for),
          CASE(no_more_go_than_make_the_room), CASE(what_is_still_lacking_is_made_a_minute_later))
