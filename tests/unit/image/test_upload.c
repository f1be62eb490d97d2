/* Uploads and downloads as services: what the image becomes, whatever happens on the way. */
#include "world.h"

#include "image/upload/hosts.h"

struct put {
    struct world *w;
    struct image_upload *u;
    struct answer ready, failed, finished;
    bool paused, repeats, rest_only;
    uint64_t at;
};

static void put_drain(void *arg)
{
    ((struct put *)arg)->paused = false;
}

static void put_ready(void *arg, int status, json_t *result, const struct err *err)
{
    answer_cb(&((struct put *)arg)->ready, status, result, err);
}

static void put_failed(void *arg, int status, const struct err *err)
{
    answer_cb(&((struct put *)arg)->failed, status, NULL, err);
}

/* By a client that sends what is left of a body again. */
static int put_start_repeating(struct put *p, struct world *w, const struct caller *caller,
                               const char *id, int64_t length, int64_t header)
{
    p->w = w;
    struct image_upload_options o = {.caller = caller,
                                     .id = id,
                                     .content_length = length,
                                     .size_header = header,
                                     .repeats = p->repeats,
                                     .rest_only = p->rest_only,
                                     .on_ready = put_ready,
                                     .on_drain = put_drain,
                                     .on_fail = put_failed,
                                     .arg = p};
    image_upload_start(&w->ctx, &o, &p->u);
    return world_wait(w, &p->ready);
}

static int put_start(struct put *p, struct world *w, const struct caller *caller, const char *id,
                     int64_t length, int64_t header)
{
    memset(p, 0, sizeof(*p));
    return put_start_repeating(p, w, caller, id, length, header);
}

/* Send @size bytes of image @n, as far as it is taken. */
static void put_bytes(struct put *p, unsigned n, size_t size)
{
    uint8_t piece[1000];
    for (size_t sent = 0; sent < size && !p->failed.done;) {
        if (p->paused) {
            check(virtual_step(&p->w->c.v, UINT64_MAX));
            continue;
        }
        size_t count = size - sent < sizeof(piece) ? size - sent : sizeof(piece);
        for (size_t i = 0; i < count; i++) {
            piece[i] = image_byte(n, p->at + i);
        }
        p->paused = !image_upload_write(p->u, piece, count);
        p->at += count;
        sent += count;
    }
}

static int put_finish(struct put *p)
{
    image_upload_finish(p->u, answer_cb, &p->finished);
    return world_wait(p->w, &p->finished);
}

static int put_whole(struct world *w, const char *id, unsigned n, size_t size)
{
    struct put p;
    int rv = put_start(&p, w, &w->owner, id, -1, -1);
    if (rv != 0) {
        return rv;
    }
    put_bytes(&p, n, size);
    return put_finish(&p);
}

static const char raw_body[] = "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}";

/* --- downloads ------------------------------------------------------------------------------ */

struct get {
    bool opened, got;
    int status;
    struct image_download_info info;
    struct err err;
    struct replica_piece piece;
};

static void get_opened(void *arg, int status, const struct image_download_info *info,
                       const struct err *err)
{
    struct get *g = arg;
    g->opened = true;
    g->status = status;
    g->info = *info;
    g->err = *err;
}

static void get_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct get *g = arg;
    g->got = true;
    g->status = status;
    if (status == 0) {
        g->piece = *piece;
    }
}

/* Reads and compares all that the range gives. */
static int get_range(struct world *w, const struct caller *caller, const char *id,
                     const char *range, unsigned n, struct get *g)
{
    struct image_download *d = NULL;
    json_t *record = world_record(w, id);
    memset(g, 0, sizeof(*g));
    check_ok(image_download_open(&w->ctx, caller, record, range, false, get_opened, g, &d));
    json_decref(record);
    check(!g->opened);
    virtual_until(&w->c.v, &g->opened);
    uint64_t at = (uint64_t)g->info.offset;
    while (g->status == 0 && !g->info.empty) {
        g->got = false;
        image_download_next(d, get_piece, g);
        virtual_until(&w->c.v, &g->got);
        if (g->status != 0 || g->piece.size == 0) {
            break;
        }
        for (size_t i = 0; i < g->piece.size; i++) {
            check_int(((const uint8_t *)g->piece.data)[i], image_byte(n, at + i));
        }
        at += g->piece.size;
    }
    if (g->status == 0 && !g->info.empty) {
        check_int(at, g->info.offset + g->info.length);
    }
    image_download_close(d);
    return g->status;
}

