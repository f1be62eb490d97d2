/* The work for four times as many images, counted: it must be about four times as much. */
#include "replicas.h"

#include "replica/wire.h"
#include "tessera/chunk/verify.h"

enum { FEW = 30, MANY = 4 * FEW, SECOND = 1000 };

static const uint64_t both[] = {1, 3};
static struct chunk_id ids[MANY];

static void check_in_proportion(unsigned (*work_for)(unsigned images))
{
    unsigned work[2];
    for (unsigned i = 0; i < 2; i++) {
        setup(NULL);
        work[i] = work_for(i == 0 ? FEW : MANY);
        teardown(NULL);
    }
    print_message("%u for %d images, and %u for %d\n", work[0], FEW, work[1], MANY);
    check(work[0] >= FEW);
    check(work[1] <= work[0] * 9 / 2);
}

/* --- dropping --------------------------------------------------------------------------------- */

static peer_handler_fn serve_reading;
static unsigned readings;

static void count_reading(void *arg, struct peer_request *req)
{
    readings++;
    serve_reading(arg, req);
}

/* The keeper reads much faster than the log records drops, and a reading counts for a minute. */
static unsigned readings_for_drops(unsigned images)
{
    for (unsigned n = 0; n < images; n++) {
        ids[n] = stored(1 + n, both, 2, "[1]");
    }
    serve_reading = w.c.services[1].handlers[PEER_CHECK].fn;
    w.c.services[1].handlers[PEER_CHECK].fn = count_reading;
    readings = 0;
    w.round_trip_ms = 3 * SECOND / 4;
    starts(3);
    for (unsigned n = 0, seconds = 0; n < images; seconds++) {
        check(seconds < 3600);
        virtual_sleep(&w.c.v, SECOND);
        n += env_manifest_has(&w.c.envs[3], &ids[n]) == TSR_ENOENT;
    }
    return readings;
}

static void no_reading_expires_behind_other_drops(void **state)
{
    (void)state;
    check_in_proportion(readings_for_drops);
}

/* --- refilling -------------------------------------------------------------------------------- */

static void loses_chunks(unsigned host, const struct chunk_id *id)
{
    struct chunk_manifest_get get = {.id = *id};
    check_ok(wait_call(&w.c.envs[host], chunk_manifest_get, &get));
    for (uint32_t n = 0; n < get.manifest.count; n++) {
        char hex[65], path[128];
        struct chunk_check req = {.id = get.manifest.chunks[n], .verify = true};
        if (chunk_id_is_zero(&req.id)) {
            continue;
        }
        hex_encode(req.id.bytes, 32, hex);
        snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
        (void)fs_unlink(w.c.envs[host].fs, path); /* a repeated chunk is gone already */
        check_int(wait_call(&w.c.envs[host], chunk_check, &req), TSR_ENOENT);
    }
    manifest_free(&get.manifest);
}

static unsigned rows_read;

static int count_get(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key,
                     struct kv_val *val)
{
    rows_read++;
    return w.c.envs[3].kv_real->get(kv, txn, db, key, val);
}

static int count_move(struct kv *kv, struct kv_cursor *c, enum kv_seek how, struct kv_val *key,
                      struct kv_val *val)
{
    rows_read++;
    return w.c.envs[3].kv_real->cursor_move(kv, c, how, key, val);
}

/* The host has kept its manifests, as after the loss of one of several disks. */
static unsigned rows_for_refill(unsigned images)
{
    for (unsigned n = 0; n < images; n++) {
        ids[n] = stored(1 + n, both, 2, "[1,3]");
        loses_chunks(3, &ids[n]);
    }
    w.c.envs[3].kv_ops.get = count_get;
    w.c.envs[3].kv_ops.cursor_move = count_move;
    rows_read = 0;
    starts(3);
    virtual_sleep(&w.c.v, 60 * SECOND);
    struct chunks_stats stats;
    chunks_stats(w.c.envs[3].chunks, &stats);
    check_int(stats.lost_count, 0);
    return rows_read;
}

static void a_repair_looks_only_at_its_own_lost_chunks(void **state)
{
    (void)state;
    check_in_proportion(rows_for_refill);
}

TEST_MAIN(cmocka_unit_test(no_reading_expires_behind_other_drops),
          cmocka_unit_test(a_repair_looks_only_at_its_own_lost_chunks))
