/* What hosts do about uploads in pieces by themselves: pieces that are lost, entries that nobody
 * can go on with, checks without a place, and room that others give up. */
#include "json_text.h"
#include "one_upload.h"
#include "site.h"
#include "tessera/model/reason.h"
#include "tessera/meta/usage.h"
#include "tessera/repair/reason.h"
#include "tessera/meta/directory.h"

static void dropped(struct chunk_pieces_drop *req, int status)
{
    check_ok(status);
    *(bool *)req->arg = true;
}

static void lose_pieces(const struct upload_ids *u)
{
    json_t *entry = json_pack("{s:s, s:I, s:i}", "id", u->id, "size", (json_int_t)u->size,
                              "piece_bytes", PIECE);
    struct pieces_upload upload = pieces_parse(entry);
    for (unsigned id = 1; id <= HOSTS; id++) {
        bool done = false;
        struct chunk_pieces_drop req = {.loop = s.w.ctx.loop, .cb = dropped, .arg = &done};
        memcpy(req.upload, upload.key, sizeof(req.upload));
        chunk_pieces_drop(s.w.c.envs[id].chunks, &req);
        virtual_until(&s.w.c.v, &done);
    }
    json_decref(entry);
}

/* Hosts that restart are back within a minute. */
static void pieces_that_no_host_has_any_more_are_asked_for_again(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    char error[ERR_MSG_SIZE];
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    check_ok(seal(1, &u, NULL));
    lose_pieces(&u);
    virtual_sleep(&s.w.c.v, 45000);
    json_t *now = show(1, &u);
    check_str(json_str(now, "state"), "checking");
    json_decref(now);
    check_str(settled(&u, error), "uploading");
    check_str(error, "Pieces were lost with their hosts: 0. Send them again, and then seal.");
    check_ok(put(1, &u, 0, 1));
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, error), "complete");
    check_str(error, "");
    check_data(&u, 1);
}

/* Changes the entry of an upload, as a host that is damaged or newer might. */
static void change_entry(const struct upload_ids *u, const char *changes)
{
    struct meta_view *view;
    json_t *entry = NULL, *more = json_parse(changes, strlen(changes));
    check_ok(meta_view_open(s.w.meta, &view));
    check_ok(meta_dir_get(view, DIR_UPLOAD, u->id, &entry));
    meta_view_close(view);
    check_ok(json_object_update(entry, more));
    char *text = text_of(json_pack("{s:s, s:s, s:s, s:s, s:o}", "op", "dir.put", "kind", "upload",
                                   "id", u->id, "if", "present", "value", entry));
    world_submit(&s.w, text);
    free(text);
    json_decref(more);
}

static bool entry_exists(const struct upload_ids *u)
{
    struct meta_view *view;
    json_t *entry = NULL;
    check_ok(meta_view_open(s.w.meta, &view));
    int rv = meta_dir_get(view, DIR_UPLOAD, u->id, &entry);
    meta_view_close(view);
    json_decref(entry);
    return rv == 0;
}

static const struct pieces_upload *tracked(const struct upload_ids *u)
{
    const struct tracked_upload *t = map_get(&s.supervisors[1]->uploads, u->id, UUID_TEXT);
    return t != NULL ? &t->upload : NULL;
}

static void uploads_are_read_again_only_if_they_have_changed(void **state)
{
    (void)state;
    struct upload_ids same = {0}, changed = {0}, ended = {0}, added = {0};
    start(&same, PIECE);
    start(&changed, PIECE);
    start(&ended, PIECE);
    virtual_sleep(&s.w.c.v, 1000);
    struct pieces_upload before = pieces_retain(tracked(&same));
    check(tracked(&ended) != NULL);
    change_entry(&changed, "{\"expires_at\":0,\"version\":2}");
    check_ok(end_it(&ended));
    start(&added, PIECE);
    virtual_sleep(&s.w.c.v, 1000);
    check(tracked(&same)->record == before.record);
    check_int(tracked(&changed)->expires_at, 0);
    check(tracked(&ended) == NULL);
    check_str(tracked(&added)->image, added.image);
    pieces_release(&before);
}

