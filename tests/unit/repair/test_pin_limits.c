/* How much room the images take that a host keeps on request, to the byte, and which go first. */
#include "meta/internal.h"
#include "repair/pin_rules.h"
#include "replicators.h"

static struct chunk_id on_one_and_two(unsigned n)
{
    saving(n);
    struct chunk_id id = cluster_store(&c, 1, n, image_size, two, 2);
    activate(n, &id, "[1,2]", "[1,2]");
    return id;
}

static void ask_for(unsigned n, const struct chunk_id *id, int64_t asked_us)
{
    struct chunk_pin pin = {.manifest = *id, .asked_us = asked_us};
    struct chunk_pin_change req = {0};
    (void)str_copy(pin.name, sizeof(pin.name), image_id(n));
    req.pins = &pin;
    req.pin_count = 1;
    check_ok(wait_call(&c.envs[3], chunk_pin_add, &req));
}

/* Host 3 keeps image @n, asked for at that time. */
static struct chunk_id keep(unsigned n, int64_t asked_us)
{
    const uint64_t third[] = {3};
    struct chunk_id id = on_one_and_two(n);
    ask_for(n, &id, asked_us);
    return cluster_store(&c, 3, n, image_size, third, 1);
}

/* The images that have to go, as "2 1", with what that frees. */
static const char *going(int64_t *bytes_out)
{
    static char text[64];
    struct meta_view *view;
    struct chunk_pin *pins;
    size_t count, used = 0;
    check_ok(meta_view_open(fake.meta, &view));
    check_ok(replica_pins_excess(&c.ctx[3], view, &pins, &count, bytes_out));
    meta_view_close(view);
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%d", i > 0 ? " " : "",
                                 atoi(pins[i].name + 24));
    }
    free(pins);
    return text;
}

static void the_least_used_go_until_the_rest_fits(void **state)
{
    (void)state;
    int64_t size = (int64_t)image_size, bytes;
    keep(1, 300);
    keep(2, 100);
    keep(3, 200);
    check_str(going(&bytes), ""); /* there is no limit */
    c.ctx[3].pin_limits.bytes_max = 3 * size;
    check_str(going(&bytes), "");
    check_int(bytes, 0);
    c.ctx[3].pin_limits.bytes_max = 3 * size - 1;
    check_str(going(&bytes), "2");
    check_int(bytes, size);
    c.ctx[3].pin_limits.bytes_max = 2 * size;
    check_str(going(&bytes), "2");
    c.ctx[3].pin_limits.bytes_max = 2 * size - 1;
    check_str(going(&bytes), "2 3");
    chunk_pin_note(c.envs[3].chunks, image_id(2), CHUNK_PIN_READ);
    virtual_sleep(&c.v, 10);
    check_str(going(&bytes), "3 1");
    c.ctx[3].pin_limits.bytes_max = 1;
    check_str(going(&bytes), "3 1 2");
    command("{'op':'image.place','id':'%s','placement':[1,2,3]}", image_id(3));
    check_str(going(&bytes), "1 2"); /* the placement wants the other one here */
    check_int(bytes, 2 * size);
}

static void what_lacks_on_the_disk_counts_like_what_is_too_much(void **state)
{
    (void)state;
    struct chunks_stats s;
    int64_t bytes;
    keep(1, 100);
    keep(2, 200);
    virtual_sleep(&c.v, 5000);
    chunks_stats(c.envs[3].chunks, &s);
    c.ctx[3].pin_limits.free_min = s.available_bytes;
    check_str(going(&bytes), "");
    c.ctx[3].pin_limits.free_min = s.available_bytes + 1;
    check_str(going(&bytes), "1");
    c.ctx[3].pin_limits.free_min = s.available_bytes + (int64_t)image_size + 1;
    check_str(going(&bytes), "1 2");
}

