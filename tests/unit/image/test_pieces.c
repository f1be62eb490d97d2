/* Uploads in pieces, by way of several hosts of a simulated cluster. */
#include "site.h"

#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

/* --- tests ---------------------------------------------------------------------------------- */

static void pieces_in_any_order_through_any_host_become_the_image(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct err err;
    start(&u, 5 * PIECE + 77);
    check_ok(put(2, &u, 5, 1));
    check_ok(put(3, &u, 0, 1));
    check_ok(put(4, &u, 3, 1));
    check_ok(put(1, &u, 3, 1)); /* again */
    check_code(seal(2, &u, &err), TSR_ECONFLICT);
    check_str(err.msg, "Pieces are missing: 1 to 2, 4.");
    check(kept() >= 6);
    check_ok(put(1, &u, 1, 1));
    check_ok(put(1, &u, 4, 1));
    check_ok(put(2, &u, 2, 1));
    world_is(&s.w, u.image, "queued");
    check_ok(seal(3, &u, NULL));
    check_ok(seal(1, &u, NULL)); /* again */
    check_code(put(1, &u, 1, 2), TSR_ECONFLICT);
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
    virtual_sleep(&s.w.c.v, 30000);
    check_int(kept(), 0);
    virtual_sleep(&s.w.c.v, LIFE_MS / 24 + 5000); /* for who asks how it ended */
    check_str(settled(&u, NULL), "gone");
}