/* The seals come at all points between two rounds. */
static void the_check_of_a_small_upload_begins_with_its_seal(void **state)
{
    (void)state;
    for (uint64_t pause_ms = 0; pause_ms < 250; pause_ms += 50) {
        struct upload_ids u = {0};
        start(&u, PIECE);
        check_ok(put(1, &u, 0, 1));
        virtual_sleep(&s.w.c.v, pause_ms);
        check_ok(seal(1, &u, NULL));
        virtual_sleep(&s.w.c.v, 1);
        check(checking() != 0 || image_is(u.image, "active"));
        check_str(settled(&u, NULL), "complete");
        check_data(&u, 1);
    }
}

static void entries_that_nobody_can_go_on_with_end(void **state)
{
    (void)state;
    static const struct {
        const char *changes;
        bool stays;
    } rows[] = {{"{}", true},
                {"{\"size\":0}", false},
                {"{\"piece_bytes\":0}", false},
                {"{\"name\":\"01234567-89ab-4def-8123-456789abcdef\"}", false},
                {"{\"state\":\"resting\"}", true}, /* of a version to come */
                {"{\"state\":\"resting\",\"expires_at\":1}", false},
                {"{\"expires_at\":1}", false},
                {"{\"expires_at\":0}", true}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct upload_ids u = {0};
        start(&u, PIECE);
        check_ok(put(1, &u, 0, 1));
        size_t before = kept();
        change_entry(&u, rows[i].changes);
        virtual_sleep(&s.w.c.v, 5000);
        check_int(entry_exists(&u), rows[i].stays);
        check_int(kept(), before - (rows[i].stays ? 0 : 2));
    }
}

static enum manifest_state manifest_state_of(const struct chunk_id *manifest)
{
    struct meta_view *view;
    struct manifest_reason reason;
    check_ok(meta_view_open(s.w.meta, &view));
    check_ok(reason_find(s.w.c.envs[1].chunks, view, manifest, &reason));
    meta_view_close(view);
    reason_free(&reason);
    return reason.state;
}

/* After a restore or a recovery, an upload may be newer than the records. */
static void pieces_of_an_unknown_upload_become_orphans(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct chunk_piece *pieces;
    struct chunk_piece_keep keep = {.upload = "of the future"};
    uint8_t upload[SESSION_ID_SIZE] = {0};
    size_t count;
    for (unsigned unknown = 0; unknown < 2; unknown++) {
        start(&u, PIECE);
        check_ok(put(1, &u, 0, 1 + unknown));
        memset(upload, 0, sizeof(upload));
        check_ok(chunk_piece_next(s.w.c.envs[1].chunks, upload));
        check_ok(chunk_pieces(s.w.c.envs[1].chunks, upload, &pieces, &count));
        check_int(manifest_state_of(&pieces[0].manifest), MANIFEST_IN_USE);
        keep.piece = &pieces[0];
        check_ok(unknown ? wait_call(&s.w.c.envs[1], chunk_piece_keep, &keep) : 0);
        change_entry(&u, "{\"expires_at\":1}");
        virtual_sleep(&s.w.c.v, 5000);
        check(!entry_exists(&u));
        check_int(kept(), 0);
        check_int(manifest_state_of(&pieces[0].manifest),
                  unknown ? MANIFEST_STRAY_PIECE : MANIFEST_ENDED);
        free(pieces);
    }
}

