/* Clients of uploads in pieces that make mistakes, leave, or come back. */
#include "json_text.h"
#include "site.h"

#include "tessera/base/digest.h"
#include "tessera/base/metric.h"
#include "tessera/meta/directory.h"

static void digest_text(const struct upload_ids *u, uint32_t number, unsigned n, char out[65])
{
    static uint8_t data[PIECE];
    uint8_t sum[32];
    size_t size = size_of(u, number);
    for (size_t at = 0; at < size; at++) {
        data[at] = image_byte(n, (uint64_t)number * PIECE + at);
    }
    digest_of(DIGEST_SHA256, data, size, sum);
    hex_encode(sum, sizeof(sum), out);
}

/* The first @size bytes of piece @number of image 1, after a start with these headers. */
static void send(struct put *put, const struct upload_ids *u, uint32_t number, const char *sha256,
                 int64_t content_length, size_t size)
{
    struct image_piece_options o = {.caller = &s.w.owner,
                                    .id = u->id,
                                    .number = number,
                                    .sha256 = sha256,
                                    .content_length = content_length,
                                    .on_ready = put_ready,
                                    .on_drain = put_drain,
                                    .on_fail = put_failed,
                                    .arg = put};
    *put = (struct put){0};
    image_piece_start(&s.ctx[1], &o, &put->p);
    virtual_until(&s.w.c.v, &put->ready.done);
    for (size_t at = 0; put->ready.status == 0 && at < size; at++) {
        uint8_t byte = image_byte(1, (uint64_t)number * PIECE + at);
        (void)image_piece_write(put->p, &byte, 1);
    }
}

/* The status of the whole piece, and what the client reads. */
static int send_all(const struct upload_ids *u, const char *sha256, int64_t length, struct err *err,
                    char digest[65])
{
    struct put put;
    send(&put, u, 0, sha256, length, size_of(u, 0));
    if (put.ready.status != 0) {
        *err = put.ready.err;
        return put.ready.status;
    }
    image_piece_finish(put.p, answer_cb, &put.finished);
    int rv = world_wait(&s.w, &put.finished);
    *err = put.finished.err;
    (void)snprintf(digest, 65, "%s", json_str_or(put.finished.result, "sha256", ""));
    json_decref(put.finished.result);
    return rv;
}

static void a_piece_is_what_its_headers_say(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct err err;
    char right[65], wrong[65], got[65];
    start(&u, 100);
    digest_text(&u, 0, 1, right);
    memcpy(wrong, right, sizeof(wrong));
    wrong[63] = wrong[63] == '0' ? '1' : '0';
    check_code(send_all(&u, wrong, 100, &err, got), TSR_EINVAL);
    check_str(err.msg, "Piece 0 does not have the checksum of X-Tessera-SHA256. Send it again.");
    static const char *const none[] = {"", "0", "piece"};
    for (size_t i = 0; i < array_len(none); i++) {
        check_code(send_all(&u, none[i], 100, &err, got), TSR_EINVAL);
        check_str(err.msg, "X-Tessera-SHA256 has 64 hexadecimal digits.");
    }
    for (int64_t length = 99; length <= 101; length += 2) {
        check_code(send_all(&u, right, length, &err, got), TSR_EINVAL);
        check_str(err.msg, "Piece 0 must have exactly 100 bytes.");
    }
    cluster_settle(&s.w.c);
    check_int(kept(), 0);
    for (int64_t length = -1; length <= 100; length += 101) {
        check_ok(send_all(&u, right, length, &err, got));
        check_str(got, right);
    }
}

/* So a client that lost its notes knows what to send. */
static void the_digests_of_all_pieces_are_listed(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct answer a = {0};
    char want[65];
    start(&u, 2 * PIECE + 50);
    check_ok(put(2, &u, 0, 1));
    check_ok(put(3, &u, 2, 1));
    image_pieces_show(&s.ctx[4], &s.w.owner, u.id, true, answer_cb, &a);
    check_ok(world_wait(&s.w, &a));
    const json_t *pieces = json_arr(a.result, "pieces");
    check_int(json_array_size(pieces), 2);
    for (uint32_t i = 0; i < 2; i++) {
        const json_t *piece = json_array_get(pieces, i);
        digest_text(&u, 2 * i, 1, want);
        check_int(json_int(piece, "piece", -1), 2 * i);
        check_str(json_str(piece, "sha256"), want);
    }
    json_decref(a.result);
}