/* --- tests ---------------------------------------------------------------------------------- */

static void an_upload_turns_the_image_active_with_all_its_facts(void **state)
{
    (void)state;
    struct world w;
    struct get g;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_whole(&w, id, 1, 50000));
    json_t *record = world_record(&w, id);
    check_str(json_str(record, "status"), "active");
    check_int(json_int(record, "size", -1), 50000);
    check_int(json_int(record, "virtual_size", -1), 50000);
    check_str(json_str(record, "os_hash_algo"), "sha512");
    check_int(strlen(json_str(record, "os_hash_value")), 128);
    check_int(json_object_size(json_obj(record, "replicas")), 3);
    check_int(json_array_size(json_arr(record, "placement")), 3);
    check(json_is_null(json_object_get(record, "session")));
    json_decref(record);
    check_ok(get_range(&w, &w.owner, id, NULL, 1, &g));
    check_int(g.info.length, 50000);
    check(!g.info.partial);
    check_ok(get_range(&w, &w.owner, id, "bytes=100-40000", 1, &g));
    check(g.info.partial);
    check_int(g.info.offset, 100);
    check_int(g.info.length, 39901);
    check_ok(get_range(&w, &w.owner, id, "bytes=-1", 1, &g));
    check_int(g.info.offset, 49999);
    check_code(get_range(&w, &w.owner, id, "bytes=50000-", 1, &g), TSR_ERANGE);
    check_int(g.info.size, 50000);
    check_code(get_range(&w, &w.owner, id, "bytes=0-1,3-4", 1, &g), TSR_EINVAL);
    check_code(put_whole(&w, id, 1, 10), TSR_ECONFLICT);
    world_close(&w);
}

static void an_empty_body_makes_an_active_image_of_no_bytes(void **state)
{
    (void)state;
    struct world w;
    struct get g;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(get_range(&w, &w.owner, id, "bytes=0-", 1, &g));
    check(g.info.empty);
    check_ok(put_whole(&w, id, 1, 0));
    json_t *record = world_record(&w, id);
    check_str(json_str(record, "status"), "active");
    check_int(json_int(record, "size", -1), 0);
    check(json_is_null(json_object_get(record, "virtual_size")));
    check_str(json_str(record, "checksum"), "d41d8cd98f00b204e9800998ecf8427e");
    json_decref(record);
    check_ok(get_range(&w, &w.owner, id, NULL, 1, &g));
    check_int(g.info.length, 0);
    check_code(get_range(&w, &w.owner, id, "bytes=0-", 1, &g), TSR_ERANGE);
    world_close(&w);
}

static void refusals_before_the_body_leave_the_image_alone(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40], bare[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    world_create(&w, "{\"container_format\":\"bare\"}", bare);
    check_code(put_start(&p, &w, &w.owner, "no-such-image", -1, -1), TSR_ENOENT);
    check_code(put_start(&p, &w, &w.other, id, -1, -1), TSR_ENOENT);
    struct caller reader = world_caller("p1", ROLE_READER);
    check_code(put_start(&p, &w, &reader, id, -1, -1), TSR_EFORBIDDEN);
    check_code(put_start(&p, &w, &w.owner, bare, -1, -1), TSR_EINVAL);
    check_str(p.ready.err.msg, "Property disk_format must be set prior to saving data.");
    check_code(put_start(&p, &w, &w.owner, id, (1 << 20) + 1, -1), TSR_ETOOBIG);
    check_code(put_start(&p, &w, &w.owner, id, -1, (1 << 20) + 1), TSR_ETOOBIG);
    check_code(put_start(&p, &w, &w.owner, id, 5, 6), TSR_EINVAL);
    world_hosts(&w, 0);
    check_code(put_start(&p, &w, &w.owner, id, 5, -1), TSR_EUNAVAILABLE);
    world_hosts(&w, 1);
    w.limits.strict_write_replicas = true;
    check_code(put_start(&p, &w, &w.owner, id, 5, -1), TSR_EUNAVAILABLE);
    world_is(&w, id, "queued");
    /* The two creations, and the four refusals whose reason the image keeps for its owner. */
    check_int(fake.submits, 2 + 4);
    world_close(&w);
}