/* Nothing is fetched that would have to go at once. */
static void an_image_is_fetched_only_with_room_to_spare(void **state)
{
    (void)state;
    struct chunks_stats s;
    struct replica_ctx *ctx = &c.ctx[3];
    virtual_sleep(&c.v, 5000);
    chunks_stats(c.envs[3].chunks, &s);
    check(pin_has_room(ctx, (struct stored_bytes){s.available_bytes}));
    check(!pin_has_room(ctx, (struct stored_bytes){s.available_bytes + 1}));
    ctx->pin_limits.free_min = 4000; /* and a quarter of it */
    check(pin_has_room(ctx, (struct stored_bytes){s.available_bytes - 5000}));
    check(!pin_has_room(ctx, (struct stored_bytes){s.available_bytes - 4999}));
    ctx->pin_limits.bytes_max = 100;
    check(pin_has_room(ctx, (struct stored_bytes){100}));
    check(!pin_has_room(ctx, (struct stored_bytes){101}));
}

static void record_room(const struct chunk_id *id, int64_t room)
{
    char hex[65];
    hex_encode(id->bytes, sizeof(id->bytes), hex);
    command("{'op':'image.stored','manifest':'%s','bytes':%lld}", hex, (long long)room);
}

static void the_limits_count_the_room_of_packed_images(void **state)
{
    (void)state;
    int64_t room = (int64_t)image_size / 3, bytes;
    for (unsigned n = 1; n <= 3; n++) {
        struct chunk_id id = keep(n, 100 * n);
        record_room(&id, room);
    }
    c.ctx[3].pin_limits.bytes_max = 3 * room;
    check_str(going(&bytes), "");
    c.ctx[3].pin_limits.bytes_max = room;
    check_str(going(&bytes), "1 2");
    check_int(bytes, 2 * image_size); /* the API reports the images' sizes */
}

static void an_image_is_fetched_if_it_fits_packed(void **state)
{
    (void)state;
    struct chunk_id id = on_one_and_two(1);
    record_room(&id, (int64_t)image_size - 1);
    c.ctx[3].pin_limits.bytes_max = (int64_t)image_size - 1;
    ask_for(1, &id, 100);
    start(3);
    virtual_sleep(&c.v, 60000);
    check(chunk_manifest_here(c.envs[3].chunks, &id));
}

static const struct kv_ops *fake_ops;
static unsigned scans; /* of the images that have some data */

static int scan_counted(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_cursor **out)
{
    scans++;
    return fake_ops->cursor_open(kv, txn, db, out);
}

/* What is here and whole is not checked again: every ten seconds, each image is only looked up to
 * see whether there is room for it, and whether it is wanted here anyway. */
static void a_replicator_with_all_images_rests(void **state)
{
    (void)state;
    struct kv_ops counting = *fake.meta->kv->ops;
    enum { FEW = 2, MANY = 20, ROUNDS = 9 * 6, LOOKS = 2, LOOKS_OF_A_PASS = 5 };
    unsigned counts[2], n = 0;
    fake_ops = fake.meta->kv->ops;
    counting.cursor_open = scan_counted;
    fake.meta->kv->ops = &counting;
    for (unsigned i = 0; i < 2; i++) {
        while (n < (i == 0 ? FEW : MANY)) {
            n++;
            keep(n, 100 * n);
        }
        start(3);
        virtual_sleep(&c.v, 60000);
        uint64_t before = c.v.steps;
        scans = 0;
        virtual_sleep(&c.v, 9 * 60000);
        counts[i] = scans;
        check(c.v.steps - before < 3000);
        check_int(stats(3).fetched_bytes, 0);
        stop(3);
    }
    fake.meta->kv->ops = fake_ops;
    check(counts[1] - counts[0] <= (MANY - FEW) * (ROUNDS * LOOKS + LOOKS_OF_A_PASS));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_replicator_with_all_images_rests), CASE(the_least_used_go_until_the_rest_fits),
          CASE(what_lacks_on_the_disk_counts_like_what_is_too_much),
          CASE(an_image_is_fetched_only_with_room_to_spare),
          CASE(the_limits_count_the_room_of_packed_images),
          CASE(an_image_is_fetched_if_it_fits_packed))
