/* Downloads whose record does not fit the data, and what is noted of a use. */
#include "one_upload.h"

#include "tessera/base/metric.h"

enum { SIZE = 30000 };

static struct world w;
static json_t *record; /* of an image with data */

static int begin(void **state)
{
    (void)state;
    char id[40];
    struct err err = {0};
    uint8_t *data = malloc(SIZE);
    for (size_t i = 0; i < SIZE; i++) {
        data[i] = image_byte(6, i);
    }
    world_open(&w);
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", id);
    check_ok(world_upload(&w, id, data, SIZE, &err));
    free(data);
    record = world_record(&w, id);
    return 0;
}

static int end(void **state)
{
    (void)state;
    json_decref(record);
    world_close(&w);
    return 0;
}

struct get {
    struct image_download *d;
    bool done;
    int status;
    struct image_download_info info;
    struct err err;
    size_t size; /* of the last piece */
};

static void opened(void *arg, int status, const struct image_download_info *info,
                   const struct err *err)
{
    struct get *g = arg;
    g->done = true;
    g->status = status;
    g->info = *info;
    g->err = *err;
}

static void got(void *arg, int status, const struct replica_piece *piece)
{
    struct get *g = arg;
    g->done = true;
    g->status = status;
    g->size = status == 0 ? piece->size : 0;
}

/* Opens it; the caller closes g->d. */
static int get(struct get *g, const struct caller *caller, const char *range)
{
    *g = (struct get){.done = false};
    check_ok(image_download_open(&w.ctx, caller, record, range, false, opened, g, &g->d));
    check(!g->done);
    virtual_until(&w.c.v, &g->done);
    return g->status;
}

/* Reads to the end; returns the number of bytes. */
static size_t rest(struct get *g)
{
    size_t size = 0;
    do {
        g->done = false;
        image_download_next(g->d, got, g);
        virtual_until(&w.c.v, &g->done);
        check_ok(g->status);
        size += g->size;
    } while (g->size > 0);
    return size;
}

static void a_record_that_contradicts_the_data_gives_none(void **state)
{
    (void)state;
    struct get g;
    int64_t failed = metric_get(METRIC_downloads_failed_total);
    check_ok(json_set_int(record, "size", SIZE + 1));
    check_code(get(&g, &w.owner, NULL), TSR_ECORRUPT);
    image_download_close(g.d);
    check_int(metric_get(METRIC_downloads_failed_total), failed + 1);
    check_ok(json_set_str(record, "manifest", "00"));
    check_code(image_download_open(&w.ctx, &w.owner, record, NULL, false, opened, &g, &g.d),
               TSR_ECORRUPT);
    check_int(metric_get(METRIC_downloads_active), 0);
}

static void deactivated_data_is_for_administrators(void **state)
{
    (void)state;
    struct get g;
    check_ok(json_set_str(record, "status", "deactivated"));
    check_code(get(&g, &w.owner, NULL), TSR_EFORBIDDEN);
    image_download_close(g.d);
    check_ok(get(&g, &w.admin, NULL));
    check_int(rest(&g), SIZE);
    image_download_close(g.d);
}

static void downloads_are_counted(void **state)
{
    (void)state;
    struct get g;
    int64_t whole = metric_get(METRIC_downloads_total);
    check_ok(get(&g, &w.owner, "bytes=100-299"));
    check_int(metric_get(METRIC_downloads_active), 1);
    check(g.info.partial);
    check_int(g.info.length, 200);
    check_int(rest(&g), 200);
    check_int(rest(&g), 0); /* the end again, which is the same one */
    image_download_close(g.d);
    check_int(metric_get(METRIC_downloads_active), 0);
    check_int(metric_get(METRIC_downloads_total), whole + 1);
    check_ok(get(&g, &w.owner, NULL)); /* the client leaves */
    image_download_close(g.d);
    check_int(metric_get(METRIC_downloads_total), whole + 1);
}

/* As the server does: each answer asks for the next piece at once. */
struct chain {
    struct image_download *d;
    bool done;
    size_t size;
};

static void chain_got(void *arg, int status, const struct replica_piece *piece)
{
    struct chain *c = arg;
    check_ok(status);
    c->size += piece->size;
    if (piece->size > 0) {
        image_download_next(c->d, chain_got, c);
    } else {
        c->done = true;
    }
}

static void chain_opened(void *arg, int status, const struct image_download_info *info,
                         const struct err *err)
{
    struct chain *c = arg;
    (void)err;
    check_ok(status);
    check_int(info->length, SIZE);
    image_download_next(c->d, chain_got, c);
}

static void each_answer_may_ask_for_the_next_piece(void **state)
{
    (void)state;
    struct chain c = {.size = 0};
    check_ok(image_download_open(&w.ctx, &w.owner, record, NULL, false, chain_opened, &c, &c.d));
    virtual_until(&w.c.v, &c.done);
    check_int(c.size, SIZE);
    image_download_close(c.d);
}

/* The time and number of uses decide which images stay when there is too little room. */
static void the_use_of_a_pinned_image_is_noted(void **state)
{
    (void)state;
    struct get g;
    struct chunks *chunks = w.c.envs[1].chunks;
    struct chunk_pin pin = {.asked_us = 1}, *pins = NULL;
    size_t count = 0;
    const char *hex = json_str_or(record, "manifest", "");
    (void)snprintf(pin.name, sizeof(pin.name), "%s", json_str_or(record, "id", ""));
    check_ok(hex_decode(hex, strlen(hex), pin.manifest.bytes, 32));
    struct chunk_pin_change add = {.pins = &pin, .pin_count = 1};
    check_ok(wait_call(&w.c.envs[1], chunk_pin_add, &add));
    for (int i = 0; i < 2; i++) {
        check_ok(get(&g, &w.owner, NULL));
        image_download_close(g.d);
        cluster_settle(&w.c);
    }
    check_ok(chunk_pins(chunks, &pins, &count));
    check_int(count, 1);
    check_int(pins[0].reads, 2);
    check(pins[0].read_us > 0);
    free(pins);
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

TEST_MAIN(with(a_record_that_contradicts_the_data_gives_none),
          with(deactivated_data_is_for_administrators), with(downloads_are_counted),
          with(each_answer_may_ask_for_the_next_piece), with(the_use_of_a_pinned_image_is_noted))
