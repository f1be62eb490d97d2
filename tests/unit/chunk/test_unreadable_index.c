/* A read of the index or of a file fails once during a request. The request must fail too, and
 * succeed when it is repeated. A write that fails needs no such test, because its transaction
 * cannot be committed. */
#include "one_host.h"
#include "tessera/base/log.h"
#include "tessera/chunk/verify.h"

static unsigned looks_left; /* until one fails; 0: none does */
static bool hit;

static bool fails(void)
{
    bool now = looks_left == 1;
    looks_left -= looks_left > 0;
    hit = hit || now;
    return now;
}

static int begin_or_fail(struct kv *kv, bool write, struct kv_txn **txn)
{
    return fails() ? TSR_EIO : e.kv_real->begin(kv, write, txn);
}

static int get_or_fail(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_val key,
                       struct kv_val *val)
{
    return fails() ? TSR_EIO : e.kv_real->get(kv, txn, db, key, val);
}

static int open_or_fail(struct kv *kv, struct kv_txn *txn, unsigned db, struct kv_cursor **out)
{
    return fails() ? TSR_EIO : e.kv_real->cursor_open(kv, txn, db, out);
}

static int move_or_fail(struct kv *kv, struct kv_cursor *c, enum kv_seek how, struct kv_val *key,
                        struct kv_val *val)
{
    return fails() ? TSR_EIO : e.kv_real->cursor_move(kv, c, how, key, val);
}

/* --- what is done ------------------------------------------------------------------------------
 */

enum { UPLOAD = 1, OVER = 2, PIECES = 3, NEXT = 4 };
static struct chunk_id image, busy; /* contents 1 and 2; 2 and 3, whose upload goes on */

static int put_new(void)
{
    return env_put(&e, NEXT, 9);
}

static int put_known(void)
{
    return env_put(&e, NEXT, 1);
}

static int have(void)
{
    struct chunk_have req = {0};
    session_id(NEXT, req.session);
    struct chunk_id ids[] = {content_id(1), content_id(9)};
    uint8_t present[2];
    req.ids = ids;
    req.id_count = 2;
    req.present = present;
    int rv = wait_call(&e, chunk_have, &req);
    check(rv != 0 || (present[0] == 1 && present[1] == 0));
    return rv;
}

static int seal_new(void)
{
    return env_seal(&e, UPLOAD, (unsigned[]){1, 3}, 2, NULL);
}

static int seal_known(void)
{
    return env_seal(&e, NEXT, (unsigned[]){1, 2}, 2, NULL);
}

static int end_session(void)
{
    return env_session_end(&e, UPLOAD);
}

static int list_idle(void)
{
    struct chunk_sessions_idle req = {0};
    int rv = wait_call(&e, chunk_sessions_idle, &req);
    check_int(req.session_count, rv == 0);
    free(req.sessions);
    return rv;
}

static int has(void)
{
    return env_manifest_has(&e, &image);
}

static int mark(void)
{
    return env_manifest_mark(&e, &image);
}

static int drop(void)
{
    int rv = env_manifest_drop(&e, &image);
    check(rv != 0 || !env_has_manifest_file(&e, &image));
    return rv == TSR_ENOENT ? 0 : rv; /* only the end of the first try failed */
}

static int list(chunk_list_fn call, size_t count)
{
    struct chunk_list req = {0};
    int rv = wait_call(&e, call, &req);
    check_int(req.count, rv == 0 ? count : 0);
    free(req.ids);
    return rv;
}

static int list_manifests(void)
{
    return list(chunk_manifest_list, 2);
}

WAITING_CB(any_lost)

static int any_lost(void)
{
    const struct chunk_id ids[] = {content_id(1), content_id(2)};
    struct waiting waiting = {0};
    struct chunk_any_lost req = {.loop = &e.v->loop,
                                 .cb = waiting_any_lost,
                                 .arg = &waiting,
                                 .ids = ids,
                                 .id_count = array_len(ids)};
    chunk_any_lost(e.chunks, &req);
    int rv = wait_for_end(e.v, &waiting);
    check(!req.any);
    return rv;
}

static int check_next(void)
{
    struct chunk_check req = {0};
    return wait_call(&e, chunk_check_next, &req);
}

static int pin(void)
{
    struct chunk_pin p = {.name = "b", .manifest = image};
    struct chunk_pin_change req = {.pins = &p, .pin_count = 1};
    return wait_call(&e, chunk_pin_add, &req);
}

static int list_pins(void)
{
    struct chunk_pin *pins;
    size_t count;
    int rv = chunk_pins(e.chunks, &pins, &count);
    if (rv == 0) {
        check_int(count, 0);
        free(pins);
    }
    return rv;
}

static int keep_piece(void)
{
    struct chunk_piece piece = {.number = 2, .size = TEST_CHUNK, .at_us = 5, .manifest = busy};
    struct chunk_piece_keep req = {.piece = &piece};
    session_id(PIECES, req.upload);
    return wait_call(&e, chunk_piece_keep, &req);
}

