/* The directory entry of an upload in pieces: which are valid, and the commands that change one. */
#include "json_text.h"
#include "world.h"

#include "image/pieces/pieces.h"

#define ID "01234567-89ab-4def-8123-456789abcdef"

static json_t *entry_of(int64_t size, int64_t piece_bytes, const char *id, const char *state)
{
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:s, s:I, s:I, s:I, s:I, s:I}", "id", id, "name",
                     "i", "project_id", "p1", "size", (json_int_t)size, "piece_bytes",
                     (json_int_t)piece_bytes, "state", state, "host", (json_int_t)3, "created_at",
                     (json_int_t)1000000, "expires_at", (json_int_t)2000000, "dropped_at",
                     (json_int_t)0, "version", (json_int_t)7);
}

static void the_size_tells_how_many_pieces_there_are(void **state)
{
    (void)state;
    static const struct {
        int64_t size, piece_bytes;
        uint32_t count, last; /* 0: not valid */
    } rows[] = {
        {1, 50, 1, 1},
        {50, 50, 1, 50},
        {51, 50, 2, 1},
        {100, 50, 2, 50},
        {0, 50, 0, 0},
        {-1, 50, 0, 0},
        {100, 0, 0, 0},
        {100, UINT32_MAX, 1, 100},
        {100, INT64_C(1) << 32, 0, 0},
        {UINT32_MAX, 1, UINT32_MAX, 1},
        {INT64_C(1) << 32, 1, 0, 0},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        json_t *entry = entry_of(rows[i].size, rows[i].piece_bytes, ID, "uploading");
        struct pieces_upload u = pieces_parse(entry);
        check_int(u.state, rows[i].count > 0 ? PIECES_UPLOADING : PIECES_DAMAGED);
        if (rows[i].count > 0) {
            check_int(u.count, rows[i].count);
            check_int(pieces_size(&u, u.count - 1), rows[i].last);
            check_int(pieces_size(&u, 0), u.count > 1 ? rows[i].piece_bytes : rows[i].last);
        }
        json_decref(entry);
    }
}

static void an_entry_has_a_uuid_and_a_known_state(void **state)
{
    (void)state;
    static const uint8_t key[] = {0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0x4d, 0xef,
                                  0x81, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef};
    static const struct {
        const char *id, *state;
        enum pieces_state want;
    } rows[] = {{ID, "uploading", PIECES_UPLOADING}, {ID, "checking", PIECES_CHECKING},
                {ID, "complete", PIECES_COMPLETE},   {ID, "failed", PIECES_FAILED},
                {ID, "over", PIECES_UNKNOWN},        {"0123", "uploading", PIECES_DAMAGED}};
    for (size_t i = 0; i < array_len(rows); i++) {
        json_t *entry = entry_of(100, 50, rows[i].id, rows[i].state);
        struct pieces_upload u = pieces_parse(entry);
        check_int(u.state, rows[i].want);
        if (u.state < PIECES_UNKNOWN) {
            check_str(pieces_state_name(u.state), rows[i].state);
            check_mem(u.key, key, sizeof(key));
            check_str(u.id, ID);
            check_str(u.image, "i");
            check_int(u.host, 3);
            check_int(u.created_at, 1000000);
            check_int(u.expires_at, 2000000);
            check_int(u.dropped_at, 0);
        }
        json_decref(entry);
    }
}

/* --- commands --------------------------------------------------------------------------------- */

enum { LIFE_MS = 96 * 24 * 1000 };

static struct world w;
static struct pieces_host host = {.piece_bytes = 50, .life_ms = LIFE_MS};

static int open_all(void **state)
{
    (void)state;
    world_open(&w);
    w.ctx.pieces = &host;
    return 0;
}