/* The second upload has the same pieces as the first, but is canceled. */
static void only_the_pieces_of_an_active_image_skip_the_trash(void **state)
{
    (void)state;
    world_hosts(&s.w, 1);
    s.w.limits.write_replicas = s.w.limits.replicas = 1;
    for (unsigned canceled = 0; canceled < 2; canceled++) {
        struct upload_ids u = {0};
        struct chunk_piece *pieces;
        uint8_t upload[SESSION_ID_SIZE] = {0};
        size_t count;
        start(&u, 2 * PIECE);
        check_ok(put(1, &u, 0, 1));
        check_ok(put(1, &u, 1, 1));
        virtual_sleep(&s.w.c.v, 5000);
        check_ok(chunk_piece_next(s.w.c.envs[1].chunks, upload));
        check_ok(chunk_pieces(s.w.c.envs[1].chunks, upload, &pieces, &count));
        check_int(manifest_state_of(&pieces[0].manifest), MANIFEST_IN_USE);
        check_ok(canceled ? end_it(&u) : seal(1, &u, NULL));
        virtual_sleep(&s.w.c.v, 5000);
        check_int(manifest_state_of(&pieces[0].manifest),
                  canceled ? MANIFEST_ENDED : MANIFEST_ASSEMBLED);
        free(pieces);
    }
}

/* It counts there, and its users can go on with it or give it up. */
static void an_upload_follows_its_image_to_another_project(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct meta_view *view;
    json_t *list = NULL;
    struct caller old = s.w.owner, new = world_caller("p9", ROLE_MEMBER | ROLE_READER);
    start(&u, PIECE);
    json_t *record = world_record(&s.w, u.image);
    char *text =
        text_of(json_pack("{s:s, s:s, s:O, s:{s:s}}", "op", "image.update", "id", u.image,
                          "version", json_object_get(record, "version"), "set", "owner", "p9"));
    world_submit(&s.w, text);
    virtual_sleep(&s.w.c.v, 5000);
    check_ok(meta_view_open(s.w.meta, &view));
    for (size_t i = 0; i < 2; i++) {
        struct meta_usage usage = {0};
        const struct caller *caller = i == 0 ? &old : &new;
        check_ok(image_pieces_list(view, caller, &list));
        check_int(json_array_size(json_arr(list, "uploads")), i);
        check_ok(meta_usage_add_reserved(view, caller->project_id, &usage));
        check_int(usage.uploading, i);
        json_decref(list);
    }
    meta_view_close(view);
    free(text);
    json_decref(record);
}

