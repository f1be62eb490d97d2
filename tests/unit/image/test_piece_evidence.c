/* An upload in pieces becomes an image, counts a piece, or expires only on evidence. */
#include "site.h"

#include "tessera/meta/directory.h"

static void piece_digest(const struct upload_ids *u, uint32_t number, unsigned n, uint8_t out[32])
{
    static uint8_t data[PIECE];
    for (size_t i = 0; i < size_of(u, number); i++) {
        data[i] = image_byte(n, (uint64_t)number * PIECE + i);
    }
    digest_of(DIGEST_SHA256, data, size_of(u, number), out);
}

/* Of the data of image @n. It is valid until the next call. */
static const char *digest_for(const struct upload_ids *u, unsigned n)
{
    static char text[PIECES_DIGEST_TEXT];
    uint8_t sums[8][32], sum[32];
    uint32_t count = (uint32_t)((u->size - 1) / PIECE + 1);
    for (uint32_t i = 0; i < count; i++) {
        piece_digest(u, i, n, sums[i]);
    }
    digest_of(DIGEST_SHA256, sums, count * sizeof(sums[0]), sum);
    hex_encode(sum, sizeof(sum), text);
    return text;
}

static int seal_with(const struct upload_ids *u, const char *digest)
{
    struct answer a = {0};
    image_pieces_seal(&s.ctx[1], &s.w.owner, u->id, digest, answer_cb, &a);
    int rv = world_wait(&s.w, &a);
    json_decref(a.result);
    return rv;
}

static void send_all(struct upload_ids *u, uint32_t count)
{
    start(u, count * PIECE - 5);
    for (uint32_t i = 0; i < count; i++) {
        check_ok(put(1, u, i, 1));
    }
}

static void completes(const struct upload_ids *u)
{
    check_str(settled(u, NULL), "complete");
    check_data(u, 1);
    json_t *now = show(2, u);
    check_str(json_str_or(now, "digest", ""), digest_for(u, 1));
    json_decref(now);
}

static void a_seal_is_refused_whichever_piece_differs(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    send_all(&u, 4);
    check_code(seal_with(&u, ""), TSR_EINVAL);
    check_code(seal_with(&u, digest_for(&u, 1) + 2), TSR_EINVAL);
    for (uint32_t i = 0; i < 4; i++) {
        check_ok(put(2, &u, i, 2));
        check_code(seal_with(&u, digest_for(&u, 1)), TSR_ECONFLICT);
        virtual_sleep(&s.w.c.v, 5000); /* the check reads ahead */
        world_is(&s.w, u.image, "queued");
        check_ok(put(3, &u, i, 1));
    }
    check_ok(seal_with(&u, digest_for(&u, 1)));
    completes(&u);
}

static void a_seal_that_comes_second_is_compared_too(void **state)
{
    (void)state;
    for (int with_digest = 0; with_digest < 2; with_digest++) {
        struct upload_ids u = {0};
        send_all(&u, 2);
        fake.match = "\"complete\""; /* so it stays in the check */
        fake.refuse = 1000;
        check_ok(seal_with(&u, with_digest ? digest_for(&u, 1) : NULL));
        for (int complete = 0; complete < 2; complete++) {
            check_code(seal_with(&u, digest_for(&u, 2)), TSR_ECONFLICT);
            check_ok(seal_with(&u, digest_for(&u, 1)));
            fake.refuse = 0;
            completes(&u);
        }
    }
}

static void supervisors_run(bool run)
{
    for (unsigned id = 1; id <= HOSTS; id++) {
        if (run) {
            timer_start(&s.supervisors[id]->timer, 0);
        } else {
            timer_stop(&s.supervisors[id]->timer);
        }
    }
}

/* A new reference. */
static json_t *entry_of(const struct upload_ids *u)
{
    struct meta_view *view;
    json_t *entry = NULL;
    check_ok(meta_view_open(s.w.meta, &view));
    (void)meta_dir_get(view, DIR_UPLOAD, u->id, &entry);
    meta_view_close(view);
    return entry;
}

