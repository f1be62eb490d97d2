/* Who waits when uploads fill all disks together. */
#include "one_upload.h"

#include "image/upload/ledger.h"
#include "tessera/image/pieces.h"
#include "tessera/meta/directory.h"

static void upload_begin(struct world *w, const char *session, char id[40])
{
    char text[256];
    world_create(w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", id);
    (void)snprintf(text, sizeof(text),
                   "{\"op\":\"image.saving\",\"id\":\"%s\",\"session\":\"%s\",\"host\":1,"
                   "\"kind\":\"upload\"}",
                   id, session);
    world_submit(w, text);
}

static void upload_end(struct world *w, const char *session, const char *id)
{
    char text[256];
    (void)snprintf(text, sizeof(text), "{\"op\":\"image.abort\",\"id\":\"%s\",\"session\":\"%s\"}",
                   id, session);
    world_submit(w, text);
}

/* For how many seconds it waits, at most @max. */
static unsigned waits(struct world *w, struct room_wait *r, const char *id, unsigned max)
{
    unsigned seconds = 0;
    while (seconds < max && room_wait_more(r, &w->ctx, id)) {
        virtual_sleep(&w->c.v, 1000);
        seconds++;
    }
    return seconds;
}

static void those_that_began_last_give_up_first(void **state)
{
    (void)state;
    struct world w;
    char ids[3][40];
    world_open(&w);
    upload_begin(&w, "aa", ids[0]);
    upload_begin(&w, "cc", ids[1]); /* the order is that of the log */
    upload_begin(&w, "bb", ids[2]);
    struct room_wait first = {0}, second = {0}, third = {0};
    check(room_wait_more(&first, &w.ctx, ids[0]));
    check(room_wait_more(&second, &w.ctx, ids[1]));
    check_int(waits(&w, &third, ids[2], 20), 1);
    check(room_wait_more(&second, &w.ctx, ids[1]));
    upload_end(&w, "bb", ids[2]);
    /* what the third one stored goes meanwhile */
    check_int(waits(&w, &second, ids[1], 20), 7);
    upload_end(&w, "cc", ids[1]);
    world_close(&w);
}

static const char began_in_pieces[] =
    "{'op':'dir.put','kind':'upload','id':'%s','if':'absent','value':{'id':'%s','name':'%s',"
    "'project_id':'p','size':100,'piece_bytes':50,'state':'uploading','host':0,'created_at':%s,"
    "'expires_at':0,'version':1}}";

static void begin_in_pieces(struct world *w, const char *id, const char *created_at)
{
    char text[700];
    (void)snprintf(text, sizeof(text), began_in_pieces, id, id, id, created_at);
    for (char *p = text; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    world_submit(w, text);
}

/* Whether the upload has given up its room. */
static bool has_yielded(struct world *w, const char *id)
{
    struct meta_view *view = NULL;
    json_t *entry = NULL;
    check_ok(meta_view_open(w->meta, &view));
    check_ok(meta_dir_get(view, DIR_UPLOAD, id, &entry));
    bool yielded = json_int(entry, "dropped_at", 0) > 0;
    check_str(json_str(entry, "state"), yielded ? "failed" : "uploading");
    json_decref(entry);
    meta_view_close(view);
    return yielded;
}

static void later_uploads_without_pieces_get_a_moment_and_stay(void **state)
{
    static const char before[] = "00000000-0000-4000-8000-000000000001";
    static const char after[] = "00000000-0000-4000-8000-000000000002";
    (void)state;
    struct world w;
    struct pieces_host host = {.piece_bytes = 50, .life_ms = 1000};
    struct room_wait r = {0};
    char id[40];
    world_open(&w);
    w.ctx.pieces = &host;
    begin_in_pieces(&w, before, "0");
    upload_begin(&w, "aa", id);
    begin_in_pieces(&w, after, "9000000000000000");
    check_int(waits(&w, &r, id, 60), 7); /* a first piece may be under way */
    room_wait_end(&r);
    check(!has_yielded(&w, after));
    check(!has_yielded(&w, before));
    world_close(&w);
}

/* A session ends by itself, and takes a moment to give back its room. */
static void uploads_in_pieces_wait_for_sessions_that_began_later(void **state)
{
    static const char before[] = "00000000-0000-4000-8000-000000000001";
    static const char after[] = "00000000-0000-4000-8000-000000000002";
    (void)state;
    struct world w;
    struct pieces_host host = {.piece_bytes = 50, .life_ms = 1000};
    struct room_wait first = {0}, last = {0};
    char id[40];
    world_open(&w);
    w.ctx.pieces = &host;
    begin_in_pieces(&w, before, "0");
    upload_begin(&w, "aa", id);
    check_int(waits(&w, &first, before, 20), 20);
    upload_end(&w, "aa", id);
    check_int(waits(&w, &first, before, 20), 6);
    upload_begin(&w, "bb", id);
    begin_in_pieces(&w, after, "9000000000000000");
    check_int(waits(&w, &last, after, 20), 1);
    check(!has_yielded(&w, before));
    world_close(&w);
}

static void asking_who_would_give_way_takes_no_room(void **state)
{
    static const char after[] = "00000000-0000-4000-8000-000000000002";
    (void)state;
    struct world w;
    struct pieces_host host = {.piece_bytes = 50, .life_ms = 1000};
    char id[40];
    world_open(&w);
    w.ctx.pieces = &host;
    upload_begin(&w, "aa", id);
    check(!room_would_evict(&w.ctx, id));
    begin_in_pieces(&w, after, "9000000000000000");
    check(room_would_evict(&w.ctx, id));
    virtual_sleep(&w.c.v, 1000);
    check(!has_yielded(&w, after));
    world_close(&w);
}

static void an_upload_that_is_alone_does_not_wait(void **state)
{
    (void)state;
    struct world w;
    char id[40] = "01234567-89ab-4def-8123-456789abcdef";
    struct room_wait r = {0};
    world_open(&w);
    check(!room_wait_more(&r, &w.ctx, id)); /* the log does not have it yet */
    upload_begin(&w, "aa", id);
    r = (struct room_wait){0};
    check(!room_wait_more(&r, &w.ctx, id));
    world_close(&w);
}

static void an_upload_waits_for_the_room_of_a_deleted_image(void **state)
{
    (void)state;
    struct world w;
    struct room_wait r = {0};
    char gone[40], id[40], text[100];
    world_open(&w);
    fake.index += (uint64_t)loop_wall_us(w.ctx.loop) / 1000000; /* the log's clock is its index */
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", gone);
    check_ok(world_upload(&w, gone, "bytes", 5, &(struct err){0}));
    (void)snprintf(text, sizeof(text), "{\"op\":\"image.delete\",\"id\":\"%s\"}", gone);
    world_submit(&w, text);
    upload_begin(&w, "bb", id);
    unsigned seconds = waits(&w, &r, id, 60);
    check(seconds >= 10 && seconds < 30);
    world_close(&w);
}

static void nobody_waits_for_an_upload_that_does_not_end(void **state)
{
    (void)state;
    struct world w;
    char ids[2][40];
    struct room_wait r = {0};
    world_open(&w);
    upload_begin(&w, "aa", ids[0]);
    upload_begin(&w, "bb", ids[1]);
    check_int(waits(&w, &r, ids[0], 100), 60);
    world_close(&w);
}

static void of_many_uploads_several_give_up_at_once(void **state)
{
    (void)state;
    enum { MANY = 24 };
    struct world w;
    struct room_wait r[MANY] = {0};
    char ids[MANY][40];
    unsigned left = 0;
    world_open(&w);
    for (unsigned i = 0; i < MANY; i++) {
        char session[8];
        (void)snprintf(session, sizeof(session), "%02u", i);
        upload_begin(&w, session, ids[i]);
    }
    for (unsigned second = 0; second < 3; second++, virtual_sleep(&w.c.v, 1000)) {
        left = 0;
        for (unsigned i = 0; i < MANY; i++) {
            left += room_wait_more(&r[i], &w.ctx, ids[i]);
        }
    }
    check_int(left, MANY - MANY / 8 - 1);
    world_close(&w);
}

TEST_MAIN(cmocka_unit_test(those_that_began_last_give_up_first),
          cmocka_unit_test(later_uploads_without_pieces_get_a_moment_and_stay),
          cmocka_unit_test(uploads_in_pieces_wait_for_sessions_that_began_later),
          cmocka_unit_test(asking_who_would_give_way_takes_no_room),
          cmocka_unit_test(an_upload_that_is_alone_does_not_wait),
          cmocka_unit_test(an_upload_waits_for_the_room_of_a_deleted_image),
          cmocka_unit_test(nobody_waits_for_an_upload_that_does_not_end),
          cmocka_unit_test(of_many_uploads_several_give_up_at_once))