/* Nothing is kept of half a piece. A whole one is kept, though nobody gets an answer. */
static void a_client_may_leave_at_any_time(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    int64_t active = metric_get(METRIC_uploads_active);
    struct put put = {0};
    start(&u, PIECE);
    const struct image_piece_options o = {.caller = &s.w.owner,
                                          .id = u.id,
                                          .content_length = -1,
                                          .on_ready = put_ready,
                                          .on_fail = put_failed,
                                          .arg = &put};
    image_piece_start(&s.ctx[1], &o, &put.p);
    image_piece_abort(put.p); /* before the hosts have answered */
    cluster_settle(&s.w.c);
    check(!put.ready.done && !put.failed.done);
    check_int(metric_get(METRIC_uploads_active), active);
    static const size_t sizes[] = {0, 1, PIECE - 1, PIECE};
    for (size_t i = 0; i < array_len(sizes); i++) {
        send(&put, &u, 0, NULL, -1, sizes[i]);
        check_int(metric_get(METRIC_uploads_active), active + 1);
        image_piece_abort(put.p);
        cluster_settle(&s.w.c);
        check(!put.failed.done);
        check_int(metric_get(METRIC_uploads_active), active);
        check_int(kept(), 0);
    }
    send(&put, &u, 0, NULL, -1, PIECE);
    image_piece_finish(put.p, answer_cb, &put.finished);
    image_piece_abort(put.p);
    cluster_settle(&s.w.c);
    check(!put.failed.done && !put.finished.done);
    check_int(metric_get(METRIC_uploads_active), active);
    check_int(kept(), 2);
}

static void expiry(const struct upload_ids *u, char out[40])
{
    json_t *now = show(1, u);
    (void)snprintf(out, 40, "%s", json_str_or(now, "expires_at", ""));
    json_decref(now);
}

/* Each renewal is a command for all hosts, so there are few. */
static void pieces_renew_the_life_of_their_upload_now_and_then(void **state)
{
    enum { STEP_MS = LIFE_MS / 24 };
    (void)state;
    struct upload_ids u = {0};
    char first[40], later[40];
    start(&u, 3 * PIECE);
    expiry(&u, first);
    virtual_sleep(&s.w.c.v, STEP_MS * 3 / 4);
    check_ok(put(1, &u, 0, 1));
    cluster_settle(&s.w.c);
    expiry(&u, later);
    check_str(later, first);
    virtual_sleep(&s.w.c.v, STEP_MS * 3 / 4);
    check_ok(put(1, &u, 1, 1));
    cluster_settle(&s.w.c);
    expiry(&u, later);
    check(strcmp(later, first) > 0);
}

/* It waits for its last piece, maybe for a day. */
static void data_that_was_refused_is_not_read_over_and_over(void **state)
{
    (void)state;
    struct upload_ids u = {.size = 5 * PIECE};
    world_create(&s.w, "{\"disk_format\":\"iso\",\"container_format\":\"bare\"}", u.image);
    check_ok(start_as(&s.w.owner, &u, NULL));
    for (uint32_t n = 0; n < 4; n++) {
        check_ok(put(1 + n, &u, n, 1));
    }
    int64_t before = metric_get(METRIC_chunks_read_total);
    virtual_sleep(&s.w.c.v, 60000);
    int64_t read = metric_get(METRIC_chunks_read_total);
    check(read > before);
    virtual_sleep(&s.w.c.v, 20 * 60000);
    check_int(metric_get(METRIC_chunks_read_total), read);
}

static void a_seal_without_a_majority_is_told_and_can_be_repeated(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    fake.match = "\"checking\"";
    fake.refuse = 1;
    check_code(seal(1, &u, NULL), TSR_ENOQUORUM);
    check_str(settled(&u, NULL), "uploading");
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* Its room went to an upload that began earlier. After a rest it begins again. */
static void an_upload_that_gave_up_its_room_can_be_sent_again(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct meta_view *view;
    json_t *entry;
    struct err err;
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 2));
    check_ok(meta_view_open(s.w.meta, &view));
    check_ok(meta_dir_get(view, DIR_UPLOAD, u.id, &entry));
    meta_view_close(view);
    struct pieces_upload upload = pieces_parse(entry);
    char *command = text_of(pieces_evict(&s.ctx[1], &upload));
    world_submit(&s.w, command);
    free(command);
    json_decref(entry);
    check_code(put_bytes(1, &u, 0, 1, PIECE, &err), TSR_ENOSPC);
    check(strstr(err.msg, "gave its room to one that began earlier") != NULL);
    virtual_sleep(&s.w.c.v, 16000);
    check_int(kept(), 0);
    check_code(put_bytes(1, &u, 0, 1, PIECE, &err), TSR_EUNAVAILABLE);
    check_str(err.msg, "The upload begins again. Send the piece again.");
    cluster_settle(&s.w.c);
    check_ok(put(1, &u, 0, 1));
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* A host of a version to come changes it while this one seals it. */
static void a_state_that_is_not_known_here_is_left_alone(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct answer a = {0};
    struct meta_view *view;
    json_t *entry;
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    check_ok(meta_view_open(s.w.meta, &view));
    check_ok(meta_dir_get(view, DIR_UPLOAD, u.id, &entry));
    meta_view_close(view);
    check_ok(json_set_str(entry, "state", "resting"));
    check_ok(json_set_int(entry, "version", json_int(entry, "version", 0) + 1));
    char *command = text_of(json_pack("{s:s, s:s, s:s, s:s, s:o}", "op", "dir.put", "kind",
                                      "upload", "id", u.id, "if", "present", "value", entry));
    image_pieces_seal(&s.ctx[1], &s.w.owner, u.id, NULL, answer_cb, &a);
    check(!a.done);
    world_submit(&s.w, command);
    free(command);
    check_code(world_wait(&s.w, &a), TSR_EUNAVAILABLE);
    check_code(seal(1, &u, NULL), TSR_EUNAVAILABLE);
    check_code(put(1, &u, 0, 1), TSR_EUNAVAILABLE);
    virtual_sleep(&s.w.c.v, 5000);
    check(show(1, &u) == NULL);
    check_int(kept(), 2);
    check_ok(end_it(&u)); /* but its user can give it up */
    virtual_sleep(&s.w.c.v, 5000);
    check_int(kept(), 0);
}