/* Takes @command. */
static void submit(json_t *command)
{
    size_t size;
    char *text = json_text(command, &size);
    world_submit(&s.w, text);
    free(text);
    json_decref(command);
}

/* The seal had compared the pieces, and one was replaced before its command was applied. */
static void the_check_compares_what_it_has_read(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms <= 5000; wait_ms += 5000) { /* read ahead, or not */
        struct upload_ids u = {0};
        char error[ERR_MSG_SIZE];
        send_all(&u, 3);
        virtual_sleep(&s.w.c.v, wait_ms);
        check_ok(put(2, &u, 1, 2));
        json_t *entry = entry_of(&u);
        struct pieces_upload upload = pieces_parse(entry);
        struct pieces_transition to = {
            .state = PIECES_CHECKING, .host = 3, .digest = digest_for(&u, 1)};
        submit(pieces_change(&s.ctx[1], &upload, to));
        json_decref(entry);
        check_str(settled(&u, error), "uploading");
        check(strstr(error, "A piece was replaced") != NULL);
        world_is(&s.w, u.image, "queued");
        check_ok(put(2, &u, 1, 1));
        check_ok(seal(1, &u, NULL));
        completes(&u);
    }
}

static struct peer_request *held[16];
static size_t held_count;

static void hold_list(void *arg, struct peer_request *req)
{
    (void)arg;
    check(held_count < array_len(held));
    held[held_count++] = req;
}

static void release_lists(void)
{
    while (held_count > 0) {
        peer_reply(held[--held_count], TSR_EIO, (struct peer_bytes){0}, (struct peer_bytes){0});
    }
}

/* A silent host makes each look for pieces take seconds. The check must not finish with a look that
 * began before the last piece was replaced. */
static void a_look_from_before_the_seal_decides_nothing(void **state)
{
    (void)state;
    for (uint64_t wait_ms = 0; wait_ms < 3000; wait_ms += 300) {
        struct upload_ids u = {0};
        start(&u, 2 * PIECE);
        check_ok(put(1, &u, 0, 1));
        check_ok(put(1, &u, 1, 2));
        virtual_sleep(&s.w.c.v, 3000);
        unsigned checker = checking(), slow = checker == HOSTS ? HOSTS - 1 : HOSTS;
        image_pieces_serve_end(&s.w.c.services[slow]);
        peer_serve(&s.w.c.services[slow], PEER_PIECE_LIST, hold_list, NULL);
        virtual_sleep(&s.w.c.v, 400 + wait_ms);
        image_pieces_serve_end(&s.w.c.services[slow]);
        image_pieces_serve(&s.w.c.services[slow], s.w.c.envs[slow].chunks, &s.hosts[slow]);
        check_ok(put(1, &u, 1, 1));
        check_ok(seal(1, &u, NULL));
        completes(&u);
        release_lists();
    }
}

static struct upload_ids overtaken;

static void seal_meanwhile(void)
{
    while_sending = NULL;
    check_ok(seal(2, &overtaken, NULL));
}

static void a_piece_that_ends_after_the_seal_is_refused(void **state)
{
    (void)state;
    send_all(&overtaken, 2);
    while_sending = seal_meanwhile;
    check_code(put(1, &overtaken, 1, 2), TSR_ECONFLICT);
    completes(&overtaken);
}

/* The file of the first chunk of piece 1. It is valid until the next call. */
static const char *file_of_piece(void)
{
    static char path[128];
    uint8_t data[TEST_CHUNK], id[32];
    char hex[65];
    for (size_t i = 0; i < TEST_CHUNK; i++) {
        data[i] = image_byte(1, PIECE + i);
    }
    digest_of(DIGEST_SHA256, data, sizeof(data), id);
    hex_encode(id, sizeof(id), hex);
    (void)snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
    return path;
}

