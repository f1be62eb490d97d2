/* Pieces of uploads: what they hold, whatever fails or is lost meanwhile. */
#include "chunk/index.h"
#include "one_host.h"

const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
    return "detect_leaks=0"; /* a power cut forgets what the process had in memory */
}

/* A sealed manifest of one chunk, under a session that ends when the piece is kept. */
static struct chunk_id sealed(unsigned session, unsigned n)
{
    struct chunk_id id;
    check_ok(env_put(&e, session, n));
    check_ok(env_seal(&e, session, &n, 1, &id));
    return id;
}

static int keep(unsigned upload, uint32_t number, const struct chunk_id *manifest, int64_t at_us)
{
    struct chunk_piece_keep req = {0};
    session_id(upload, req.upload);
    struct chunk_piece piece = {
        .number = number, .size = TEST_CHUNK, .at_us = at_us, .manifest = *manifest};
    memset(piece.sha256, (int)number, sizeof(piece.sha256));
    req.piece = &piece;
    return wait_call(&e, chunk_piece_keep, &req);
}

static int drop_all(unsigned upload)
{
    struct chunk_pieces_drop req = {0};
    session_id(upload, req.upload);
    return wait_call(&e, chunk_pieces_drop, &req);
}

/* The numbers of an upload's pieces: "0 2 7". */
static const char *listed(unsigned upload)
{
    static char text[256];
    uint8_t id[SESSION_ID_SIZE];
    struct chunk_piece *pieces;
    size_t count, at = 0;
    session_id(upload, id);
    check_ok(chunk_pieces(e.chunks, id, &pieces, &count));
    text[0] = '\0';
    for (size_t i = 0; i < count && at < sizeof(text) - 16; i++) {
        at += (size_t)snprintf(text + at, sizeof(text) - at, "%s%u", i > 0 ? " " : "",
                               pieces[i].number);
        check_int(pieces[i].sha256[0], pieces[i].number & 0xff);
        check_int(pieces[i].size, TEST_CHUNK);
    }
    free(pieces);
    return text;
}

static struct chunk_id first_manifest(unsigned upload)
{
    uint8_t id[SESSION_ID_SIZE];
    struct chunk_piece *pieces;
    size_t count;
    session_id(upload, id);
    check_ok(chunk_pieces(e.chunks, id, &pieces, &count));
    check(count > 0);
    struct chunk_id manifest = pieces[0].manifest;
    free(pieces);
    return manifest;
}

static void a_piece_keeps_its_data_until_its_upload_is_over(void **state)
{
    (void)state;
    struct chunk_id id = sealed(1, 5);
    check_ok(keep(9, 3, &id, 100));
    check_ok(env_session_end(&e, 1));
    check(env_in_piece(&e, &id));
    check_code(env_manifest_mark(&e, &id), TSR_EBUSY);
    check_code(env_manifest_drop(&e, &id), TSR_EBUSY);
    env_collect(&e);
    check_ok(env_get(&e, 5));

    check_ok(drop_all(9));
    check_str(listed(9), "");
    check(!env_in_piece(&e, &id));
    struct chunk_id *ids;
    size_t count;
    check_ok(chunks_sealed_take(e.chunks, &ids, &count)); /* whoever drops replicas is told */
    check(count > 0 && chunk_id_equal(&ids[0], &id));
    free(ids);
    check_ok(env_manifest_drop(&e, &id));
    env_collect(&e);
    check(!env_has_file(&e, 5));
}

static void what_is_not_sealed_here_is_no_piece(void **state)
{
    (void)state;
    struct chunk_id id = content_id(5);
    check_code(keep(9, 0, &id, 100), TSR_ENOENT);
    check_str(listed(9), "");
}

static void the_newer_of_two_counts_in_whichever_order_they_come(void **state)
{
    (void)state;
    struct chunk_id old = sealed(1, 1), newer = sealed(2, 2);
    check_ok(keep(9, 0, &newer, 200));
    check_ok(keep(9, 0, &old, 100));
    check_ok(keep(8, 0, &old, 100));
    check_ok(keep(8, 0, &newer, 200));
    check_ok(keep(8, 0, &newer, 200)); /* again */
    struct chunk_id a = first_manifest(9), b = first_manifest(8);
    check(chunk_id_equal(&a, &newer) && chunk_id_equal(&b, &newer));
    check_ok(env_session_end(&e, 1));
    check_ok(env_session_end(&e, 2));
    check_ok(env_manifest_drop(&e, &old));
    check_ok(drop_all(8));
    check_code(env_manifest_drop(&e, &newer), TSR_EBUSY); /* of upload 9 */
    check_ok(drop_all(9));
    check_ok(env_manifest_drop(&e, &newer));
}