/* A round of the supervisor looks at some of the uploads, and the next one at others. */
static void an_upload_behind_very_many_others_is_checked(void **state)
{
    (void)state;
    enum { OTHERS = 1100 };
    struct upload_ids u = {0};
    for (unsigned i = 0; i < OTHERS; i++) {
        char command[500], image[40];
        world_create(&s.w, raw_body, image);
        (void)snprintf(command, sizeof(command),
                       "{\"op\":\"dir.put\",\"kind\":\"upload\","
                       "\"id\":\"00000000-0000-4000-8000-%012u\",\"value\":{\"name\":\"%s\","
                       "\"project_id\":\"many\",\"size\":1,\"piece_bytes\":1,\"version\":1,"
                       "\"state\":\"uploading\"}}",
                       i, image);
        world_submit(&s.w, command);
    }
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

static void what_is_no_piece_is_refused_with_a_sentence(void **state)
{
    (void)state;
    struct upload_ids u = {0}, none = {.id = "01234567-89ab-4def-8123-456789abcdef"};
    struct err err;
    start(&u, PIECE + 10);
    check_code(put_bytes(1, &u, 2, 1, 10, &err), TSR_EINVAL);
    check_str(err.msg, "The upload has the pieces 0 to 1.");
    check_code(put_bytes(1, &u, 1, 1, 9, &err), TSR_EINVAL);
    check_str(err.msg, "Piece 1 must have exactly 10 bytes.");
    check_code(put_bytes(1, &u, 1, 1, 11, &err), TSR_EINVAL);
    check_code(put_bytes(1, &none, 0, 1, 10, &err), TSR_ENOENT);
    struct caller owner = s.w.owner;
    s.w.owner = s.w.other; /* who may not know of it */
    check_code(put_bytes(1, &u, 1, 1, 10, &err), TSR_ENOENT);
    check(show(1, &u) == NULL);
    check_code(end_it(&u), TSR_ENOENT);
    s.w.owner = owner;
    cluster_settle(&s.w.c);
    check_int(kept(), 0);
}

/* The zeros before, between and after the parts are the service's to write. */
static void a_piece_may_come_without_its_zeros(void **state)
{
    (void)state;
    enum { MANY = 100 }; /* the service puts fewer into their places in one round of its loop */
    char many[8 * MANY];
    const char *const parts[] = {"100-199,5000-9000", "none", "0-16383", many, "40-76"};
    static const size_t sizes[] = {4101, 0, PIECE, MANY, 37};
    static uint8_t data[4 * PIECE + 77];
    struct upload_ids u = {0};
    uint8_t sum[16];
    char hex[33];
    for (int i = 0, at = 0; i < MANY; i++) {
        at += snprintf(many + at, sizeof(many) - (size_t)at, "%s%d-%d", i > 0 ? "," : "", 2 * i,
                       2 * i);
    }
    start(&u, sizeof(data));
    for (uint32_t n = 0; n < array_len(sizes); n++) {
        for (size_t at = 0; at < sizes[n]; at++) {
            uint64_t to = n * PIECE + place_of(parts[n], at);
            data[to] = image_byte(1, to);
        }
        check_ok(put_parts(1 + n % HOSTS, &u, n, 1, sizes[n], parts[n], NULL));
    }
    check_ok(seal(3, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    digest_of(DIGEST_MD5, data, sizeof(data), sum);
    hex_encode(sum, sizeof(sum), hex);
    json_t *record = world_record(&s.w, u.image);
    check_str(json_str_or(record, "checksum", ""), hex);
    json_decref(record);
}

static void parts_that_do_not_fit_are_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {
        "", "all", "5", "5-4", "0-9,9-12", "8-9,0-1", "0-16384", "0-4294967295", "0-9 10-11", "-5"};
    struct upload_ids u = {0};
    struct err err;
    start(&u, 2 * PIECE);
    for (size_t i = 0; i < array_len(bad); i++) {
        check_code(put_parts(1, &u, 0, 1, 10, bad[i], &err), TSR_EINVAL);
        check(strstr(err.msg, "X-Tessera-Data must have") != NULL);
    }
    for (size_t size = 0; size <= 12; size += 3) { /* 10 bytes fit */
        check_code(put_parts(2, &u, 1, 1, size, "90-99", &err), TSR_EINVAL);
        check_str(err.msg, "X-Tessera-Data describes a body of exactly 10 bytes.");
    }
    check_code(put_parts(2, &u, 1, 1, 1, "none", &err), TSR_EINVAL);
    cluster_settle(&s.w.c);
    check_int(kept(), 0);
}

static void an_image_is_taken_by_one_upload_only(void **state)
{
    (void)state;
    struct upload_ids u = {0}, second = {0};
    struct err err;
    start(&u, 100);
    second = u;
    check_code(start_as(&s.w.owner, &second, &err), TSR_ECONFLICT);
    check(strstr(err.msg, u.id) != NULL); /* so that it can be given up */
    struct answer ready = {0};
    struct image_upload *whole;
    struct image_upload_options o = {.caller = &s.w.owner,
                                     .id = u.image,
                                     .content_length = 100,
                                     .size_header = -1,
                                     .on_ready = answer_cb,
                                     .arg = &ready};
    image_upload_start(&s.ctx[2], &o, &whole);
    check_code(world_wait(&s.w, &ready), TSR_ECONFLICT);
    check(strstr(ready.err.msg, u.id) != NULL);
    check_ok(end_it(&u));
    check_ok(start_as(&s.w.owner, &second, NULL));
}

static void size_and_quota_are_judged_before_the_first_piece(void **state)
{
    (void)state;
    struct upload_ids u = {0}, v = {0};
    world_create(&s.w, raw_body, u.image);
    u.size = 0;
    check_code(start_as(&s.w.owner, &u, NULL), TSR_EINVAL);
    u.size = (1 << 20) + 1;
    check_code(start_as(&s.w.owner, &u, NULL), TSR_ETOOBIG);
    world_submit(&s.w, "{\"op\":\"dir.put\",\"kind\":\"quota\",\"id\":\"p1\",\"if\":\"any\","
                       "\"value\":{\"user_storage_quota\":50000}}");
    u.size = 50001;
    check_code(start_as(&s.w.owner, &u, NULL), TSR_ETOOBIG);
    u.size = 30000;
    check_ok(start_as(&s.w.owner, &u, NULL));
    world_create(&s.w, raw_body, v.image);
    v.size = 20001; /* with the other one, of which nothing has come yet */
    check_code(start_as(&s.w.owner, &v, NULL), TSR_ETOOBIG);
    v.size = 20000;
    check_ok(start_as(&s.w.owner, &v, NULL));
}

static void ignore(void *arg)
{
    (void)arg;
}

static void note_failure(void *arg, int status, const struct err *err)
{
    answer_cb(arg, status, NULL, err);
}

/* An upload in one request, of @size bytes that it announces or not. */
static int put_whole(int64_t size, bool announced)
{
    struct answer ready = {0}, done = {0};
    struct image_upload *whole;
    char id[40];
    static uint8_t data[1000];
    world_create(&s.w, raw_body, id);
    struct image_upload_options o = {.caller = &s.w.owner,
                                     .id = id,
                                     .content_length = announced ? size : -1,
                                     .size_header = -1,
                                     .on_ready = answer_cb,
                                     .on_drain = ignore,
                                     .on_fail = note_failure,
                                     .arg = &ready};
    image_upload_start(&s.ctx[2], &o, &whole);
    if (world_wait(&s.w, &ready) != 0) {
        return ready.status;
    }
    ready = (struct answer){0}; /* a failure comes to the same place */
    for (int64_t at = 0; at < size && !ready.done; at += (int64_t)sizeof(data)) {
        (void)image_upload_write(whole, data, sizeof(data));
        virtual_sleep(&s.w.c.v, 20);
    }
    if (ready.done) {
        return ready.status;
    }
    image_upload_finish(whole, answer_cb, &done);
    return world_wait(&s.w, &done);
}

static void quota_of(int64_t bytes, int uploads)
{
    char text[200];
    (void)snprintf(text, sizeof(text),
                   "{\"op\":\"dir.put\",\"kind\":\"quota\",\"id\":\"p1\",\"if\":\"any\",\"value\":{"
                   "\"user_storage_quota\":%lld,\"image_count_uploading\":%d}}",
                   (long long)bytes, uploads);
    world_submit(&s.w, text);
}

/* Until its seal the log does not know of it. */
static void what_an_upload_has_reserved_is_not_given_to_others(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    quota_of(3 * PIECE + 20000, 5);
    start(&u, 3 * PIECE);
    for (int announced = 0; announced < 2; announced++) {
        check_code(put_whole(21000, announced), TSR_ETOOBIG);
    }
    check_ok(put_whole(10000, true));
    check_ok(put_whole(10000, false));
    check_code(put_whole(1000, true), TSR_ETOOBIG);
    check_code(put_whole(1000, false), TSR_ETOOBIG);
    quota_of(4 * PIECE + 20000, 1);
    check_code(put_whole(1000, true), TSR_ETOOBIG);
    for (uint32_t n = 0; n < 3; n++) {
        check_ok(put(1, &u, n, 1));
    }
    check_ok(seal(1, &u, NULL));
    check_code(put_whole(1000, true), TSR_ETOOBIG); /* it may wait for its check */
    check_str(settled(&u, NULL), "complete");
    check_ok(put_whole(1000, true));
}

static void data_of_another_format_is_refused_at_the_first_piece(void **state)
{
    (void)state;
    struct upload_ids u = {.size = 2 * PIECE};
    char error[ERR_MSG_SIZE];
    world_create(&s.w, "{\"disk_format\":\"qcow2\",\"container_format\":\"bare\"}", u.image);
    check_ok(start_as(&s.w.owner, &u, NULL));
    check_code(put(1, &u, 0, PACKED), TSR_EMEDIA);
    check_ok(put(1, &u, 1, 1));
    check_ok(end_it(&u));

    /* What only the end tells comes as a failure, which can be mended. */
    world_create(&s.w, raw_body, u.image);
    check_ok(start_as(&s.w.owner, &u, NULL));
    check_ok(put(1, &u, 0, 1));
    check_ok(put(1, &u, 1, 1));
    s.w.limits.image_size_cap = PIECE;
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, error), "failed");
    check(strstr(error, "larger than the limit") != NULL);
    world_is(&s.w, u.image, "queued");
    s.w.limits.image_size_cap = 1 << 20;
    check_ok(seal(2, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* The format shows behind the second piece only, when the check reads it. */
static void data_of_another_format_fails_the_check(void **state)
{
    (void)state;
    struct upload_ids u = {.size = 4 * PIECE};
    char error[ERR_MSG_SIZE];
    world_create(&s.w, "{\"disk_format\":\"iso\",\"container_format\":\"bare\"}", u.image);
    check_ok(start_as(&s.w.owner, &u, NULL));
    for (uint32_t n = 0; n < 4; n++) {
        check_ok(put(1 + n, &u, n, 1));
    }
    check_ok(seal(2, &u, NULL));
    check_str(settled(&u, error), "failed");
    check_str(error, "Image disk_format iso does not match stream data raw");
    world_is(&s.w, u.image, "queued");
}

static void an_upload_ends_when_nothing_came_for_its_life(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, 3 * PIECE);
    check_ok(put(1, &u, 0, 1));
    for (unsigned i = 1; i <= 2; i++) { /* each piece gives it another life */
        virtual_sleep(&s.w.c.v, LIFE_MS * 3 / 4);
        check_ok(put(1, &u, i, 1));
    }
    virtual_sleep(&s.w.c.v, LIFE_MS * 3 / 4);
    check_str(settled(&u, NULL), "uploading");
    check(kept() >= 6);
    virtual_sleep(&s.w.c.v, LIFE_MS / 3);
    check_str(settled(&u, NULL), "gone");
    virtual_sleep(&s.w.c.v, 60000);
    check_int(kept(), 0);
}

/* An upload of which everything is checked when it is sealed. */
static void check_ahead(void)
{
    struct upload_ids u = {0};
    start(&u, 6 * PIECE + 5);
    for (uint32_t i = 0; i < 7; i++) {
        check_ok(put(1 + i % HOSTS, &u, i, 1));
    }
    virtual_sleep(&s.w.c.v, 10000);
    world_is(&s.w, u.image, "queued");
    check_ok(seal(2, &u, NULL));
    json_t *now = show(1, &u);
    check_int(json_int(now, "bytes_checked", 0), u.size);
    json_decref(now);
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

static void the_check_follows_the_pieces_before_the_seal(void **state)
{
    (void)state;
    check_ahead();
}

static void each_upload_is_checked_ahead_however_many_there_were(void **state)
{
    (void)state;
    for (int i = 0; i < HOSTS * IMAGE_CHECKS_MAX; i++) {
        check_ahead();
    }
}

/* They stay for a day, so there may be many. */
static void uploads_that_were_left_alone_do_not_hold_up_others(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 2 * HOSTS * IMAGE_CHECKS_MAX; i++) {
        struct upload_ids left = {0};
        start(&left, 3 * PIECE);
        for (uint32_t n = 0; n < i % 3; n++) {
            check_ok(put(1, &left, n, 1));
        }
    }
    virtual_sleep(&s.w.c.v, 3 * 60000);
    check_ahead();
}

static void a_piece_that_is_replaced_after_it_was_read_counts(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, 4 * PIECE);
    for (uint32_t i = 0; i < 3; i++) {
        check_ok(put(1, &u, i, 2));
    }
    virtual_sleep(&s.w.c.v, 10000);
    for (uint32_t i = 0; i < 4; i++) {
        check_ok(put(2, &u, i, 1));
    }
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* Of the only upload. */
static uint64_t bytes_checked(void)
{
    uint64_t most = 0;
    for (unsigned id = 1; id <= HOSTS; id++) {
        uint64_t bytes = atomic_load(&s.hosts[id].slots[0].bytes);
        most = bytes > most ? bytes : most;
    }
    return most;
}

/* Also if the client takes its time before the first piece. */
static void the_check_is_never_far_behind_the_client(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, 6 * PIECE);
    virtual_sleep(&s.w.c.v, 20000);
    for (uint32_t i = 0; i < 6; i++) {
        check_ok(put(1 + i % HOSTS, &u, i, 1));
        virtual_sleep(&s.w.c.v, 400);
        check_int(bytes_checked(), (i + 1) * PIECE);
    }
    check_ok(seal(2, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* Between its pieces, the check gives up. If it began again after each, it would read the beginning
 * of the data over and over. */
static void the_pieces_of_a_slow_client_are_read_a_few_times_at_most(void **state)
{
    enum { COUNT = 40, CHUNKS = PIECE / TEST_CHUNK };
    (void)state;
    struct upload_ids u = {0};
    int64_t before = metric_get(METRIC_chunks_read_total);
    start(&u, COUNT * PIECE);
    for (uint32_t i = 0; i < COUNT; i++) {
        check_ok(put(1 + i % HOSTS, &u, i, 1));
        virtual_sleep(&s.w.c.v, 150000);
    }
    int64_t ahead = metric_get(METRIC_chunks_read_total) - before;
    check(ahead >= COUNT * CHUNKS); /* no more than the last piece is left for the end */
    check(ahead <= 4 * COUNT * CHUNKS);
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

static void an_upload_that_was_left_alone_goes_on(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, 4 * PIECE);
    check_ok(put(1, &u, 0, 1));
    check_ok(put(1, &u, 1, 1));
    virtual_sleep(&s.w.c.v, 10 * 60000); /* the check has given up */
    check_ok(put(3, &u, 2, 1));
    check_ok(put(3, &u, 3, 1));
    check_ok(seal(3, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
    virtual_sleep(&s.w.c.v, 30000);
    check_int(kept(), 0);
}

static bool image_exists(const char *id)
{
    struct meta_view *view = NULL;
    struct meta_text text;
    check_ok(meta_view_open(s.ctx[1].meta, &view));
    int rv = meta_image_text(view, id, &text);
    meta_view_close(view);
    return rv == 0;
}

static void an_abandoned_upload_takes_only_the_image_with_it_that_was_made_for_it(void **state)
{
    (void)state;
    struct upload_ids own = {0}, other = {0}, locked = {0}, whole = {0};
    start_own(&own, 2 * PIECE, raw_body);
    start(&other, 2 * PIECE);
    start_own(&locked, 2 * PIECE,
              "{\"disk_format\":\"raw\",\"container_format\":\"bare\",\"protected\":true}");
    start_own(&whole, PIECE, raw_body);
    check_ok(put(1, &own, 0, 1));
    check_ok(put(1, &whole, 0, 2));
    check_ok(seal(1, &whole, NULL));
    check_str(settled(&whole, NULL), "complete");
    virtual_sleep(&s.w.c.v, LIFE_MS * 3 / 2);
    check_str(settled(&own, NULL), "gone");
    check_str(settled(&locked, NULL), "gone");
    check(!image_exists(own.image));
    check(image_exists(other.image));
    check(image_exists(locked.image));
    check_data(&whole, 2);
}

/* Room for nothing on all hosts but @free_count. */
static void fill_hosts(unsigned free_count)
{
    struct placement_host hosts[HOSTS];
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = true,
                                           .image_role = true,
                                           .available_bytes = i < free_count ? 1 << 30 : 0,
                                           .total_bytes = 1 << 30,
                                           .weight = 100};
    }
    cluster_load_set(s.w.load, hosts, HOSTS);
}

static int64_t entry_number(const struct upload_ids *u, const char *name)
{
    struct meta_view *view;
    json_t *entry = NULL;
    check_ok(meta_view_open(s.w.meta, &view));
    check_ok(meta_dir_get(view, DIR_UPLOAD, u->id, &entry));
    meta_view_close(view);
    int64_t number = json_int(entry, name, -1);
    json_decref(entry);
    return number;
}

static void full_disks_refuse_a_piece_and_keep_nothing_of_it(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct err err;
    start(&u, 2 * PIECE);
    check_ok(put(1, &u, 0, 1));
    fill_hosts(1);
    check_code(put_bytes(1, &u, 1, 1, PIECE, &err), TSR_ENOSPC);
    check_str(err.msg, "There is no room for more data on h2, h3, h4, and 2 hosts must store each "
                       "piece.");
    cluster_settle(&s.w.c);
    check(entry_number(&u, "expires_at") <= /* so that others get the room */
          loop_wall_us(s.w.ctx.loop) + INT64_C(1000) * LIFE_MS / PIECES_NO_ROOM_PART);
    fill_hosts(0);
    check_code(put_bytes(1, &u, 1, 1, PIECE, &err), TSR_ENOSPC);
    check_str(err.msg, "No host has room for more data.");
    check_int(kept(), 2);
    fill_hosts(HOSTS);
    for (unsigned id = 1; id <= HOSTS; id++) { /* as another program filled them just now */
        sim_fs_limit(s.w.c.envs[id].fs, (int64_t)sim_fs_used(s.w.c.envs[id].fs) + 1);
    }
    check(put(2, &u, 1, 1) != 0);
    check_int(kept(), 2);
    for (unsigned id = 1; id <= HOSTS; id++) {
        sim_fs_limit(s.w.c.envs[id].fs, 0);
    }
    virtual_sleep(&s.w.c.v, 10000);
    check_ok(put(2, &u, 1, 1));
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

static void note_event(void *arg, enum log_level level, const char *line)
{
    (void)level;
    if (strstr(line, "image.uploaded") != NULL) {
        (void)snprintf(arg, 300, "%s", line);
    }
}

/* The host that checks the upload completes it later, for them. */
static void the_event_names_who_began_the_upload(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    char event[300] = "";
    (void)str_copy(s.w.owner.user_name, sizeof(s.w.owner.user_name), "ann");
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    log_set_sink(note_event, event);
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    log_set_sink(NULL, NULL);
    check(strstr(event, "user=\"ann\"") != NULL);
}

static void a_deleted_image_takes_its_upload_along(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct answer a = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    image_delete(&s.ctx[1], &s.w.owner, u.image, answer_cb, &a);
    check_ok(world_wait(&s.w, &a));
    virtual_sleep(&s.w.c.v, 60000);
    check_str(settled(&u, NULL), "gone");
    check_int(kept(), 0);
}

static void hosts_that_know_no_pieces_get_none(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    uint8_t upload[SESSION_ID_SIZE] = {0};
    host_end(2); /* as a host of the first release answers */
    start(&u, 8 * PIECE);
    for (uint32_t n = 0; n < 8; n++) {
        check_ok(put(n % 2 == 0 ? 1 : 3, &u, n, 1));
    }
    check_code(chunk_piece_next(s.w.c.envs[2].chunks, upload), TSR_ENOENT);
    check_int(kept(), 16);
    check_ok(seal(3, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

static void another_host_goes_on_with_the_check(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, 8 * PIECE);
    for (uint32_t n = 0; n < 8; n++) {
        check_ok(put(1, &u, n, 1));
    }
    sim_peers_delay(s.w.c.peers, 50, 100);
    check_ok(seal(3, &u, NULL));
    while (!image_is(u.image, "saving")) {
        virtual_sleep(&s.w.c.v, 1);
    }
    unsigned host = checking();
    check(host > 1); /* the first one answers our questions */
    host_end(host);  /* in the middle */
    virtual_sleep(&s.w.c.v, 2000);
    world_is(&s.w, u.image, "queued");
    sim_peers_down(s.w.c.peers, host, true);
    char command[80];
    (void)snprintf(command, sizeof(command), "{\"op\":\"host.state\",\"id\":%u,\"state\":\"down\"}",
                   host);
    world_submit(&s.w, command);
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* The activation was done, but its host died before it could say so. */
static void an_activation_of_unknown_outcome_is_found_again(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    fake.match = "\"complete\"";
    fake.refuse = 1000000;
    check_ok(seal(3, &u, NULL));
    virtual_sleep(&s.w.c.v, 20000);
    world_is(&s.w, u.image, "active");
    unsigned host = checking();
    check(host != 0);
    host_end(host);
    fake.refuse = 0;
    host_begin(host);
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* --- whatever happens ----------------------------------------------------------------------- */

static bool troubled;                  /* disturb() is called also while a piece is sent */
static unsigned cut_checks, lost_puts; /* else the test shows nothing */

static unsigned draw(unsigned n)
{
    return (unsigned)(virtual_random(&s.w.c.v) % n);
}

/* A host that checks, or any but the first, which answers our questions. */
static unsigned victim(void)
{
    for (unsigned id = 1; id <= HOSTS; id++) {
        if (checks_on(id) > 0 && draw(2) == 0) {
            return id;
        }
    }
    return 2 + draw(HOSTS - 1);
}

static void disturb(void)
{
    unsigned host = victim();
    s.w.disturbed = true;
    switch (draw(8)) {
    case 0:
        sim_peers_down(s.w.c.peers, host, host != 1);
        break;
    case 1:
    case 2:
        sim_peers_heal(s.w.c.peers);
        break;
    case 3:
        cut_checks += checks_on(host);
        host_end(host);
        host_begin(host);
        break;
    default:
        break;
    }
}

/* The last chunk of a full piece is zero. */
static int put_maybe_sparse(unsigned host, const struct upload_ids *u, uint32_t number, unsigned n)
{
    size_t size = size_of(u, number);
    return size == PIECE && draw(2) == 0
               ? put_parts(host, u, number, n, PIECE - TEST_CHUNK, "0-12287", NULL)
               : put(host, u, number, n);
}

/* A piece is only lost if no host at all can take it. */
static void disks_fail(bool fail)
{
    for (unsigned id = 1; id <= HOSTS; id++) {
        sim_fs_fail(s.w.c.envs[id].fs, SIM_FS_WRITE, 0, TSR_EIO, fail ? SIM_FS_FOREVER : 0);
    }
}

/* One round of a client: a missing piece, or one that is there, or the seal. */
static void client_step(const struct upload_ids *u, unsigned n)
{
    json_t *now = show(1, u);
    const json_t *missing = json_arr(now, "missing");
    uint32_t number = draw((unsigned)json_int(now, "piece_count", 1));
    if (json_array_size(missing) > 0 && draw(4) > 0) {
        const json_t *range = json_array_get(missing, draw((unsigned)json_array_size(missing)));
        number = (uint32_t)json_integer_value(json_array_get(range, draw(2)));
    }
    bool send = json_array_size(missing) > 0 || draw(6) == 0;
    bool coming = strcmp(json_str_or(now, "state", ""), "uploading") == 0;
    json_decref(now);
    if (coming && send) {
        disks_fail(troubled && draw(10) == 0);
        lost_puts += put_maybe_sparse(1 + draw(HOSTS), u, number, n) != 0;
        disks_fail(false);
    } else if (coming) {
        (void)seal(1 + draw(HOSTS), u, NULL);
    } else {
        virtual_sleep(&s.w.c.v, draw(300));
    }
}

static void disturb_sometimes(void)
{
    if (troubled && draw(10) == 0) {
        disturb();
    }
}

static void the_data_is_whole_whatever_happens_on_the_way(void **state)
{
    enum { SEEDS = 25, STEPS = 2000 };
    while_sending = disturb_sometimes;
    for (unsigned seed = 1; seed <= SEEDS; seed += test_stride()) {
        struct upload_ids u = {0};
        s.w.c.v.rng = seed * 0x9e3779b97f4a7c15ULL;
        sim_peers_delay(s.w.c.peers, 1, 1 + draw(400)); /* so that checks are met, too */
        start(&u, 1 + draw(9 * PIECE));
        unsigned step = 0;
        for (bool done = false; !done; step++) {
            check(step < STEPS);
            troubled = step < 60;
            if (troubled) {
                disturb();
            } else {
                sim_peers_heal(s.w.c.peers);
            }
            client_step(&u, seed);
            json_t *now = show(1, &u);
            done = strcmp(json_str_or(now, "state", ""), "complete") == 0;
            check(strcmp(json_str_or(now, "state", ""), "failed") != 0);
            json_decref(now);
        }
        troubled = false;
        sim_peers_heal(s.w.c.peers);
        check_data(&u, seed);
        virtual_sleep(&s.w.c.v, 60000);
        check_int(kept(), 0);
        if (seed % 5 == 0) {
            (void)site_close(state);
            (void)site_open(state);
        }
    }
    while_sending = NULL;
    check(cut_checks > 0 && lost_puts > 0);
    print_message("checks cut=%u pieces lost=%u\n", cut_checks, lost_puts);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(the_event_names_who_began_the_upload),
          CASE(pieces_in_any_order_through_any_host_become_the_image),
          CASE(an_upload_behind_very_many_others_is_checked),
          CASE(what_is_no_piece_is_refused_with_a_sentence),
          CASE(a_piece_may_come_without_its_zeros), CASE(parts_that_do_not_fit_are_refused),
          CASE(an_image_is_taken_by_one_upload_only),
          CASE(size_and_quota_are_judged_before_the_first_piece),
          CASE(what_an_upload_has_reserved_is_not_given_to_others),
          CASE(data_of_another_format_is_refused_at_the_first_piece),
          CASE(data_of_another_format_fails_the_check),
          CASE(an_upload_ends_when_nothing_came_for_its_life),
          CASE(the_check_follows_the_pieces_before_the_seal),
          CASE(each_upload_is_checked_ahead_however_many_there_were),
          CASE(uploads_that_were_left_alone_do_not_hold_up_others),
          CASE(a_piece_that_is_replaced_after_it_was_read_counts),
          CASE(the_check_is_never_far_behind_the_client),
          CASE(the_pieces_of_a_slow_client_are_read_a_few_times_at_most),
          CASE(an_upload_that_was_left_alone_goes_on),
          CASE(an_abandoned_upload_takes_only_the_image_with_it_that_was_made_for_it),
          CASE(full_disks_refuse_a_piece_and_keep_nothing_of_it),
          CASE(a_deleted_image_takes_its_upload_along), CASE(hosts_that_know_no_pieces_get_none),
          CASE(another_host_goes_on_with_the_check),
          CASE(an_activation_of_unknown_outcome_is_found_again),
          CASE(the_data_is_whole_whatever_happens_on_the_way))