static void a_piece_that_is_listed_but_gone_is_asked_for_again(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    char error[ERR_MSG_SIZE];
    unsigned lost = 0;
    s.w.disturbed = true;
    start(&u, 2 * PIECE);
    check_ok(put(1, &u, 1, 1));
    for (unsigned host = 1; host <= HOSTS; host++) {
        lost += fs_unlink(s.w.c.envs[host].fs, file_of_piece()) == 0;
    }
    check_int(lost, 2);
    check_ok(put(1, &u, 0, 1));
    check_ok(seal_with(&u, digest_for(&u, 1)));
    check_str(settled(&u, error), "uploading");
    check_str(error, "No host can read piece 1. Send it again, and then seal the upload.");
    struct err err;
    check_code(seal(3, &u, &err), TSR_ECONFLICT);
    check_str(err.msg, "Pieces are missing: 1.");
    check_ok(put(1, &u, 1, 1));
    check_ok(seal_with(&u, digest_for(&u, 1)));
    completes(&u);
}

/* The file's times do not show it, so the chunk still counts as verified. */
static void a_bit_that_flips_on_the_disks_gets_into_no_image(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    unsigned flipped = 0;
    s.w.disturbed = true;
    start(&u, 2 * PIECE);
    check_ok(put(1, &u, 1, 1));
    for (unsigned host = 1; host <= HOSTS; host++) {
        flipped += sim_fs_flip(s.w.c.envs[host].fs, file_of_piece(), 100, 1);
    }
    check_int(flipped, 2);
    check_ok(put(1, &u, 0, 1));
    check_ok(seal_with(&u, digest_for(&u, 1)));
    check_str(settled(&u, NULL), "uploading");
    world_is(&s.w, u.image, "queued");
}

static bool exists(const struct upload_ids *u)
{
    json_t *entry = entry_of(u);
    json_decref(entry);
    return entry != NULL;
}

static void time_without_hosts_does_not_end_an_upload(void **state)
{
    (void)state;
    for (int restart = 0; restart < 2; restart++) {
        struct upload_ids u = {0}, left = {0};
        start_own(&u, 2 * PIECE, raw_body);
        start_own(&left, 2 * PIECE, raw_body);
        supervisors_run(false);
        virtual_sleep(&s.w.c.v, 2 * LIFE_MS);
        supervisors_run(true);
        for (unsigned id = 1; restart && id <= HOSTS; id++) {
            host_end(id);
            host_begin(id);
        }
        virtual_sleep(&s.w.c.v, 10 * 60000);
        check_ok(put(1, &u, 0, 1));
        virtual_sleep(&s.w.c.v, 6 * 60000);
        check(exists(&u) && !exists(&left));
    }
}

/* A host decides to delete the image, and its command is late. */
static void an_upload_cannot_be_continued_once_its_image_may_be_deleted(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start_own(&u, PIECE, raw_body);
    check_ok(put(1, &u, 0, 1));
    fake.match = "image.delete";
    fake.refuse = 1000000;
    virtual_sleep(&s.w.c.v, LIFE_MS + 60000);
    check(fake.refuse < 1000000);
    check_code(seal(1, &u, NULL), TSR_ENOENT);
    check_code(put(1, &u, 0, 1), TSR_ENOENT);
    check_code(end_it(&u), TSR_ENOENT); /* that would free the image for other data */
    fake.refuse = 0;
    virtual_sleep(&s.w.c.v, 20 * 60000);
    check(!exists(&u));
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(a_seal_is_refused_whichever_piece_differs),
          CASE(a_seal_that_comes_second_is_compared_too), CASE(the_check_compares_what_it_has_read),
          CASE(a_look_from_before_the_seal_decides_nothing),
          CASE(a_piece_that_ends_after_the_seal_is_refused),
          CASE(a_piece_that_is_listed_but_gone_is_asked_for_again),
          CASE(a_bit_that_flips_on_the_disks_gets_into_no_image),
          CASE(time_without_hosts_does_not_end_an_upload),
          CASE(an_upload_cannot_be_continued_once_its_image_may_be_deleted))
