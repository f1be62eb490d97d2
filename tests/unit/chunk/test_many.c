/* More of everything than a first guess of the memory for it: manifests, kept images
 * and pieces of uploads are listed whole, and the files make the same index again. */
#include "chunk/chunks.h"
#include "one_host.h"

enum { MANY = 300, UPLOAD = 9 };

static struct chunk_id ids[MANY];

static int setup(void **state)
{
    host_begin(state);
    for (unsigned n = 0; n < MANY; n++) {
        check_ok(env_put(&e, n, n));
        check_ok(env_seal(&e, n, &n, 1, &ids[n]));
        check_ok(env_session_end(&e, n));
    }
    return 0;
}

/* The list has each of @wanted once. */
static void check_list(chunk_list_fn call, const struct chunk_id *wanted)
{
    struct chunk_list req = {0};
    check_ok(wait_call(&e, call, &req));
    check_int(req.count, MANY);
    for (unsigned n = 0; n < MANY; n++) {
        unsigned found = 0;
        for (size_t i = 0; i < req.count; i++) {
            found += chunk_id_equal(&req.ids[i], &wanted[n]);
        }
        check_int(found, 1);
    }
    free(req.ids);
}

static void lose_index(void)
{
    env_close(&e);
    e.kv->ops = e.kv_real;
    kv_close(e.kv);
    check_ok(kv_mem_open(chunk_index_database_count, &e.kv));
    e.kv->ops = &e.kv_ops;
    env_open(&e);
}

static void manifests_are_listed_and_lost_chunks_counted(void **state)
{
    (void)state;
    check_list(chunk_manifest_list, ids);
    lose_index();
    check_list(chunk_manifest_list, ids);
    check_int(stats().manifest_count, MANY);
    check_int(stats().lost_count, 0);
    for (unsigned n = 0; n < MANY; n++) {
        char path[128];
        chunk_path(n, path);
        check_ok(fs_unlink(e.fs, path));
    }
    lose_index();
    check_int(stats().lost_count, MANY);
    check_list(chunk_manifest_list, ids);
}

static struct chunk_pin pins[MANY];

static void keep_all(void)
{
    struct chunk_pin_change req = {0};
    for (unsigned n = 0; n < MANY; n++) {
        pins[n] = (struct chunk_pin){.manifest = ids[n], .asked_us = 1000 + n};
        snprintf(pins[n].name, sizeof(pins[n].name), "%04u", n);
    }
    req.pins = pins;
    req.pin_count = MANY;
    check_ok(wait_call(&e, chunk_pin_add, &req));
}

static void kept_images_are_listed_whole(void **state)
{
    (void)state;
    struct chunk_pin *list;
    size_t count;
    keep_all();
    check_ok(chunk_pins(e.chunks, &list, &count));
    check_int(count, MANY);
    for (unsigned n = 0; n < MANY; n++) {
        check_str(list[n].name, pins[n].name);
        check(chunk_id_equal(&list[n].manifest, &ids[n]));
        check_int(list[n].asked_us, 1000 + n);
    }
    free(list);
}

static void keep_pieces(void)
{
    for (unsigned n = 0; n < MANY; n++) {
        struct chunk_piece_keep req = {0};
        session_id(UPLOAD, req.upload);
        struct chunk_piece piece = {
            .number = n, .size = TEST_CHUNK, .at_us = 1, .manifest = ids[n]};
        req.piece = &piece;
        check_ok(wait_call(&e, chunk_piece_keep, &req));
    }
}

static void pieces_are_listed_whole_and_dropped(void **state)
{
    (void)state;
    uint8_t upload[SESSION_ID_SIZE];
    struct chunk_piece *list;
    size_t count;
    session_id(UPLOAD, upload);
    keep_pieces();
    check_ok(chunk_pieces(e.chunks, upload, &list, &count));
    check_int(count, MANY);
    for (unsigned n = 0; n < MANY; n++) {
        check_int(list[n].number, n);
        check(chunk_id_equal(&list[n].manifest, &ids[n]));
        check(env_in_piece(&e, &ids[n]));
    }
    free(list);
    struct chunk_pieces_drop req = {0};
    session_id(UPLOAD, req.upload);
    check_ok(wait_call(&e, chunk_pieces_drop, &req));
    check_ok(chunk_pieces(e.chunks, upload, &list, &count));
    check_int(count, 0);
    free(list);
    for (unsigned n = 0; n < MANY; n++) {
        check(!env_in_piece(&e, &ids[n]));
    }
}

/* Whoever does not hear of all of them has to look at everything. */
static void seals_are_told_up_to_a_number(void **state)
{
    (void)state;
    enum { MOST = 65536 };
    struct chunk_id *list;
    size_t count;
    check_ok(chunks_sealed_take(e.chunks, &list, &count));
    check_int(count, MANY);
    free(list);
    for (unsigned more = 0; more < 4; more++) {
        for (unsigned n = 0; n < MOST + more % 2; n++) {
            sealed_note(e.chunks, &ids[n % MANY]);
        }
        check_code(chunks_sealed_take(e.chunks, &list, &count), more % 2 != 0 ? TSR_ETOOBIG : 0);
        check_int(count, MOST);
        free(list);
    }
    check_ok(chunks_sealed_take(e.chunks, &list, &count));
    check_int(count, 0);
    free(list);
}

/* From now on a call of the index fails; 0: none. Whether an earlier order has hit. */
static bool fail_index(unsigned after)
{
    e.kv->ops = e.kv_real; /* those of the fixture keep it open */
    bool hit = kv_mem_failed(e.kv);
    (void)kv_mem_fail_after(e.kv, after);
    e.kv->ops = &e.kv_ops;
    return hit;
}

static int list_manifests(size_t *count)
{
    struct chunk_list req = {0};
    int rv = wait_call(&e, chunk_manifest_list, &req);
    *count = req.count;
    free(req.ids);
    return rv;
}

static int list_pins(size_t *count)
{
    struct chunk_pin *list;
    int rv = chunk_pins(e.chunks, &list, count);
    free(list);
    return rv;
}

static int list_pieces(size_t *count)
{
    uint8_t upload[SESSION_ID_SIZE];
    struct chunk_piece *list;
    session_id(UPLOAD, upload);
    int rv = chunk_pieces(e.chunks, upload, &list, count);
    free(list);
    return rv;
}

typedef int (*list_call)(size_t *count);

/* Who takes an error for an empty list drops what is needed. */
static void a_list_is_whole_or_an_error(void **state)
{
    (void)state;
    static const list_call lists[] = {list_manifests, list_pins, list_pieces};
    keep_all();
    keep_pieces();
    for (size_t i = 0; i < array_len(lists); i++) {
        unsigned after = 0;
        bool hit = true;
        for (; hit; after++) {
            size_t count = 0;
            (void)fail_index(after + 1);
            int rv = lists[i](&count);
            hit = fail_index(0);
            check(hit == (rv != 0));
            check_int(count, rv == 0 ? MANY : 0);
        }
        check(after > 2);
    }
}

#define WITH(f) cmocka_unit_test_setup_teardown(f, setup, host_end)
TEST_MAIN(WITH(manifests_are_listed_and_lost_chunks_counted), WITH(kept_images_are_listed_whole),
          WITH(pieces_are_listed_whole_and_dropped), WITH(a_list_is_whole_or_an_error),
          WITH(seals_are_told_up_to_a_number))