static void data_that_is_not_as_declared_takes_the_image_back(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, "{\"disk_format\":\"qcow2\",\"container_format\":\"bare\"}", id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    world_is(&w, id, "saving");
    put_bytes(&p, 1, 40000);
    virtual_until(&w.c.v, &p.failed.done);
    check_code(p.failed.status, TSR_EMEDIA);
    check_str(p.failed.err.msg, "Image disk_format qcow2 does not match stream data raw");
    world_is(&w, id, "queued");
    world_close(&w);
}

static void lengths_are_held_to(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, 9000)); /* short */
    put_bytes(&p, 1, 8999);
    check_code(put_finish(&p), TSR_EINVAL);
    world_is(&w, id, "queued");
    check_ok(put_start(&p, &w, &w.owner, id, -1, 9000)); /* long */
    put_bytes(&p, 1, 9001);
    check_code(put_finish(&p),
               TSR_EINVAL); /* the end of the body came before the failure was told */
    world_is(&w, id, "queued");
    w.limits.image_size_cap = 10000; /* chunked and over the limit */
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    put_bytes(&p, 1, 20000);
    virtual_until(&w.c.v, &p.failed.done);
    check_code(p.failed.status, TSR_ETOOBIG);
    world_is(&w, id, "queued");
    check_ok(put_whole(&w, id, 1, 10000));
    world_is(&w, id, "active");
    world_close(&w);
}

/* A body whose length is not told asks for room in the quota while it arrives. */
static void a_body_without_a_length_keeps_to_the_quota(void **state)
{
    (void)state;
    enum { MIB = 1 << 20 };
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    w.limits.image_size_cap = 4 * MIB;
    world_submit(&w, "{\"op\":\"dir.put\",\"kind\":\"quota\",\"id\":\"p1\",\"value\":"
                     "{\"image_size_total\":1}}");
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    put_bytes(&p, 1, 3 * MIB);
    check(p.at < 2 * MIB && p.failed.done); /* long before its end */
    check_code(p.failed.status, TSR_ETOOBIG);
    world_is(&w, id, "queued");
    check_ok(put_whole(&w, id, 1, MIB));
    world_is(&w, id, "active");
    world_close(&w);
}

/* Nova boots no empty disk, but makes such images of servers that boot from volumes. */
static void only_descriptions_of_volumes_may_be_empty_disks(void **state)
{
    (void)state;
    static const struct {
        const char *more;
        int want;
    } rows[] = {{"", TSR_EMEDIA},
                {",\"image_type\":\"image\"", TSR_EMEDIA},
                {",\"image_type\":\"snapshot\"", 0},
                {",\"block_device_mapping\":\"[]\"", 0}};
    struct world w;
    world_open(&w);
    w.limits.nova_strict = true;
    for (size_t i = 0; i < array_len(rows); i++) {
        char id[40], body[160];
        (void)snprintf(body, sizeof(body),
                       "{\"disk_format\":\"qcow2\",\"container_format\":\"bare\"%s}", rows[i].more);
        world_create(&w, body, id);
        check_code(put_whole(&w, id, 1, 0), rows[i].want);
    }
    world_close(&w);
}

/* What the log has recorded under this command id; TSR_ENOENT: nothing. */
static int recorded(struct world *w, const struct caller *caller, unsigned attempt, const char *fp)
{
    uint8_t id[COMMAND_ID_SIZE];
    struct meta_view *view;
    json_t *result = NULL;
    int code = -1;
    image_upload_attempt(caller->key_id, attempt, id);
    check_ok(meta_view_open(w->meta, &view));
    int rv = meta_result_get(view, id, fp, &code, &result);
    meta_view_close(view);
    json_decref(result);
    return rv != 0 ? rv : code;
}

