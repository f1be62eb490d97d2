/* The comparison and its map, against a plain copy of each night. */
#include "test.h"

#include "image/compare/comparison.h"
#include "nights.h"
#include "tessera/base/digest.h"

enum { SMALL = CHUNK_BYTES_MIN, LARGE = 64 * 1024 };

/* An image as hosts keep it. */
struct kept {
    struct buf bytes, names;
    struct manifest stored;
    bool mapped;
    struct image_map map;
    uint64_t new_bytes;
    unsigned reads; /* of the base's chunks */
};

static void kept_free(struct kept *k)
{
    buf_free(&k->bytes);
    buf_free(&k->names);
    image_map_free(&k->map);
}

static int get(void *arg, uint32_t n, const void **data_out)
{
    const struct kept *k = arg;
    check(n < k->stored.count);
    *data_out = k->bytes.data + (size_t)n * k->stored.chunk_bytes;
    return 0;
}

static struct chunk_id name_of(const void *data, size_t size)
{
    struct chunk_id id = {0};
    if (!sparse_is_zero(data, size)) {
        digest_of(DIGEST_SHA256, data, size, id.bytes);
    }
    return id;
}

static void keep(struct kept *k, const void *data, size_t size)
{
    struct chunk_id id = name_of(data, size);
    check_int(k->bytes.size % k->stored.chunk_bytes, 0); /* only the last may be short */
    check_ok(buf_append(&k->bytes, data, size));
    check_ok(buf_append(&k->names, &id, sizeof(id)));
    k->stored.size = k->bytes.size;
    k->stored.count++;
    k->stored.chunks = (struct chunk_id *)(void *)k->names.data;
}

static size_t chunk_at(const struct buf *file, size_t at, uint32_t chunk_bytes)
{
    return file->size - at < chunk_bytes ? file->size - at : chunk_bytes;
}

static struct kept keep_plain(const struct buf *file, uint32_t chunk_bytes)
{
    struct kept k = {.stored.chunk_bytes = chunk_bytes};
    for (size_t at = 0; at < file->size; at += chunk_bytes) {
        keep(&k, file->data + at, chunk_at(file, at, chunk_bytes));
    }
    return k;
}

/* What happens to the base: NULL, or one in `rate` of its reads fails, or ends the comparison. */
struct trouble {
    struct guest *dice;
    unsigned rate;
};

static int run(struct comparison *c, struct kept *base, struct kept *out, struct trouble *trouble)
{
    const void *lent = NULL;
    for (unsigned steps = 0;; steps++) {
        check(steps < 1000);
        struct comparison_step step = comparison_run(c, lent);
        if (step.status != 0 && step.status != TSR_EAGAIN) {
            return step.status;
        }
        if (step.store.size > 0) {
            struct chunk_id id = name_of(step.store.data, step.store.size);
            check(chunk_id_equal(&id, &step.store.id));
            keep(out, step.store.data, step.store.size);
        }
        if (step.status == 0) {
            return 0;
        }
        lent = NULL;
        if (step.needs && trouble != NULL && guest_below(trouble->dice, trouble->rate) == 0) {
            if (guest_below(trouble->dice, 3) == 0) {
                comparison_suspend(c);
            } else if (guest_below(trouble->dice, 4) == 0 || !comparison_chunk_failed(c)) {
                comparison_drop_base(c);
            }
        } else if (step.needs) {
            out->reads++;
            check_ok(get(base, step.number, &lent));
        }
    }
}

static int finish(struct comparison *c, const struct buf *file, struct kept *base, struct kept *out)
{
    uint8_t md5[16], sha512[64];
    digest_of(DIGEST_MD5, file->data, file->size, md5);
    digest_of(DIGEST_SHA512, file->data, file->size, sha512);
    comparison_finish(c, md5, sha512);
    return run(c, base, out, NULL);
}

/* @k gives exactly the bytes and the manifest of @file. */
static void check_kept(struct kept *k, const struct buf *file)
{
    struct kept plain = keep_plain(file, k->stored.chunk_bytes);
    const struct map_store store = {&k->stored, get, k};
    uint8_t *chunk = malloc(k->stored.chunk_bytes), sha512[64];
    if (k->mapped) {
        check(k->stored.size != file->size);
        check_ok(image_map_read(&store, &k->map));
        digest_of(DIGEST_SHA512, file->data, file->size, sha512);
        check_mem(k->map.sha512, sha512, sizeof(sha512));
    }
    const struct manifest *m = k->mapped ? &k->map.plain : &k->stored;
    check_int(m->size, file->size);
    check_mem(m->chunks, plain.names.data, plain.names.size);
    for (uint32_t n = 0; k->mapped && n < m->count; n++) {
        memset(chunk, 0xee, m->chunk_bytes);
        check_ok(image_map_assemble(&store, &k->map, n, chunk));
        check_mem(chunk, file->data + (size_t)n * m->chunk_bytes, manifest_chunk_size(m, n));
    }
    free(chunk);
    kept_free(&plain);
}