static int close_all(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

/* The command writes the entry with these @changes, and its life ends in @life_ms. Takes @command
 * and @changes. */
static void puts_entry(json_t *command, const json_t *entry, json_t *changes, int64_t life_ms)
{
    json_t *value = json_deep_copy(entry);
    check_ok(json_object_update(value, changes));
    check_ok(json_set_int(value, "version", 8));
    check_ok(json_set_int(value, "expires_at",
                          life_ms == 0 ? 0 : loop_wall_us(w.ctx.loop) + 1000 * life_ms));
    json_t *want = json_pack("{s:s, s:s, s:s, s:s, s:i, s:o}", "op", "dir.put", "kind", "upload",
                             "id", ID, "if", "present", "version", 7, "value", value);
    char *want_text = text_of(want), *text = text_of(command);
    check_str(text, want_text);
    free(text);
    free(want_text);
    json_decref(changes);
}

static json_t *change(const struct pieces_upload *u, enum pieces_state state, uint64_t checker,
                      const struct err *error)
{
    struct pieces_transition to = {.state = state, .host = checker, .error = error};
    return pieces_change(&w.ctx, u, to);
}

static void a_change_begins_the_life_of_the_upload_again(void **state)
{
    (void)state;
    json_t *entry = entry_of(100, 50, ID, "uploading");
    struct pieces_upload u = pieces_parse(entry);
    struct err full = {0};
    (void)err_set(&full, TSR_ENOSPC, "full");
    puts_entry(change(&u, PIECES_CHECKING, 4, NULL), entry,
               parse("{\"state\":\"checking\",\"host\":4,\"error\":null,\"error_status\":null,"
                     "\"error_reason\":null,\"dropped_at\":null}"),
               LIFE_MS);
    puts_entry(change(&u, PIECES_FAILED, 0, &full), entry,
               parse("{\"state\":\"failed\",\"host\":0,\"error\":\"full\",\"error_status\":413,"
                     "\"error_reason\":\"no_room\",\"dropped_at\":null}"),
               LIFE_MS);
    puts_entry(change(&u, PIECES_COMPLETE, 0, NULL), entry,
               parse("{\"state\":\"complete\",\"host\":0,\"error\":null,\"error_status\":null,"
                     "\"error_reason\":null,\"dropped_at\":null}"),
               LIFE_MS / 24);
    puts_entry(pieces_set_expiry(&u, pieces_expiry(&w.ctx, 1)), entry, json_object(), LIFE_MS);
    puts_entry(pieces_set_expiry(&u, pieces_expiry(&w.ctx, 4)), entry, json_object(), LIFE_MS / 4);
    host.life_ms = 0; /* for ever */
    puts_entry(pieces_set_expiry(&u, pieces_expiry(&w.ctx, 4)), entry, json_object(), 0);
    host.life_ms = LIFE_MS;
    json_decref(entry);
}

static void an_upload_that_gives_up_its_room_ends_soon(void **state)
{
    (void)state;
    json_t *entry = entry_of(100, 50, ID, "uploading");
    struct pieces_upload u = pieces_parse(entry);
    json_t *command = pieces_evict(&w.ctx, &u);
    json_t *changes = parse("{\"state\":\"failed\",\"host\":0,\"error_status\":413,"
                            "\"error_reason\":\"no_room\"}");
    const char *error = json_str_or(json_obj(command, "value"), "error", "");
    check(strstr(error, "gave its room to one that began earlier") != NULL);
    check_ok(json_set_str(changes, "error", error));
    check_ok(json_set_int(changes, "dropped_at", loop_wall_us(w.ctx.loop)));
    puts_entry(command, entry, changes, LIFE_MS / PIECES_NO_ROOM_PART);
    char *text = text_of(pieces_delete(&u));
    check_str(text, "{\"id\":\"" ID "\",\"kind\":\"upload\",\"op\":\"dir.delete\",\"version\":7}");
    free(text);
    json_decref(entry);
}

/* Its entry would be stored as it was. */
static void a_reason_that_is_no_text_changes_nothing(void **state)
{
    (void)state;
    json_t *entry = entry_of(100, 50, ID, "uploading");
    struct pieces_upload u = pieces_parse(entry);
    const struct err odd = {.code = TSR_EIO, .msg = "half a character: \xc3"};
    check(change(&u, PIECES_FAILED, 0, &odd) == NULL);
    json_decref(entry);
}

static void clients_see_the_entry_without_hosts(void **state)
{
    (void)state;
    json_t *entry = entry_of(101, 50, ID, "uploading");
    struct pieces_upload u = pieces_parse(entry);
    char *text = text_of(pieces_render(&u));
    check_str(text,
              "{\"created_at\":\"1970-01-01T00:00:01Z\",\"digest\":null,\"error\":null,\"error_"
              "reason\":null,"
              "\"error_status\":null,\"expires_at\":\"1970-01-01T00:00:02Z\",\"fingerprint\":null,"
              "\"id\":\"" ID "\",\"image\":\"i\",\"piece_bytes\":50,\"piece_count\":3,\"size\":101,"
              "\"state\":\"uploading\"}");
    free(text);
    check_ok(json_set_int(entry, "expires_at", 0)); /* never */
    u = pieces_parse(entry);
    json_t *shown = pieces_render(&u);
    check(json_is_null(json_object_get(shown, "expires_at")));
    json_decref(shown);
    check_ok(json_set_str(entry, "state", "over"));
    u = pieces_parse(entry);
    check(pieces_render(&u) == NULL);
    json_decref(entry);
}

static void an_upload_belongs_to_the_project_of_its_image(void **state)
{
    (void)state;
    struct answer a = {0};
    struct meta_view *view;
    char image[40], longest[IDENTITY_ID_MAX + 1];
    json_t *list = NULL;
    const struct caller usual = w.owner;
    memset(longest, 'p', IDENTITY_ID_MAX);
    longest[IDENTITY_ID_MAX] = '\0';
    w.owner = world_caller(longest, ROLE_MEMBER | ROLE_READER);
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", image);
    host.piece_bytes = TEST_CHUNK;
    image_pieces_start(&w.ctx, &w.owner, image, 100, PIECES_KEEP_IMAGE, NULL, answer_cb, &a);
    check_ok(world_wait(&w, &a));
    check_ok(meta_view_open(w.meta, &view));
    check_ok(image_pieces_list(view, &w.owner, &list));
    check_int(json_array_size(json_arr(list, "uploads")), 1);
    json_decref(list);
    check_ok(image_pieces_list(view, &usual, &list));
    check_int(json_array_size(json_arr(list, "uploads")), 0);
    json_decref(list);
    meta_view_close(view);
    json_decref(a.result);
    a = (struct answer){0};
    image_delete(&w.ctx, &w.owner, image, answer_cb, &a);
    check_ok(world_wait(&w, &a));
    w.owner = usual;
}

enum { COUNT = PIECES_PROJECT_MAX };

static void put_nth(unsigned i, const char *project, int version)
{
    char id[40], name[16];
    (void)snprintf(id, sizeof(id), "01234567-89ab-4def-8123-%012u", i);
    (void)snprintf(name, sizeof(name), "i%u", i);
    json_t *entry = entry_of(100, 50, id, "uploading");
    check_ok(json_set_str(entry, "name", name));
    check_ok(json_set_str(entry, "project_id", project));
    check_ok(json_set_int(entry, "version", version));
    char *text = text_of(json_pack("{s:s, s:s, s:s, s:s, s:o}", "op", "dir.put", "kind", "upload",
                                   "id", id, "if", "any", "value", entry));
    world_submit(&w, text);
    free(text);
}

static int start_in(const char *project, struct err *err)
{
    struct answer a = {0};
    char image[40];
    const struct caller usual = w.owner;
    w.owner = world_caller(project, ROLE_MEMBER | ROLE_READER);
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", image);
    host.piece_bytes = TEST_CHUNK;
    image_pieces_start(&w.ctx, &w.owner, image, 100, PIECES_KEEP_IMAGE, NULL, answer_cb, &a);
    int rv = world_wait(&w, &a);
    w.owner = usual;
    json_decref(a.result);
    *err = a.err;
    return rv;
}

static void a_project_has_a_thousand_unfinished_uploads_at_most(void **state)
{
    (void)state;
    struct err err;
    world_close(&w);
    (void)open_all(state);
    for (unsigned i = 1; i < COUNT; i++) {
        put_nth(i, "many", 1);
    }
    check_ok(start_in("many", &err));
    check_code(start_in("many", &err), TSR_ETOOBIG);
    check_str(err.msg, "The project has 1000 unfinished uploads in pieces, and cannot begin more. "
                       "Finish or cancel some of them.");
    check_ok(start_in("other", &err));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_size_tells_how_many_pieces_there_are),
        cmocka_unit_test(an_entry_has_a_uuid_and_a_known_state),
        cmocka_unit_test(a_change_begins_the_life_of_the_upload_again),
        cmocka_unit_test(an_upload_that_gives_up_its_room_ends_soon),
        cmocka_unit_test(a_reason_that_is_no_text_changes_nothing),
        cmocka_unit_test(clients_see_the_entry_without_hosts),
        cmocka_unit_test(an_upload_belongs_to_the_project_of_its_image),
        cmocka_unit_test(a_project_has_a_thousand_unfinished_uploads_at_most),
    };
    return cmocka_run_group_tests(tests, open_all, close_all);
}