/* The key is valid for this data only, whose digest is its mark. */
static void the_activation_is_recorded_under_the_key(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    struct caller keyed = w.owner;
    keyed.keyed = true;
    keyed.key_id[0] = 7;
    fake.match = "image.activate";
    fake.lose = 1; /* sent again under the same id */
    check_ok(put_start(&p, &w, &keyed, id, -1, -1));
    put_bytes(&p, 1, 100);
    check_ok(put_finish(&p));
    json_t *record = world_record(&w, id);
    const char *digest = json_str_or(record, "os_hash_value", "");
    check_code(recorded(&w, &keyed, 0, digest), 0);
    check_code(recorded(&w, &keyed, 0, "other"), TSR_EUNPROCESSABLE);
    check_code(recorded(&w, &keyed, 1, digest), TSR_ENOENT);
    json_decref(record);
    world_close(&w);
}

/* Hosts find the data of an upload by its session, so no two may have the same. */
static void each_upload_has_a_session_of_its_own(void **state)
{
    (void)state;
    struct world w;
    char before[40] = "";
    world_open(&w);
    for (int i = 0; i < 4; i++) {
        struct put p;
        char id[40];
        world_create(&w, raw_body, id);
        check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
        json_t *record = world_record(&w, id);
        const char *session = json_str_or(json_obj(record, "session"), "id", "");
        check_int(strlen(session), 2 * SESSION_ID_SIZE);
        check(strncmp(session, "01020304", 8) == 0 && strcmp(session, before) != 0);
        (void)snprintf(before, sizeof(before), "%s", session);
        json_decref(record);
        put_bytes(&p, 1, 100);
        check_ok(put_finish(&p));
    }
    world_close(&w);
}

static void each_attempt_under_a_key_has_its_own_id(void **state)
{
    (void)state;
    static const uint8_t key[COMMAND_ID_SIZE] = {1, [COMMAND_ID_SIZE - 1] = 8};
    uint8_t id[COMMAND_ID_SIZE], want[COMMAND_ID_SIZE];
    memcpy(want, key, sizeof(key));
    image_upload_attempt(key, 0, id);
    check_mem(id, want, sizeof(id));
    want[COMMAND_ID_SIZE - 1] = 8 + 3;
    image_upload_attempt(key, 3, id);
    check_mem(id, want, sizeof(id));
}

static void a_client_that_leaves_takes_the_image_back(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, 90000, -1));
    put_bytes(&p, 1, 30000);
    image_upload_abort(p.u);
    cluster_settle(&w.c);
    world_is(&w, id, "queued");
    check(!p.failed.done && !p.finished.done);
    /* before saving was answered */
    memset(&p, 0, sizeof(p));
    struct image_upload_options o = {.caller = &w.owner,
                                     .id = id,
                                     .content_length = 5,
                                     .size_header = -1,
                                     .on_ready = put_ready,
                                     .arg = &p};
    image_upload_start(&w.ctx, &o, &p.u);
    image_upload_abort(p.u);
    cluster_settle(&w.c);
    check(!p.ready.done);
    world_is(&w, id, "queued");
    /* after the whole body: it goes on */
    check_ok(put_start(&p, &w, &w.owner, id, 30000, -1));
    put_bytes(&p, 1, 30000);
    image_upload_finish(p.u, answer_cb, &p.finished);
    image_upload_abort(p.u);
    cluster_settle(&w.c);
    check(!p.finished.done);
    world_is(&w, id, "active");
    world_close(&w);
}

static void a_second_upload_is_refused_while_one_runs(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    check_code(put_whole(&w, id, 2, 100), TSR_ECONFLICT);
    put_bytes(&p, 1, 100);
    check_ok(put_finish(&p));
    world_is(&w, id, "active");
    world_close(&w);
}

static void lost_answers_are_asked_for_again(void **state)
{
    (void)state;
    struct world w;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.activate";
    fake.lose = 2;
    fake.refuse = 2;
    check_ok(put_whole(&w, id, 1, 9000));
    world_is(&w, id, "active");
    world_close(&w);
}