static struct kept compare(struct kept *base, const struct buf *file, struct trouble *trouble)
{
    uint32_t chunk_bytes = base->stored.chunk_bytes;
    struct kept out = {.stored.chunk_bytes = chunk_bytes};
    struct comparison c;
    struct chunk_id meant, is;
    char *encoded = NULL;
    size_t size = 0;
    comparison_init(&c, &base->stored, base->mapped ? &base->map : NULL);
    uint8_t *window = malloc(chunk_bytes);
    c.builder.fresh = malloc(chunk_bytes);
    for (size_t at = 0; at < file->size; at += chunk_bytes) {
        if ((c.base.stored == NULL || c.suspended) && !c.stopped) {
            comparison_stop(&c);
            check_ok(run(&c, base, &out, NULL));
            free(c.builder.fresh);
            c.builder.fresh = NULL;
        } else if (c.suspended && at / chunk_bytes % 3 == 0) {
            comparison_resume(&c);
            c.builder.fresh = malloc(chunk_bytes);
        }
        memset(window, c.stopped ? 0 : 0xee, chunk_bytes);
        memcpy(window, file->data + at, chunk_at(file, at, chunk_bytes));
        comparison_add(&c, window, chunk_at(file, at, chunk_bytes), NULL);
        check_ok(run(&c, base, &out, trouble));
    }
    check_ok(finish(&c, file, base, &out));
    check_ok(map_builder_manifest(&c.builder, &meant));
    check_ok(manifest_encode(&out.stored, &encoded, &size, &is));
    check(chunk_id_equal(&meant, &is));
    out.mapped = !c.builder.is_plain;
    out.new_bytes = c.builder.new_bytes;
    free(encoded);
    free(window);
    free(c.builder.fresh);
    comparison_free(&c);
    check_kept(&out, file);
    return out;
}

/* Replaces @base by the next night. */
static void next_night(struct kept *base, struct buf file, struct trouble *trouble)
{
    struct kept next = compare(base, &file, trouble);
    kept_free(base);
    buf_free(&file);
    *base = next;
}

static struct kept first_night(struct buf file, uint32_t chunk_bytes)
{
    struct kept k = keep_plain(&file, chunk_bytes);
    buf_free(&file);
    return k;
}

/* Wrong tables, a file that ends anywhere, or bytes that have moved. */
static void spoil(struct guest *g, struct buf *file)
{
    size_t cut = guest_below(g, file->size / 2);
    switch (guest_below(g, 10)) {
    case 0:
        for (unsigned n = 0; n < 20; n++) {
            file->data[guest_below(g, file->size < 3 * CLUSTER ? file->size : 3 * CLUSTER)] =
                (char)guest_below(g, 256);
        }
        break;
    case 1:
        file->size -= cut;
        break;
    case 2:
        file->size -= file->size > SMALL ? file->size % SMALL : 0;
        break;
    case 3:
        buf_consume(file, cut);
        break;
    default:
        break;
    }
}

static void any_series_gives_its_own_bytes(void **state)
{
    static const unsigned rates[] = {0, 5, 20, 20, 100, 900};
    const char *more = getenv("SEEDS");
    unsigned mapped = 0, nights = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= (more != NULL ? strtoull(more, NULL, 10) : 60 / test_stride());
         seed++) {
        struct guest g = guest_new(seed, seed % 5 == 0 ? 1 + seed % 13 : 40 + seed * 37 % 260);
        enum snapshot_kind kind = (enum snapshot_kind)(seed % SNAPSHOT_KINDS);
        struct kept k = first_night(guest_snapshot(&g, kind), seed % 4 == 0 ? 4 * SMALL : SMALL);
        for (unsigned night = 0; night < 10; night++, nights++) {
            struct trouble trouble = {&g, 30};
            guest_work(&g, rates[guest_below(&g, array_len(rates))]);
            kind = guest_below(&g, 15) == 0 ? (enum snapshot_kind)guest_below(&g, SNAPSHOT_KINDS)
                                            : kind;
            struct buf file = guest_snapshot(&g, kind);
            spoil(&g, &file);
            next_night(&k, file, guest_below(&g, 4) == 0 ? &trouble : NULL);
            mapped += k.mapped;
        }
        kept_free(&k);
        free(g.disk);
    }
    check(mapped > nights / 2);
}

static void a_night_adds_about_its_changes(void **state)
{
    (void)state;
    for (enum snapshot_kind kind = 0; kind < SNAPSHOT_KINDS; kind++) {
        struct guest g = guest_new(7, 1000);
        struct kept k = first_night(guest_snapshot(&g, kind), SMALL);
        uint64_t whole = k.stored.size;
        for (unsigned night = 0; night < 3; night++) {
            guest_work(&g, 10);
            next_night(&k, guest_snapshot(&g, kind), NULL);
            check(k.mapped && k.new_bytes < whole / 10); /* the map of such chunks is large */
        }
        kept_free(&k);
        free(g.disk);
    }
}