static void the_check_of_a_host_that_is_gone_is_taken_over(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    change_entry(&u, "{\"state\":\"checking\",\"host\":99}");
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

static void the_check_of_a_host_that_was_removed_is_taken_over(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    char text[80];
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    host_end(HOSTS);
    (void)snprintf(text, sizeof(text), "{\"op\":\"host.remove\",\"id\":%d}", HOSTS);
    world_submit(&s.w, text);
    (void)snprintf(text, sizeof(text), "{\"state\":\"checking\",\"host\":%d}", HOSTS);
    change_entry(&u, text);
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* The activation was done, and nobody could note that before the upload's time was over. */
static void an_upload_that_ends_leaves_the_image_that_has_its_data(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start_own(&u, PIECE, raw_body);
    check_ok(put(1, &u, 0, 1));
    fake.match = "\"complete\"";
    fake.refuse = 1000000;
    check_ok(seal(1, &u, NULL));
    virtual_sleep(&s.w.c.v, 20000);
    world_is(&s.w, u.image, "active");
    for (unsigned id = 1; id <= HOSTS; id++) {
        host_end(id);
    }
    fake.refuse = 0;
    change_entry(&u, "{\"expires_at\":1}");
    host_begin(1);
    virtual_sleep(&s.w.c.v, 16 * 60000); /* clients get a quarter of an hour after a start */
    check(!entry_exists(&u));
    world_is(&s.w, u.image, "active");
}

static void of_two_uploads_that_begin_at_once_one_gets_the_image(void **state)
{
    (void)state;
    struct answer a[2] = {{0}};
    char image[40];
    world_create(&s.w, raw_body, image);
    for (int i = 0; i < 2; i++) {
        image_pieces_start(&s.ctx[1 + i], &s.w.owner, image, PIECE, PIECES_KEEP_IMAGE, NULL,
                           answer_cb, &a[i]);
    }
    int first = world_wait(&s.w, &a[0]);
    virtual_until(&s.w.c.v, &a[1].done);
    int loser = first == 0 ? 1 : 0;
    check_ok(a[1 - loser].status);
    check_code(a[loser].status, TSR_ECONFLICT);
    check_int(a[loser].err.reason, REASON_UPLOAD_EXISTS);
    check_str(a[loser].err.id, json_str(a[1 - loser].result, "id"));
    json_decref(a[1 - loser].result);
}

static void answer_ping(void *arg, struct peer_request *req)
{
    (void)arg;
    peer_reply(req, 0, (struct peer_bytes){0}, (struct peer_bytes){0});
}

/* Half of a pair would be lost with its host. */
static void a_piece_that_a_host_cannot_keep_is_sent_again(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct err err;
    start(&u, PIECE);
    for (unsigned id = 2; id <= HOSTS; id++) {
        image_pieces_serve_end(&s.w.c.services[id]);
        image_pieces_serve(&s.w.c.services[id], NULL, &s.hosts[id]);
        peer_serve(&s.w.c.services[id], PEER_PING, answer_ping, NULL);
    }
    check_code(put_bytes(1, &u, 0, 1, PIECE, &err), TSR_EUNAVAILABLE);
    check_str(err.msg, "Piece 0 could not be stored on 2 hosts. Send it again.");
}

/* More than a host checks at a time. */
static void sealed_uploads_wait_for_a_place(void **state)
{
    (void)state;
    enum { COUNT = IMAGE_CHECKS_MAX + 3 };
    static struct upload_ids u[COUNT];
    world_hosts(&s.w, 1);
    s.w.limits.write_replicas = s.w.limits.replicas = 1;
    for (unsigned i = 0; i < COUNT; i++) {
        u[i] = (struct upload_ids){.size = 0};
        start(&u[i], PIECE);
        check_ok(put(1, &u[i], 0, 1 + i));
    }
    for (unsigned i = 0; i < COUNT; i++) {
        check_ok(seal(1, &u[i], NULL));
    }
    for (unsigned i = 0; i < COUNT; i++) {
        check_str(settled(&u[i], NULL), "complete");
        check_data(&u[i], 1 + i);
    }
}

/* As many hosts as there may be, of which four are up. */
static void the_largest_cluster_takes_pieces(void **state)
{
    (void)state;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    struct upload_ids u = {0};
    for (unsigned i = 0; i < CLUSTER_HOSTS_MAX; i++) {
        hosts[i] = (struct placement_host){.id = CLUSTER_HOSTS_MAX - i,
                                           .up = i >= CLUSTER_HOSTS_MAX - HOSTS,
                                           .image_role = true,
                                           .available_bytes = -1,
                                           .total_bytes = -1,
                                           .weight = 100};
    }
    cluster_load_set(s.w.load, hosts, CLUSTER_HOSTS_MAX);
    start(&u, 3 * PIECE);
    for (uint32_t n = 0; n < 3; n++) {
        check_ok(put(1 + n, &u, n, 1));
    }
    check_int(kept(), 6);
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* --- room ------------------------------------------------------------------------------------- */

static void tell_room(int64_t bytes)
{
    struct placement_host hosts[HOSTS];
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = true,
                                           .image_role = true,
                                           .available_bytes = bytes,
                                           .total_bytes = 1 << 30,
                                           .weight = 100};
    }
    cluster_load_set(s.w.load, hosts, HOSTS);
}

static void the_first_upload_waits_for_the_room_of_the_last(void **state)
{
    (void)state;
    struct upload_ids first = {0}, last = {0};
    struct put put = {0};
    char error[ERR_MSG_SIZE];
    const struct image_piece_options o = {.caller = &s.w.owner,
                                          .id = first.id,
                                          .content_length = -1,
                                          .on_ready = put_ready,
                                          .on_drain = put_drain,
                                          .on_fail = put_failed,
                                          .arg = &put};
    start(&first, PIECE);
    virtual_sleep(&s.w.c.v, 10);
    start(&last, PIECE);
    check_ok(put_bytes(1, &last, 0, 2, PIECE, NULL));
    tell_room(0);
    image_piece_start(&s.ctx[1], &o, &put.p);
    virtual_sleep(&s.w.c.v, 5000);
    check(!put.ready.done);
    check_str(settled(&last, error), "failed");
    check(strstr(error, "gave its room to one that began earlier") != NULL);
    check_int(kept(), 0);
    tell_room(1 << 30);
    check_ok(world_wait(&s.w, &put.ready));
    image_piece_abort(put.p);
}

static void uploads_that_hold_no_room_do_not_give_way(void **state)
{
    (void)state;
    struct upload_ids first = {0}, holder = {0}, empty[3] = {0};
    struct put put = {0};
    const struct image_piece_options o = {.caller = &s.w.owner,
                                          .id = first.id,
                                          .content_length = -1,
                                          .on_ready = put_ready,
                                          .on_drain = put_drain,
                                          .on_fail = put_failed,
                                          .arg = &put};
    start(&first, PIECE);
    virtual_sleep(&s.w.c.v, 10);
    start(&holder, PIECE);
    for (size_t i = 0; i < array_len(empty); i++) {
        virtual_sleep(&s.w.c.v, 10);
        start(&empty[i], PIECE);
    }
    check_ok(put_bytes(1, &holder, 0, 2, PIECE, NULL));
    tell_room(0);
    image_piece_start(&s.ctx[1], &o, &put.p);
    virtual_sleep(&s.w.c.v, 5000);
    check_str(settled(&holder, NULL), "failed");
    check_int(kept(), 0);
    /* No room comes back, and the others have none to give. */
    virtual_sleep(&s.w.c.v, 20000);
    check(put.ready.done);
    check_code(put.ready.status, TSR_ENOSPC);
    for (size_t i = 0; i < array_len(empty); i++) {
        check_str(settled(&empty[i], NULL), "uploading");
    }
}

static void limit_disks(bool full)
{
    for (unsigned id = 1; id <= HOSTS; id++) {
        struct fs *disk = s.w.c.envs[id].fs;
        sim_fs_limit(disk, full ? (int64_t)sim_fs_used(disk) + 1 : 0);
    }
}

static bool has_failed(const struct upload_ids *u)
{
    json_auto_t *now = show(1, u);
    return strcmp(json_str(now, "state"), "failed") == 0;
}

/* Returns whether the later upload has given way. */
static bool upload_through_shortage(uint64_t shortage_ms)
{
    static const uint8_t data[100] = {'d'};
    struct upload_ids holder = {0};
    struct one_upload first = {.failed = false};
    struct image_upload *upload = NULL;
    char id[40];
    world_create(&s.w, raw_body, id);
    const struct image_upload_options o = {.caller = &s.w.owner,
                                           .id = id,
                                           .content_length = sizeof(data),
                                           .size_header = -1,
                                           .on_ready = one_ready,
                                           .on_drain = one_drained,
                                           .on_fail = one_failed,
                                           .arg = &first};
    image_upload_start(&s.ctx[1], &o, &upload);
    check_ok(world_wait(&s.w, &first.ready));
    virtual_sleep(&s.w.c.v, 10000); /* this world's log has a clock that is some seconds ahead */
    start(&holder, PIECE);
    check_ok(put_bytes(1, &holder, 0, 2, PIECE, NULL));
    sim_peers_delay_host(s.w.c.peers, HOSTS, 1400);
    limit_disks(true);
    (void)image_upload_write(upload, data, sizeof(data));
    image_upload_finish(upload, answer_cb, &first.finished);
    virtual_sleep(&s.w.c.v, shortage_ms);
    check(!first.finished.done);
    limit_disks(false);
    check_ok(world_wait(&s.w, &first.finished));
    bool gave_way = has_failed(&holder);
    virtual_sleep(&s.w.c.v, 10000);
    check(has_failed(&holder) == gave_way);
    sim_peers_delay_host(s.w.c.peers, HOSTS, 0);
    virtual_sleep(&s.w.c.v, 10000); /* the slow host's last replies arrive */
    return gave_way;
}

/* The shortage ends before, during or after the search, which a slow host prolongs. */
static void an_upload_that_has_found_room_makes_no_other_give_way(void **state)
{
    for (uint64_t shortage_ms = 4000; shortage_ms < 12000; shortage_ms += 500) {
        (void)upload_through_shortage(shortage_ms);
        check_ok(site_close(state));
        check_ok(site_open(state));
    }
    check(upload_through_shortage(12000));
}

static bool host_has_pieces(unsigned id)
{
    uint8_t upload[SESSION_ID_SIZE] = {0};
    return chunk_piece_next(s.w.c.envs[id].chunks, upload) == 0;
}

/* The hosts that have pieces answer nobody. */
static void holders_down(bool down)
{
    for (unsigned id = 1; id <= HOSTS; id++) {
        if (host_has_pieces(id)) {
            sim_peers_down(s.w.c.peers, id, down);
        }
    }
}

/* A host without the pieces checks them. Those that have them restart, and after a moment once
 * more. */
static void pieces_that_are_away_for_a_moment_twice_are_not_lost(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    char change[60];
    s.w.disturbed = true;
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    unsigned checker = HOSTS;
    while (host_has_pieces(checker)) {
        checker--;
    }
    holders_down(true);
    (void)snprintf(change, sizeof(change), "{\"state\":\"checking\",\"host\":%u}", checker);
    change_entry(&u, change);
    virtual_sleep(&s.w.c.v, 45000);
    sim_peers_delay(s.w.c.peers, 50, 100);
    holders_down(false);
    while (!image_is(u.image, "saving")) {
        virtual_sleep(&s.w.c.v, 1);
    }
    holders_down(true);
    virtual_sleep(&s.w.c.v, 45000);
    holders_down(false);
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
}

/* It stops at any moment while the hosts delete the pieces of an upload that is over. */
static void a_host_that_has_stopped_deletes_nothing(void **state)
{
    (void)state;
    bool deleted = false, left = false;
    for (unsigned steps = 0; steps < 400 && !(deleted && left && steps > 100); steps += 1) {
        struct upload_ids u = {0};
        start(&u, PIECE);
        check_ok(put(1, &u, 0, 1));
        change_entry(&u, "{\"expires_at\":1}");
        while (entry_exists(&u)) {
            check(virtual_step(&s.w.c.v, UINT64_MAX));
        }
        for (unsigned n = 0; n < steps; n++) {
            check(virtual_step(&s.w.c.v, UINT64_MAX));
        }
        for (unsigned id = 1; id <= HOSTS; id++) {
            host_end(id);
        }
        size_t before = kept();
        virtual_sleep(&s.w.c.v, 1000);
        check_int(kept(), before);
        deleted = deleted || before == 0;
        left = left || before > 0;
        for (unsigned id = 1; id <= HOSTS; id++) {
            host_begin(id);
        }
        virtual_sleep(&s.w.c.v, 5000);
        check_int(kept(), 0);
    }
    check(deleted && left);
}

/* --- the second copy -------------------------------------------------------------------------- */

static void only_first_host(bool alone)
{
    s.w.disturbed = true;
    world_hosts(&s.w, alone ? 1 : HOSTS);
    for (unsigned id = 2; id <= HOSTS; id++) {
        sim_peers_down(s.w.c.peers, id, alone);
    }
}

static void two_pieces_with_one_copy(struct upload_ids *u)
{
    start(u, 2 * PIECE);
    only_first_host(true);
    check_ok(put(1, u, 0, 1));
    check_ok(put(1, u, 1, 1));
    virtual_sleep(&s.w.c.v, 70000);
    check_int(kept(), 2);
    only_first_host(false);
}

static void pieces_are_copied_when_a_host_returns_or_is_drained(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    two_pieces_with_one_copy(&u);
    virtual_sleep(&s.w.c.v, 1500);
    check_int(kept(), 4);
    virtual_sleep(&s.w.c.v, 70000);
    check_int(kept(), 4);
    size_t count = cluster_load_get(s.w.load, hosts);
    hosts[0].flaws = FLAW_MAINTENANCE;
    cluster_load_set(s.w.load, hosts, count);
    virtual_sleep(&s.w.c.v, 1500);
    check_int(kept(), 6);
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_data(&u, 1);
    virtual_sleep(&s.w.c.v, 5000);
    check_int(kept(), 0);
}

static void refuse_to_keep(void *arg, struct peer_request *req)
{
    (void)arg;
    peer_reply(req, TSR_EIO, (struct peer_bytes){0}, (struct peer_bytes){0});
}

/* The log knows no session of a piece, so it can never say that such a session has ended. */
static void a_copy_that_ends_after_its_seal_is_no_orphan(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    size_t sealed = 0;
    two_pieces_with_one_copy(&u);
    for (unsigned id = 2; id <= HOSTS; id++) {
        s.w.c.services[id].handlers[PEER_PIECE_KEEP].fn = refuse_to_keep;
    }
    virtual_sleep(&s.w.c.v, 1500);
    for (unsigned id = 2; id <= HOSTS; id++) {
        struct chunk_list list = {0};
        meta_view_auto_t *view = NULL;
        check_ok(wait_call(&s.w.c.envs[id], chunk_manifest_list, &list));
        check_ok(meta_view_open(s.ctx[id].meta, &view));
        for (size_t i = 0; i < list.count; i++) {
            struct manifest_reason reason;
            check_ok(reason_find(s.w.c.envs[id].chunks, view, &list.ids[i], &reason));
            check_int(reason.state, MANIFEST_ENDED);
            reason_free(&reason);
        }
        sealed += list.count;
        free(list.ids);
    }
    check(sealed >= 2);
}

static void has_left(void *arg)
{
    *(bool *)arg = true;
}

static void leave(uint64_t timeout_ms)
{
    bool left = false;
    pieces_supervisor_leave(s.supervisors[1], timeout_ms, has_left, &left);
    virtual_until(&s.w.c.v, &left);
}

static void a_host_that_stops_copies_its_last_copies_first(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    two_pieces_with_one_copy(&u);
    leave(30000);
    check_int(kept(), 4);
}

static void a_slow_copy_does_not_hold_up_a_stop(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    two_pieces_with_one_copy(&u);
    sim_peers_delay(s.w.c.peers, 400, 400);
    uint64_t began_ms = loop_now_ms(s.w.ctx.loop);
    leave(2000);
    check(loop_now_ms(s.w.ctx.loop) - began_ms < 2500);
    check(kept() < 4);
    sim_peers_delay(s.w.c.peers, 1, 1);
    virtual_sleep(&s.w.c.v, 5000); /* the messages that are under way arrive */
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(pieces_that_no_host_has_any_more_are_asked_for_again),
          CASE(uploads_are_read_again_only_if_they_have_changed),
          CASE(the_check_of_a_small_upload_begins_with_its_seal),
          CASE(entries_that_nobody_can_go_on_with_end),
          CASE(pieces_of_an_unknown_upload_become_orphans),
          CASE(only_the_pieces_of_an_active_image_skip_the_trash),
          CASE(pieces_that_are_away_for_a_moment_twice_are_not_lost),
          CASE(a_host_that_has_stopped_deletes_nothing),
          CASE(an_upload_follows_its_image_to_another_project),
          CASE(the_check_of_a_host_that_is_gone_is_taken_over),
          CASE(the_check_of_a_host_that_was_removed_is_taken_over),
          CASE(an_upload_that_ends_leaves_the_image_that_has_its_data),
          CASE(of_two_uploads_that_begin_at_once_one_gets_the_image),
          CASE(a_piece_that_a_host_cannot_keep_is_sent_again),
          CASE(sealed_uploads_wait_for_a_place), CASE(the_largest_cluster_takes_pieces),
          CASE(the_first_upload_waits_for_the_room_of_the_last),
          CASE(uploads_that_hold_no_room_do_not_give_way),
          CASE(an_upload_that_has_found_room_makes_no_other_give_way),
          CASE(pieces_are_copied_when_a_host_returns_or_is_drained),
          CASE(a_copy_that_ends_after_its_seal_is_no_orphan),
          CASE(a_host_that_stops_copies_its_last_copies_first),
          CASE(a_slow_copy_does_not_hold_up_a_stop))
