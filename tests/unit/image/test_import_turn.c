/* Imports that wait for their turn to unpack, and then read their source again. */
#include "web.h"

#include <zstd.h>

#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/image/import_turns.h"

enum { PART = 300000, SIZE = 2 * PART, UNITS = 384 };

static struct import_budget budget;
static struct share_turn other; /* of another project */
static uint8_t disk[SIZE], packed[SIZE + 1000], forged[SIZE + 1000];
static size_t packed_size;

/* A frame that does not state its size, so that it needs its whole window. */
static size_t pack(uint8_t *out, const uint8_t *data, int window_log)
{
    ZSTD_CCtx *z = ZSTD_createCCtx();
    ZSTD_inBuffer from = {data, PART, 0};
    ZSTD_outBuffer to = {out, PART + 500, 0};
    check(!ZSTD_isError(ZSTD_compressStream2(z, &to, &from, ZSTD_e_continue)));
    check_int(ZSTD_compressStream2(z, &to, &from, ZSTD_e_end), 0);
    ZSTD_freeCCtx(z);
    out[5] = (uint8_t)((window_log - 10) << 3);
    return to.pos;
}

static int begin(void **state)
{
    uint64_t seed = 1;
    for (size_t n = 0; n < SIZE; n++) {
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        disk[n] = (uint8_t)(seed >> 56);
    }
    packed_size = pack(packed, disk, 21);
    packed_size += pack(packed + packed_size, disk + PART, 27);
    int rv = open_all(state);
    w.limits.image_size_cap = 100 << 20;
    rules.decompress_max = 10;
    budget.memory = shares_new((struct share_limits){.units = UNITS, .programs = 1});
    image_importer_limit(importer, &budget);
    other = (struct share_turn){0};
    return rv;
}

static int end(void **state)
{
    share_leave(budget.memory, &other, 0);
    int rv = close_all(state);
    shares_free(budget.memory); /* it asserts that all turns have ended */
    return rv;
}

static bool other_asks(unsigned units)
{
    return share_queue(budget.memory, &other, "other", units, SHARE_KEPT, loop_now_ms(w.ctx.loop));
}

static const char *sha512_of(const void *data, size_t size)
{
    static char hex[2 * 64 + 1];
    uint8_t sum[DIGEST_MAX];
    digest_of(DIGEST_SHA512, data, size, sum);
    hex_encode(sum, 64, hex);
    return hex;
}

static void start(const struct page *answers)
{
    struct answer a = {0};
    new_image(answers);
    json_t *body = json_pack("{s:{s:s, s:s, s:b, s:s}}", "method", "name", "web-download", "uri",
                             "http://192.0.2.10/x", "unpack", true, "checksum",
                             sha512_of(packed, packed_size));
    struct image_import_options o = {.caller = &w.owner,
                                     .id = id,
                                     .body = body,
                                     .store_id = "tessera",
                                     .request_id = "r",
                                     .task_type = "api_image_import",
                                     .cb = answer_cb,
                                     .arg = &a};
    image_import_start(&w.ctx, &o);
    json_decref(body);
    check_ok(world_wait(&w, &a));
    json_decref(a.result);
}

static bool says_that_it_waits(void)
{
    json_t *task = last_task(), *shown = image_task_render(task, true);
    bool waits = json_bool(shown, "waiting", false);
    check_int(strcmp(json_str(shown, "message"), IMAGE_TASK_WAITS) == 0, waits);
    json_decref(task);
    json_decref(shown);
    return waits;
}

static void ends_whole(void)
{
    ends("success", "");
    json_t *record = world_record(&w, id);
    check_str(json_str(record, "os_hash_value"), sha512_of(disk, SIZE));
    json_decref(record);
}

static struct page page_of(const uint8_t *data, size_t size, size_t piece, size_t stalls)
{
    return (struct page){
        .status = 200, .data = data, .size = size, .piece = piece, .stalls = stalls};
}

/* The other project leaves no room at all, or none for the second frame. */
static void an_import_waits_without_a_connection_and_says_so(void **state)
{
    (void)state;
    static const unsigned taken[] = {UNITS, UNITS - 60};
    for (size_t n = 0; n < array_len(taken); n++) {
        const struct page answers[] = {page_of(packed, packed_size, 0, 0),
                                       page_of(packed, packed_size, 777, SIZE - 5000)};
        check(other_asks(taken[n]));
        start(answers);
        virtual_sleep(&w.c.v, 60000);
        check(says_that_it_waits() && running == 0 && asked_count == 1);
        share_leave(budget.memory, &other, 0);
        virtual_sleep(&w.c.v, 5000);
        check(!says_that_it_waits());
        go_on();
        ends_whole();
    }
}

/* Each pass stalls at another place, before and behind the earlier ones. */
static void a_stalled_download_gives_way_and_ends_later(void **state)
{
    (void)state;
    const struct page answers[] = {
        page_of(packed, packed_size, 0, 400000), page_of(packed, packed_size, 333, 200000),
        page_of(packed, packed_size, 901, 500000), page_of(packed, packed_size, 650, 0)};
    start(answers);
    for (unsigned pass = 1; pass < array_len(answers); pass++) {
        virtual_sleep(&w.c.v, 600000); /* as long as nobody waits, it may take its time */
        check(asked_count == pass && running == 1);
        check(!other_asks(300));
        virtual_sleep(&w.c.v, SHARE_PATIENCE_MS + 5000);
        check(other.state == SHARE_HELD && running == 0 && says_that_it_waits());
        share_leave(budget.memory, &other, 0);
    }
    ends_whole();
}

/* The vendor's checksum has seen the first bytes only once, so it would not notice. */
static void data_that_changes_meanwhile_is_refused(void **state)
{
    (void)state;
    memcpy(forged, packed, packed_size);
    forged[PART / 2] ^= 1;
    const struct page later[] = {page_of(forged, packed_size, 0, 0), page_of(packed, 9000, 0, 0)};
    for (size_t n = 0; n < array_len(later); n++) {
        const struct page answers[] = {page_of(packed, packed_size, 0, 0), later[n]};
        check(other_asks(UNITS - 60));
        start(answers);
        virtual_sleep(&w.c.v, 10000);
        share_leave(budget.memory, &other, 0);
        ends("failure", "The data changed while the import waited");
    }
}

static void an_import_that_waits_ends_with_its_process(void **state)
{
    (void)state;
    const struct page answers[] = {page_of(packed, packed_size, 0, 0)};
    check(other_asks(UNITS));
    start(answers);
    virtual_sleep(&w.c.v, 10000);
    check(says_that_it_waits());
}

#define T(name) cmocka_unit_test_setup_teardown(name, begin, end)
TEST_MAIN(T(an_import_waits_without_a_connection_and_says_so),
          T(a_stalled_download_gives_way_and_ends_later), T(data_that_changes_meanwhile_is_refused),
          T(an_import_that_waits_ends_with_its_process))