static void a_long_series_stays_compact(void **state)
{
    struct guest g = guest_new(3, 700);
    struct kept k = first_night(guest_snapshot(&g, SNAPSHOT_QCOW2), LARGE);
    (void)state;
    for (unsigned night = 0; night < 100; night++) {
        guest_work(&g, 2);
        next_night(&k, guest_snapshot(&g, SNAPSHOT_QCOW2), NULL);
        check(k.mapped && sparse_bytes(k.bytes.data, k.bytes.size) < 2 * k.map.plain.size);
    }
    kept_free(&k);
    free(g.disk);
}

static void unchanged_and_unrelated_images_stay_plain(void **state)
{
    struct guest g = guest_new(1, 1000), other = guest_new(2, 1000);
    struct kept k = first_night(guest_snapshot(&g, SNAPSHOT_RAW), SMALL);
    (void)state;
    next_night(&k, guest_snapshot(&g, SNAPSHOT_RAW), NULL);
    check(!k.mapped);
    check_int(k.new_bytes, 0);
    next_night(&k, guest_snapshot(&other, SNAPSHOT_RAW), NULL);
    check(!k.mapped);
    check(k.reads < k.stored.count / 4); /* it has soon stopped comparing most of them */
    kept_free(&k);
    free(g.disk);
    free(other.disk);
}

static void the_head_of_a_sparse_image_has_chunks_of_zeros(void **state)
{
    struct guest g = guest_new(1, 2000);
    (void)state;
    memset(g.disk + 2 * SMALL, 0, g.size - 2 * SMALL);
    guest_write(&g, 0, 2 * SMALL);
    struct kept k = first_night(guest_snapshot(&g, SNAPSHOT_RAW), SMALL);
    guest_write(&g, 0, 1);
    next_night(&k, guest_snapshot(&g, SNAPSHOT_RAW), NULL);
    check(k.mapped && chunk_id_is_zero(&k.stored.chunks[k.stored.count - 4]));
    kept_free(&k);
    free(g.disk);
}

enum flaw { FLAW_PAGE, FLAW_FRESH, FLAW_SOURCE, FLAW_ORDER, FLAWS };

static void plant(struct map_builder *b, enum flaw flaw)
{
    struct map_source *sources = (struct map_source *)(void *)b->sources.data;
    if (flaw == FLAW_PAGE) {
        b->pages.data[3] ^= 2;
    } else if (flaw == FLAW_FRESH) {
        b->fresh[0] ^= 1;
    } else if (flaw == FLAW_SOURCE) {
        sources[0].chunk++;
    } else {
        memcpy(b->stored.data, b->stored.data + sizeof(struct chunk_id), sizeof(struct chunk_id));
    }
}

static void a_flaw_in_the_map_fails_its_check(void **state)
{
    struct guest g = guest_new(1, 16);
    (void)state;
    guest_write(&g, 0, g.size);
    struct kept base = first_night(guest_snapshot(&g, SNAPSHOT_RAW), SMALL);
    guest_write(&g, 300, 10);
    struct buf file = guest_snapshot(&g, SNAPSHOT_RAW);
    for (enum flaw flaw = 0; flaw < FLAWS; flaw++) {
        struct kept out = {.stored.chunk_bytes = SMALL};
        struct comparison c;
        uint8_t fresh[SMALL];
        comparison_init(&c, &base.stored, NULL);
        c.builder.fresh = fresh;
        for (size_t at = 0; at < file.size; at += SMALL) {
            comparison_add(&c, file.data + at, chunk_at(&file, at, SMALL), NULL);
            check_ok(run(&c, &base, &out, NULL));
        }
        plant(&c.builder, flaw);
        check_code(finish(&c, &file, &base, &out), TSR_ECORRUPT);
        comparison_free(&c);
        kept_free(&out);
    }
    buf_free(&file);
    kept_free(&base);
    free(g.disk);
}

static void wrong_and_missing_extents_fail_the_check(void **state)
{
    static uint8_t data[SMALL], old[SMALL];
    const struct named_chunk chunk = {data, SMALL, {{1}}}, source = {old, SMALL, {{2}}};
    const struct map_extent right = {0, 0, 100}, wrong = {0, 1, 100};
    struct named_chunk out = {0};
    struct map_builder b;
    (void)state;
    memset(data, 7, 101);
    memset(old, 7, 100);
    map_builder_init(&b, SMALL);
    check_ok(map_builder_begin(&b, &chunk));
    check_code(map_builder_add_old(&b, &source, &wrong, 1, &out), TSR_ECORRUPT);
    check_ok(map_builder_begin(&b, &chunk));
    check_ok(map_builder_add_old(&b, &source, &right, 1, &out));
    check_code(map_builder_end(&b), TSR_ECORRUPT);
    map_builder_free(&b);
}

TEST_MAIN(cmocka_unit_test(any_series_gives_its_own_bytes),
          cmocka_unit_test(a_night_adds_about_its_changes),
          cmocka_unit_test(a_long_series_stays_compact),
          cmocka_unit_test(unchanged_and_unrelated_images_stay_plain),
          cmocka_unit_test(the_head_of_a_sparse_image_has_chunks_of_zeros),
          cmocka_unit_test(a_flaw_in_the_map_fails_its_check),
          cmocka_unit_test(wrong_and_missing_extents_fail_the_check))