/* Both hosts of a piece must keep the same one. */
static void of_two_of_one_time_the_same_counts_everywhere(void **state)
{
    (void)state;
    struct chunk_id ids[] = {sealed(1, 1), sealed(2, 2)};
    check_ok(keep(8, 0, &ids[0], 100));
    check_ok(keep(8, 0, &ids[1], 100));
    check_ok(keep(9, 0, &ids[1], 100));
    check_ok(keep(9, 0, &ids[0], 100));
    struct chunk_id a = first_manifest(8), b = first_manifest(9);
    check(chunk_id_equal(&a, &b));
}

static void uploads_are_told_apart_and_found(void **state)
{
    (void)state;
    uint8_t at[SESSION_ID_SIZE] = {0}, want[SESSION_ID_SIZE];
    struct chunk_id id = sealed(1, 1);
    check_code(chunk_piece_next(e.chunks, at), TSR_ENOENT);
    for (uint32_t n = 0; n < 3; n++) {
        check_ok(keep(0x0101, n * 7, &id, 100));
        check_ok(keep(0x0102, 256 - n, &id, 100));
    }
    check_str(listed(0x0101), "0 7 14");
    check_str(listed(0x0102), "254 255 256");
    for (unsigned upload = 0x0101; upload <= 0x0102; upload++) {
        check_ok(chunk_piece_next(e.chunks, at));
        session_id(upload, want);
        check_mem(at, want, sizeof(want));
    }
    check_code(chunk_piece_next(e.chunks, at), TSR_ENOENT);
}

static void an_upload_of_many_pieces_ends_too(void **state)
{
    (void)state;
    enum { MANY = 700 };
    struct chunk_id id = sealed(1, 1);
    for (uint32_t n = 0; n < MANY; n++) {
        check_ok(keep(9, n, &id, 100));
    }
    check_ok(keep(10, 0, &id, 100));
    check_ok(env_session_end(&e, 1));
    uint8_t upload[SESSION_ID_SIZE];
    struct chunk_piece *pieces;
    size_t count;
    session_id(9, upload);
    check_ok(chunk_pieces(e.chunks, upload, &pieces, &count));
    check_int(count, MANY);
    for (uint32_t n = 0; n < count; n++) {
        check_int(pieces[n].number, n);
    }
    free(pieces);
    check_ok(drop_all(9));
    check_str(listed(9), "");
    check_str(listed(10), "0");
    check_ok(drop_all(10));
    check_ok(env_manifest_drop(&e, &id));
}

/* The n-th call from now; 0: none. Whether an earlier order was carried out. */
static bool index_fails(unsigned n)
{
    e.kv->ops = e.kv_real;
    bool failed = kv_mem_failed(e.kv);
    (void)kv_mem_fail_after(e.kv, n);
    e.kv->ops = &e.kv_ops;
    return failed;
}

static void pieces_come_in_the_order_of_their_numbers(void **state)
{
    (void)state;
    static const uint32_t numbers[] = {0xffffff, 1, 0x10000, 0x1000000, 0, 0x100, 0xff, 0xffff};
    struct chunk_id id = sealed(1, 1);
    for (size_t i = 0; i < array_len(numbers); i++) {
        check_ok(keep(9, numbers[i], &id, 100));
    }
    check_str(listed(9), "0 1 255 256 65535 65536 16777215 16777216");
}

/* The list of missing pieces has it, so the client sends it again. */
static void a_damaged_row_is_no_piece(void **state)
{
    (void)state;
    struct chunk_id id = sealed(1, 1);
    uint8_t key[PIECE_KEY] = {0};
    struct kv_txn *txn;
    for (uint32_t n = 0; n < 3; n++) {
        check_ok(keep(9, n, &id, 100));
    }
    session_id(9, key);
    key[PIECE_KEY - 1] = 1;
    for (unsigned again = 0; again < 2; again++) {
        check_ok(kv_begin(e.kv, true, &txn));
        check_ok(kv_put(e.kv, txn, DB_PIECE, kv_val_of(key, sizeof(key)), kv_val_of("bad", 3)));
        check_ok(kv_commit(e.kv, txn));
        check_str(listed(9), "0 2");
        if (again == 0) {
            check_ok(keep(9, 1, &id, 50)); /* whatever its time is */
            check_str(listed(9), "0 1 2");
        }
    }
    check_ok(drop_all(9));
    check_str(listed(9), "");
}