/* After 0.5, 1 and 2 seconds: the clock is played. */
static void a_refused_activation_is_tried_again_and_again_later(void **state)
{
    (void)state;
    struct world w;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.activate";
    fake.refuse = 3;
    uint64_t began = loop_now_ms(w.ctx.loop);
    check_ok(put_whole(&w, id, 1, 9000));
    uint64_t took = loop_now_ms(w.ctx.loop) - began;
    check(took >= 3500 && took < 4400);
    world_close(&w);
}

static void a_saving_of_unknown_outcome_is_refused_and_undone(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.saving";
    fake.lose = 1;
    check_code(put_start(&p, &w, &w.owner, id, -1, -1), TSR_ETIMEOUT);
    world_is(&w, id, "saving");
    virtual_sleep(&w.c.v, 5000);
    world_is(&w, id, "queued");
    check(!p.failed.done);
    world_close(&w);
}

static void an_abort_is_sent_until_it_is_decided(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.abort";
    fake.refuse = 4;
    check_ok(put_start(&p, &w, &w.owner, id, -1, 5));
    put_bytes(&p, 1, 6);
    virtual_until(&w.c.v, &p.failed.done); /* told after the first attempt */
    world_is(&w, id, "saving");
    virtual_sleep(&w.c.v, 60000);
    world_is(&w, id, "queued");
    world_close(&w);
}

static void an_abort_waits_for_room_in_the_log(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.abort";
    fake.full = 4;
    check_ok(put_start(&p, &w, &w.owner, id, -1, 5));
    put_bytes(&p, 1, 6);
    virtual_until(&w.c.v, &p.failed.done);
    world_is(&w, id, "saving");
    virtual_sleep(&w.c.v, 60000);
    world_is(&w, id, "queued");
    world_close(&w);
}

static void a_full_log_does_not_settle_a_saving_of_unknown_outcome(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.saving";
    fake.full = 1; /* the first attempt is simply refused */
    check_code(put_start(&p, &w, &w.owner, id, -1, -1), TSR_EUNAVAILABLE);
    unsigned submits = fake.submits;
    virtual_sleep(&w.c.v, 60000);
    check_int(fake.submits, submits);
    fake.lose = 1;
    fake.full = 2;
    check_code(put_start(&p, &w, &w.owner, id, -1, -1), TSR_ETIMEOUT);
    world_is(&w, id, "saving");
    virtual_sleep(&w.c.v, 60000);
    world_is(&w, id, "queued");
    world_close(&w);
}

static void a_saving_that_was_sent_before_the_log_filled_up_is_undone(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    fake.match = "image.saving";
    fake.fills = 1;
    check_code(put_start(&p, &w, &w.owner, id, -1, -1), TSR_EUNAVAILABLE);
    world_is(&w, id, "saving");
    virtual_sleep(&w.c.v, 60000);
    world_is(&w, id, "queued");
    world_close(&w);
}

static void what_is_left_of_a_body_is_refused(void **state)
{
    (void)state;
    struct world w;
    struct put p, again = {.repeats = true}, whole = {.repeats = true};
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, 9000, -1));
    put_bytes(&p, 1, 5000);
    image_upload_abort(p.u);
    virtual_sleep(&w.c.v, 1000);
    world_is(&w, id, "queued");
    check_code(put_start_repeating(&again, &w, &w.owner, id, 4000, -1), TSR_ECONFLICT);
    check_ok(put_start_repeating(&whole, &w, &w.owner, id, 9000, -1));
    put_bytes(&whole, 1, 9000);
    check_ok(put_finish(&whole));
    world_is(&w, id, "active");
    /* Refused for what came, and told: another body may follow. */
    world_create(&w, "{\"disk_format\":\"qcow2\",\"container_format\":\"bare\"}", id);
    check_ok(put_start(&p, &w, &w.owner, id, 100, -1));
    put_bytes(&p, 1, 100);
    check_code(put_finish(&p), TSR_EMEDIA);
    again = (struct put){.repeats = true};
    check_ok(put_start_repeating(&again, &w, &w.owner, id, 50, -1));
    image_upload_abort(again.u);
    virtual_sleep(&w.c.v, 1000);
    world_close(&w);
}