static void a_piece_is_on_two_hosts_if_two_answer(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    s.w.disturbed = true;
    start(&u, 3 * PIECE);
    for (unsigned answer = 1; answer <= 2; answer++) {
        for (unsigned id = 2; id <= HOSTS; id++) {
            sim_peers_down(s.w.c.peers, id, id > answer);
        }
        for (unsigned recorded = 0; recorded < 3; recorded++) { /* as up */
            world_hosts(&s.w, recorded);
            check_ok(put(1, &u, recorded, 1));
        }
        check_int(kept(), 3 * answer);
    }
}

static bool told; /* whether the hosts hear which disk is full */

/* All hosts have room but @full; 0: all. */
static void tell_room(unsigned full)
{
    struct placement_host hosts[HOSTS];
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = true,
                                           .image_role = true,
                                           .available_bytes = i + 1 == full ? 0 : 1 << 30,
                                           .total_bytes = 1 << 30,
                                           .weight = 100};
    }
    cluster_load_set(s.w.load, hosts, HOSTS);
}

static void fill_first(void)
{
    sim_fs_limit(s.w.c.envs[1].fs, (int64_t)sim_fs_used(s.w.c.envs[1].fs) + 1);
    if (told) {
        tell_room(1);
    }
}

/* The client need neither make room nor send the piece again. */
static void a_piece_whose_host_fills_up_goes_to_others(void **state)
{
    (void)state;
    struct upload_ids u = {0}, later = {0};
    struct err err;
    start(&u, 2 * PIECE);
    start(&later, 2 * PIECE);
    check_ok(put(1, &later, 0, 2));
    tell_room(0);
    while_sending = fill_first;
    told = true;
    check_ok(put_bytes(1, &u, 0, 1, PIECE, &err));
    while_sending = NULL;
    check_ok(put(1, &u, 1, 1));
    check_str(settled(&later, NULL), "uploading"); /* nobody had to give up his room */
    /* That does not depend on what the disk is said to have. */
    tell_room(0);
    while_sending = fill_first;
    told = false;
    check_ok(put_bytes(1, &later, 1, 1, PIECE, &err));
    while_sending = NULL;
    sim_fs_limit(s.w.c.envs[1].fs, 0);
}

static void called(struct peer_call *call, int status, struct peer_bytes head,
                   struct peer_bytes body)
{
    (void)head;
    (void)body;
    answer_cb(call->arg, status, NULL, NULL);
}

/* By a host that is damaged, or of a version to come. */
static void a_call_of_the_wrong_size_is_answered(void **state)
{
    (void)state;
    static const enum peer_call_type types[] = {PEER_PIECE_KEEP, PEER_PIECE_LIST};
    for (size_t i = 0; i < array_len(types); i++) {
        struct answer a = {0};
        struct peer_call call = {.host_id = 2,
                                 .type = types[i],
                                 .head = {"x", 1},
                                 .timeout_ms = 3000,
                                 .cb = called,
                                 .arg = &a};
        peer_call_start(s.ctx[1].replica->peers, &call);
        check_code(world_wait(&s.w, &a), TSR_EPROTO);
    }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(a_piece_is_what_its_headers_say), CASE(the_digests_of_all_pieces_are_listed),
          CASE(a_client_may_leave_at_any_time),
          CASE(pieces_renew_the_life_of_their_upload_now_and_then),
          CASE(data_that_was_refused_is_not_read_over_and_over),
          CASE(a_seal_without_a_majority_is_told_and_can_be_repeated),
          CASE(an_upload_that_gave_up_its_room_can_be_sent_again),
          CASE(a_state_that_is_not_known_here_is_left_alone),
          CASE(a_call_of_the_wrong_size_is_answered), CASE(a_piece_is_on_two_hosts_if_two_answer),
          CASE(a_piece_whose_host_fills_up_goes_to_others))