/* An empty list would mean that the client has to send everything again. */
static void pieces_that_cannot_be_read_are_no_empty_list(void **state)
{
    (void)state;
    struct chunk_id id = sealed(1, 1);
    bool reached = true;
    unsigned n = 1;
    check_ok(keep(9, 0, &id, 100));
    for (; reached; n++) {
        uint8_t upload[SESSION_ID_SIZE], next[SESSION_ID_SIZE] = {0};
        struct chunk_piece *pieces = NULL;
        size_t count = 7;
        session_id(9, upload);
        (void)index_fails(n);
        int rv = chunk_pieces(e.chunks, upload, &pieces, &count);
        reached = index_fails(0);
        check_code(rv, reached ? TSR_EIO : 0);
        check_int(count, !reached);
        free(pieces);
        (void)index_fails(n);
        rv = chunk_piece_next(e.chunks, next);
        bool hit = index_fails(0);
        check_code(rv, hit ? TSR_EIO : 0);
        bool in_piece = false;
        (void)index_fails(n);
        rv = chunk_manifest_in_piece(e.chunks, &id, &in_piece);
        hit = index_fails(0);
        check_code(rv, hit ? TSR_EIO : 0);
        check_int(in_piece, !hit);
    }
    check(n > 3);
}

/* The index is not closed in order, so its other rows are made anew. */
static void cut_power(enum sim_fs_crash_mode mode)
{
    virtual_forget(&v);
    sim_fs_crash(e.fs, 3, mode);
    e.kv->ops = e.kv_real;
    kv_mem_crash(e.kv);
    e.kv->ops = &e.kv_ops;
    env_open(&e);
}

static void a_piece_that_was_answered_survives_a_power_cut(void **state)
{
    (void)state;
    struct chunk_id id = sealed(1, 5), lost = sealed(2, 6);
    check_ok(keep(9, 0, &id, 100));
    check_ok(keep(9, 1, &lost, 100));
    cut_power(SIM_FS_DROP);
    check_str(listed(9), "0 1");
    check_ok(env_session_end(&e, 1));
    check_ok(env_session_end(&e, 2));
    check_code(env_manifest_drop(&e, &id), TSR_EBUSY);
    check_ok(env_get(&e, 5));

    char hex[65], path[128]; /* the manifest of one is gone: it is to be sent again */
    hex_encode(lost.bytes, 32, hex);
    (void)snprintf(path, sizeof(path), "/images/manifests/%.2s/%s", hex, hex);
    check_ok(fs_unlink(e.fs, path));
    cut_power(SIM_FS_KEEP);
    check_str(listed(9), "0");
    check_ok(drop_all(9));
    check_ok(env_session_end(&e, 1)); /* that this had ended was not on disk */
    check_ok(env_manifest_drop(&e, &id));
}

/* Whichever call of the index fails: the piece is kept or it is not, and in the end nothing holds
 * what no upload needs. */
static void no_failure_of_the_index_loses_count(void **state)
{
    (void)state;
    bool reached = true;
    for (unsigned n = 1; reached; n++) {
        struct chunk_id old = sealed(n * 4, 1), id = sealed(n * 4 + 1, 2);
        check_ok(keep(9, 0, &old, 100));
        (void)index_fails(n);
        int rv = keep(9, 0, &id, 200);
        reached = index_fails(0);
        struct chunk_id now = first_manifest(9);
        check(chunk_id_equal(&now, &id) || (rv != 0 && chunk_id_equal(&now, &old)));
        (void)index_fails(n);
        rv = drop_all(9);
        reached = index_fails(0) || reached;
        check(rv == 0 || reached);
        check_ok(drop_all(9));
        check_ok(env_session_end(&e, n * 4));
        check_ok(env_session_end(&e, n * 4 + 1));
        check_ok(env_manifest_drop(&e, &old));
        check_ok(env_manifest_drop(&e, &id));
        check(n < 1000);
    }
}

TEST_MAIN(CASE(a_piece_keeps_its_data_until_its_upload_is_over),
          CASE(what_is_not_sealed_here_is_no_piece),
          CASE(the_newer_of_two_counts_in_whichever_order_they_come),
          CASE(of_two_of_one_time_the_same_counts_everywhere),
          CASE(uploads_are_told_apart_and_found), CASE(an_upload_of_many_pieces_ends_too),
          CASE(a_piece_that_was_answered_survives_a_power_cut),
          CASE(pieces_come_in_the_order_of_their_numbers), CASE(a_damaged_row_is_no_piece),
          CASE(pieces_that_cannot_be_read_are_no_empty_list),
          CASE(no_failure_of_the_index_loses_count))