static void refuse_in_mid_body(struct put *p, struct world *w, const char *id, uint64_t size)
{
    *p = (struct put){.repeats = true};
    check_ok(put_start_repeating(p, w, &w->owner, id, -1, -1));
    put_bytes(p, 1, size);
}

/* Whoever hears that its data is refused may send other data at once. */
static void other_data_may_follow_a_refusal(void **state)
{
    (void)state;
    struct world w;
    struct put p, again = {.repeats = true};
    char id[40], raw[40];
    world_open(&w);
    world_create(&w, "{\"disk_format\":\"qcow2\",\"container_format\":\"bare\"}", id);
    refuse_in_mid_body(&p, &w, id, 40000); /* what is left of it would be refused, too */
    virtual_until(&w.c.v, &p.failed.done);
    check_ok(put_start_repeating(&again, &w, &w.owner, id, -1, -1));
    image_upload_abort(again.u);
    cluster_settle(&w.c);

    world_create(&w, raw_body, raw);
    w.limits.image_size_cap = 10000;
    refuse_in_mid_body(&p, &w, raw, 20000);
    cluster_settle(&w.c);
    check(!p.failed.done); /* the client still sends, and would not read the answer */
    world_is(&w, raw, "saving");
    put_bytes(&p, 1, 20000);
    check_code(put_finish(&p), TSR_ETOOBIG);
    again = (struct put){.repeats = true};
    check_ok(put_start_repeating(&again, &w, &w.owner, raw, -1, -1));
    put_bytes(&again, 1, 10000);
    check_ok(put_finish(&again));
    world_is(&w, raw, "active");
    world_close(&w);
}

static void who_leaves_before_it_heard_a_refusal_was_cut_off(void **state)
{
    (void)state;
    struct world w;
    struct put p, again = {.repeats = true};
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    w.limits.image_size_cap = 10000;
    refuse_in_mid_body(&p, &w, id, 20000);
    cluster_settle(&w.c);
    image_upload_abort(p.u);
    cluster_settle(&w.c);
    world_is(&w, id, "queued");
    check_code(put_start_repeating(&again, &w, &w.owner, id, -1, -1), TSR_ECONFLICT);
    world_close(&w);
}

