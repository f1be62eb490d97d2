/* Sparse images of older releases get `stored`. */
#include "service.h"
#include "cluster/backfill_private.h"

enum { MIB = 1 << 20, CHUNKS = 16, WALK_MS = 65000 };

/* The manifest of image N has N chunks with data, and then zeros and repetitions. */
static struct manifest manifest_of(const struct chunk_id *id)
{
    struct manifest m = {.chunk_bytes = MIB,
                         .size = CHUNKS * MIB,
                         .count = CHUNKS,
                         .chunks = calloc(CHUNKS, sizeof(*id))};
    for (unsigned n = 0; n < CHUNKS; n++) {
        m.chunks[n].bytes[0] = (uint8_t)(n < id->bytes[31] ? n + 1 : n % 2);
    }
    return m;
}

static int64_t stored(unsigned n)
{
    struct meta_view *view;
    json_t *record;
    check_ok(meta_view_open(w.s.m, &view));
    check_ok(meta_image_get(view, uuid(n), &record));
    int64_t bytes = json_int(record, "stored", -1);
    json_decref(record);
    meta_view_close(view);
    return bytes;
}

static void it_records_only_sparse_images(void **state)
{
    (void)state;
    service_open(2, 1);
    w.manifest_of = manifest_of;
    for (unsigned n = 1; n <= CHUNKS; n++) {
        image_on(n, CHUNKS, "[1,2]");
    }
    passes(WALK_MS);
    passes(WALK_MS);
    for (unsigned n = 1; n <= CHUNKS; n++) {
        check_int(stored(n), n < CHUNKS ? (int64_t)n * MIB : -1);
    }
    check_int(applied("image.stored"), CHUNKS - 1);
    service_close();
}

static void it_keeps_exact_figures_and_reaches_the_last_image(void **state)
{
    (void)state;
    char prefix[57] = "";
    memset(prefix, 'a', 56);
    service_open(1, 1);
    w.manifest_of = manifest_of;
    image_on(1, CHUNKS, "[1]");
    check_ok(run(&w.s, "{'op':'image.stored','manifest':'%s00000001','bytes':4096}", prefix));
    for (unsigned n = 2; n < 150; n++) {
        create(&w.s, uuid(n));
    }
    image_on(256 + 2, CHUNKS, "[1]");
    passes(WALK_MS);
    check_int(stored(1), 4096);
    check_int(stored(256 + 2), 2 * MIB);
    service_close();
}

static void the_service_can_close_while_a_manifest_is_read(void **state)
{
    (void)state;
    service_open(1, 1);
    w.manifest_of = manifest_of;
    image_on(1, CHUNKS, "[1]");
    uint64_t end = sim_now_ms(w.sim) + WALK_MS;
    while (!w.c->backfill->busy) {
        check(sim_step(w.sim) && sim_now_ms(w.sim) < end);
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(it_records_only_sparse_images),
          cmocka_unit_test(it_keeps_exact_figures_and_reaches_the_last_image),
          cmocka_unit_test(the_service_can_close_while_a_manifest_is_read))