static int drop_pieces(void)
{
    struct chunk_pieces_drop req = {0};
    session_id(PIECES, req.upload);
    return wait_call(&e, chunk_pieces_drop, &req);
}

static int list_pieces(void)
{
    struct chunk_piece *pieces;
    size_t count;
    uint8_t upload[SESSION_ID_SIZE];
    session_id(PIECES, upload);
    int rv = chunk_pieces(e.chunks, upload, &pieces, &count);
    if (rv == 0) {
        check_int(count, 1);
        free(pieces);
    }
    return rv;
}

static int next_upload(void)
{
    uint8_t upload[SESSION_ID_SIZE] = {0};
    return chunk_piece_next(e.chunks, upload);
}

static int in_piece(void)
{
    bool in;
    return chunk_manifest_in_piece(e.chunks, &busy, &in);
}

static int read_memo(void)
{
    char memo[4];
    return chunk_memo_get(e.chunks, "memo", memo, sizeof(memo));
}

/* --- the test ----------------------------------------------------------------------------------
 */

static void begin(void)
{
    struct chunk_piece piece = {.number = 1, .size = TEST_CHUNK, .at_us = 5};
    looks_left = 0;
    host_begin(NULL);
    e.kv_ops.begin = begin_or_fail;
    e.kv_ops.get = get_or_fail;
    e.kv_ops.cursor_open = open_or_fail;
    e.kv_ops.cursor_move = move_or_fail;
    for (unsigned n = 1; n <= 3; n++) {
        check_ok(env_put(&e, OVER, n));
    }
    check_ok(env_seal(&e, OVER, (unsigned[]){1, 2}, 2, &image));
    check_ok(env_put(&e, UPLOAD, 3));
    check_ok(env_seal(&e, UPLOAD, (unsigned[]){2, 3}, 2, &busy));
    check_ok(env_session_end(&e, OVER));
    piece.manifest = busy;
    struct chunk_piece_keep req = {.piece = &piece};
    session_id(PIECES, req.upload);
    check_ok(wait_call(&e, chunk_piece_keep, &req));
    struct chunk_memo_put memo = {.name = "memo", .data = "abc", .size = 4};
    check_ok(wait_call(&e, chunk_memo_put, &memo));
}

static void whoever_asks_is_told(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        int (*call)(void);
        unsigned looks; /* at least */
    } rows[] = {
        {"put_new", put_new, 3},
        {"put_known", put_known, 3},
        {"have", have, 3},
        {"seal_new", seal_new, 8},
        {"seal_known", seal_known, 8},
        {"end_session", end_session, 3},
        {"list_idle", list_idle, 1},
        {"has", has, 2},
        {"mark", mark, 2},
        {"drop", drop, 4},
        {"list_manifests", list_manifests, 4},
        {"any_lost", any_lost, 3},
        {"check_next", check_next, 4},
        {"pin", pin, 2},
        {"list_pins", list_pins, 3},
        {"keep_piece", keep_piece, 3},
        {"drop_pieces", drop_pieces, 3},
        {"list_pieces", list_pieces, 3},
        {"next_upload", next_upload, 3},
        {"in_piece", in_piece, 2},
        {"read_memo", read_memo, 2},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        hit = true;
        for (unsigned n = 1; hit; n++) {
            begin();
            hit = false;
            looks_left = n;
            int rv = rows[i].call();
            looks_left = 0;
            if (rv != (hit ? TSR_EIO : 0)) {
                print_error("%s, look %u: %s\n", rows[i].name, n, err_name(rv));
            }
            check_code(rv, hit ? TSR_EIO : 0);
            check_ok(hit ? rows[i].call() : 0); /* again */
            check(hit || n > rows[i].looks);
            host_end(NULL);
        }
    }
}

/* A file of which the disk says nothing is neither there nor missing. */
static void a_disk_that_does_not_answer_is_told(void **state)
{
    (void)state;
    static const struct {
        int (*call)(void);
        unsigned files;        /* that must be there */
        unsigned fails, times; /* a seal opens a file up to twice, with three attempts each */
    } rows[] = {{seal_new, 2, SIM_FS_OPEN, 6},
                {seal_known, 2, SIM_FS_OPEN, 6},
                {has, 1, SIM_FS_STAT, 1},
                {list_manifests, 2, SIM_FS_STAT, 1}};
    for (size_t i = 0; i < array_len(rows); i++) {
        for (unsigned n = 0; n < rows[i].files; n++) {
            begin();
            sim_fs_fail(e.fs, rows[i].fails, n, TSR_EIO, rows[i].times);
            check_code(rows[i].call(), TSR_EIO);
            sim_fs_fail(e.fs, rows[i].fails, 0, TSR_EIO, 0); /* the disk answers again */
            check_ok(rows[i].call());
            host_end(NULL);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whoever_asks_is_told),
        cmocka_unit_test(a_disk_that_does_not_answer_is_told),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