static void no_data_may_be_what_is_left(void **state)
{
    (void)state;
    struct world w;
    struct put p = {.repeats = true, .rest_only = true}, empty = p, some = p;
    char id[40], other[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    world_create(&w, raw_body, other);
    check_ok(put_start_repeating(&p, &w, &w.owner, id, -1, -1));
    check_code(put_finish(&p), TSR_ECONFLICT);
    world_is(&w, id, "queued");
    check_ok(put_start_repeating(&empty, &w, &w.owner, id, 0, -1)); /* it says that it is empty */
    check_ok(put_finish(&empty));
    check_ok(put_start_repeating(&some, &w, &w.owner, other, -1, -1));
    put_bytes(&some, 1, 10);
    check_ok(put_finish(&some));
    world_close(&w);
}

static void an_image_deleted_meanwhile_is_gone(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    struct answer a = {0};
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    put_bytes(&p, 1, 9000);
    image_delete(&w.ctx, &w.owner, id, answer_cb, &a);
    check_ok(world_wait(&w, &a));
    check_code(put_finish(&p), TSR_EGONE);
    check(world_record(&w, id) == NULL);
    world_close(&w);
}

static bool holds_replica(struct world *w, const char *id, uint64_t host)
{
    char key[24];
    (void)snprintf(key, sizeof(key), "%llu", (unsigned long long)host);
    json_t *record = world_record(w, id);
    bool present = strcmp(json_str_or(json_obj(record, "replicas"), key, ""), "present") == 0;
    json_decref(record);
    return present;
}

static void an_upload_survives_a_host_that_goes_away(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    struct get g;
    struct upload_hosts chosen;
    struct err err = {0};
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(upload_hosts_choose(&w.ctx, id, -1, &chosen, &err)); /* the upload chooses the same */
    check(chosen.count > 1 && chosen.ids[0] == 1);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    put_bytes(&p, 1, 20000);
    sim_peers_down(w.c.peers, chosen.ids[1], true);
    put_bytes(&p, 1, 20000);
    check_ok(put_finish(&p));
    world_is(&w, id, "active");
    check(!holds_replica(&w, id, chosen.ids[1])); /* it was cut off while it took part */
    check_ok(get_range(&w, &w.owner, id, NULL, 1, &g));
    world_close(&w);
}

static void with_two_hosts_an_upload_survives_the_loss_of_the_other(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_submit(&w, "{\"op\":\"host.state\",\"id\":3,\"state\":\"down\"}");
    world_submit(&w, "{\"op\":\"host.state\",\"id\":4,\"state\":\"down\"}");
    world_hosts(&w, 2);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    sim_peers_down(w.c.peers, 2, true);
    put_bytes(&p, 1, 20000);
    image_upload_finish(p.u, answer_cb, &p.finished);
    virtual_sleep(&w.c.v, 5000);
    world_is(&w, id, "saving"); /* one replica is not enough while two hosts count as up */
    world_submit(&w, "{\"op\":\"host.state\",\"id\":2,\"state\":\"down\"}");
    check_ok(world_wait(&w, &p.finished));
    world_is(&w, id, "active");
    /* and without that record it is refused */
    world_submit(&w, "{\"op\":\"host.state\",\"id\":2,\"state\":\"up\"}");
    world_create(&w, raw_body, id);
    check_code(put_whole(&w, id, 2, 20000), TSR_EUNAVAILABLE);
    world_is(&w, id, "queued");
    world_close(&w);
}

static void hosts_that_come_back_are_sent_what_they_lack(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    struct get g;
    char id[40];
    world_open(&w);
    /* Whichever it is: one of those that were chosen first, or another one. */
    for (unsigned back = 2; back <= HOSTS; back++) {
        world_create(&w, raw_body, id);
        check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
        put_bytes(&p, back, 20000);
        for (unsigned host = 2; host <= HOSTS; host++) {
            sim_peers_down(w.c.peers, host, true);
        }
        put_bytes(&p, back, 20000);
        image_upload_finish(p.u, answer_cb, &p.finished);
        virtual_sleep(&w.c.v, 5000);
        check(!p.finished.done);
        sim_peers_down(w.c.peers, back, false);
        check_ok(world_wait(&w, &p.finished));
        json_t *record = world_record(&w, id);
        check_str(json_str(record, "status"), "active");
        check_int(json_object_size(json_obj(record, "replicas")), 3);
        json_decref(record);
        sim_peers_heal(w.c.peers);
        w.ctx.replica = &w.c.ctx[back]; /* read by the host that was sent it */
        check_ok(get_range(&w, &w.owner, id, NULL, back, &g));
        w.ctx.replica = &w.c.ctx[1];
    }
    world_close(&w);
}

static void without_a_majority_the_client_is_told_soon(void **state)
{
    (void)state;
    struct world w;
    struct put p;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_start(&p, &w, &w.owner, id, -1, -1));
    put_bytes(&p, 1, 9000);
    fake.match = "image.a"; /* activate, abort */
    fake.refuse = 1000;
    uint64_t began = w.c.v.now_ns;
    check_code(put_finish(&p), TSR_ENOQUORUM);
    check((w.c.v.now_ns - began) / 1000000 < 15000);
    world_is(&w, id, "saving");
    fake.refuse = 0;
    virtual_sleep(&w.c.v, 10000);
    world_is(&w, id, "queued");
    world_close(&w);
}

/* The file of one chunk is gone from all hosts. */
static void lose_chunk(struct world *w, unsigned n, uint64_t at, size_t size)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id chunk;
    char hex[65], path[128];
    for (size_t i = 0; i < size; i++) {
        data[i] = image_byte(n, at + i);
    }
    digest_of(DIGEST_SHA256, data, size, chunk.bytes);
    hex_encode(chunk.bytes, 32, hex);
    (void)snprintf(path, sizeof(path), "/images/chunks/%.2s/%s", hex, hex);
    for (unsigned host = 1; host <= HOSTS; host++) {
        (void)fs_unlink(w->c.envs[host].fs, path); /* it is on three of them */
    }
}

static void a_download_says_that_the_data_is_lost_before_it_begins(void **state)
{
    (void)state;
    struct world w;
    struct get g;
    char id[40];
    world_open(&w);
    world_create(&w, raw_body, id);
    check_ok(put_whole(&w, id, 1, (size_t)3 * TEST_CHUNK));
    lose_chunk(&w, 1, (uint64_t)2 * TEST_CHUNK, TEST_CHUNK);
    check_code(get_range(&w, &w.owner, id, NULL, 1, &g), TSR_EIO);
    check(g.got); /* what is before the gap arrives, and then the reply breaks off */
    lose_chunk(&w, 1, 0, TEST_CHUNK);
    check_code(get_range(&w, &w.owner, id, NULL, 1, &g), TSR_ENOENT);
    check(!g.got && strstr(g.err.msg, "No host has the data of this image.") != NULL);
    for (unsigned host = 2; host <= HOSTS; host++) {
        sim_peers_down(w.c.peers, host, true); /* they may have the data */
    }
    check_code(get_range(&w, &w.owner, id, NULL, 1, &g), TSR_EUNAVAILABLE);
    check(strstr(g.err.msg, "The data of this image is unavailable") != NULL);
    world_close(&w);
}

TEST_MAIN(with_fast_threads(an_upload_turns_the_image_active_with_all_its_facts),
          with_fast_threads(hosts_that_come_back_are_sent_what_they_lack),
          cmocka_unit_test(with_two_hosts_an_upload_survives_the_loss_of_the_other),
          cmocka_unit_test(hosts_that_come_back_are_sent_what_they_lack),
          cmocka_unit_test(without_a_majority_the_client_is_told_soon),
          cmocka_unit_test(an_upload_turns_the_image_active_with_all_its_facts),
          cmocka_unit_test(an_empty_body_makes_an_active_image_of_no_bytes),
          cmocka_unit_test(a_saving_that_was_sent_before_the_log_filled_up_is_undone),
          cmocka_unit_test(what_is_left_of_a_body_is_refused),
          cmocka_unit_test(other_data_may_follow_a_refusal),
          cmocka_unit_test(who_leaves_before_it_heard_a_refusal_was_cut_off),
          cmocka_unit_test(no_data_may_be_what_is_left),
          cmocka_unit_test(refusals_before_the_body_leave_the_image_alone),
          cmocka_unit_test(data_that_is_not_as_declared_takes_the_image_back),
          cmocka_unit_test(lengths_are_held_to),
          cmocka_unit_test(a_body_without_a_length_keeps_to_the_quota),
          cmocka_unit_test(each_upload_has_a_session_of_its_own),
          cmocka_unit_test(only_descriptions_of_volumes_may_be_empty_disks),
          cmocka_unit_test(the_activation_is_recorded_under_the_key),
          cmocka_unit_test(each_attempt_under_a_key_has_its_own_id),
          cmocka_unit_test(a_client_that_leaves_takes_the_image_back),
          cmocka_unit_test(a_second_upload_is_refused_while_one_runs),
          cmocka_unit_test(lost_answers_are_asked_for_again),
          cmocka_unit_test(a_refused_activation_is_tried_again_and_again_later),
          cmocka_unit_test(a_saving_of_unknown_outcome_is_refused_and_undone),
          cmocka_unit_test(an_abort_is_sent_until_it_is_decided),
          cmocka_unit_test(an_abort_waits_for_room_in_the_log),
          cmocka_unit_test(a_full_log_does_not_settle_a_saving_of_unknown_outcome),
          cmocka_unit_test(an_image_deleted_meanwhile_is_gone),
          cmocka_unit_test(an_upload_survives_a_host_that_goes_away),
          cmocka_unit_test(a_download_says_that_the_data_is_lost_before_it_begins))
