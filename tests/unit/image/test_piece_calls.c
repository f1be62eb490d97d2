/* What hosts answer each other about pieces, how many uploads a host checks at a time, and how
 * often it tries to tell the outcome. */
#include "site.h"

#include "tessera/base/id.h"

struct listed {
    struct answer answer;
    size_t head, body;
};

static void listed_cb(struct peer_call *call, int status, struct peer_bytes head,
                      struct peer_bytes body)
{
    struct listed *l = call->arg;
    l->head = head.size;
    l->body = body.size;
    answer_cb(&l->answer, status, NULL, NULL);
}

/* The upload's id without its dashes. */
static void key_of(const struct upload_ids *u, uint8_t out[SESSION_ID_SIZE])
{
    char hex[2 * SESSION_ID_SIZE];
    size_t size = 0;
    for (const char *p = u->id; *p != '\0' && size < sizeof(hex); p++) {
        hex[size] = *p;
        size += *p != '-';
    }
    check_ok(hex_decode(hex, size, out, SESSION_ID_SIZE));
}

/* Host 1 asks @host for the pieces of an upload, or only whether it takes some. Returns how many it
 * names. */
static size_t ask_for(unsigned host, const struct upload_ids *u, bool all)
{
    struct listed l = {.head = 0};
    uint8_t head[PIECE_LIST_HEAD] = {0};
    struct peer_call call = {.host_id = host,
                             .type = PEER_PIECE_LIST,
                             .head = {head, sizeof(head)},
                             .timeout_ms = 3000,
                             .cb = listed_cb,
                             .arg = &l};
    key_of(u, head);
    head[PIECE_LIST_HEAD - 1] = all;
    peer_call_start(s.ctx[1].replica->peers, &call);
    check_ok(world_wait(&s.w, &l.answer));
    check_int(l.head, 9);
    check_int(l.body % PIECE_ROW, 0);
    return l.body / PIECE_ROW;
}

static void pieces_are_listed_for_who_wants_them(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    size_t found = 0;
    start(&u, 3 * PIECE);
    check_ok(put(1, &u, 0, 1));
    check_ok(put(1, &u, 2, 1));
    for (unsigned host = 2; host <= HOSTS; host++) {
        check_int(ask_for(host, &u, false), 0);
        found += ask_for(host, &u, true);
    }
    check(found > 0 && found <= kept());
}

/* The cancellation comes one step later each time, until the image is active before it. */
static void a_cancellation_succeeds_only_if_the_image_gets_no_data(void **state)
{
    (void)state;
    unsigned in_time = 0;
    for (int rv = 0; rv == 0; in_time += rv == 0) {
        struct upload_ids u = {0};
        start(&u, PIECE);
        check_ok(put(1, &u, 0, 1));
        check_ok(seal(1, &u, NULL));
        for (unsigned step = 0; step < in_time; step++) {
            (void)virtual_step(&s.w.c.v, UINT64_MAX);
        }
        rv = end_it(&u);
        virtual_sleep(&s.w.c.v, 3000);
        if (rv == 0) {
            check(image_is(u.image, "queued"));
        } else {
            check_code(rv, TSR_ECONFLICT);
            check_data(&u, 1);
        }
    }
    check(in_time > 10);
}

static void check_all_hosts_show(const struct upload_ids *u, bool moves)
{
    for (unsigned host = 1; host <= HOSTS; host++) {
        json_auto_t *shown = show(host, u);
        check_int(json_int(shown, "bytes_checked", -1), 0);
        check_int(json_bool(shown, "queue_moves", !moves), moves);
    }
}

/* Other checks have all slots. Only those on the upload's own host bring its turn closer. */
static void a_waiting_upload_shows_whether_its_queue_moves(void **state)
{
    (void)state;
    static const uint8_t other[SESSION_ID_SIZE] = "another upload";
    struct upload_ids u = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    for (unsigned host = 1; host <= HOSTS; host++) {
        while (check_slot_acquire(s.supervisors[host]->slots, other, s.w.owner.project_id, false) !=
               NULL) {
        }
    }
    check_ok(seal(1, &u, NULL));
    for (unsigned host = 1; host <= HOSTS; host++) {
        virtual_sleep(&s.w.c.v, 6000);
        check_all_hosts_show(&u, false);
        check_slot_advance(s.supervisors[host]->slots, s.hosts[host].slots, 1,
                           loop_now_ms(s.w.ctx.loop));
        check_all_hosts_show(&u, host == checking());
    }
    for (unsigned host = 1; host <= HOSTS; host++) {
        for (struct check_slot *slot = s.hosts[host].slots; slot->id[0] != 0; slot++) {
            check_slot_release(s.supervisors[host]->slots, slot);
        }
    }
    check_str(settled(&u, NULL), "complete");
}

/* Such as a witness. */
static void a_host_that_stores_no_data_has_no_pieces(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, 2 * PIECE);
    image_pieces_serve_end(&s.w.c.services[2]);
    image_pieces_serve(&s.w.c.services[2], NULL, &s.hosts[2]);
    check_int(ask_for(2, &u, true), 0);
    check_int(ask_for(2, &u, false), 0);
}

static unsigned places_taken(unsigned host)
{
    unsigned taken = 0;
    for (int i = 0; i < IMAGE_CHECKS_MAX; i++) {
        taken += atomic_load(&s.hosts[host].slots[i].id[0]) != 0;
    }
    return taken;
}

/* The other places are for sealed uploads, whose clients wait, and for other projects. */
static void a_project_has_four_places_for_uploads_that_still_come(void **state)
{
    (void)state;
    unsigned most = 0;
    for (int i = 0; i < HOSTS * IMAGE_CHECKS_MAX; i++) {
        struct upload_ids u = {0};
        start(&u, 3 * PIECE);
        check_ok(put(1, &u, 0, 1));
    }
    virtual_sleep(&s.w.c.v, 5000);
    for (unsigned host = 1; host <= HOSTS; host++) {
        most = places_taken(host) > most ? places_taken(host) : most;
    }
    check_int(most, 4);
}

static void who_asks_is_told_why_a_host_cannot_answer(void **state)
{
    (void)state;
    for (int digests = 0; digests < 2; digests++) {
        struct upload_ids u = {0};
        struct answer a = {0};
        struct host_env *env = &s.w.c.envs[2];
        start(&u, PIECE);
        env->kv->ops = env->kv_real;         /* only that can fail */
        (void)kv_mem_fail_after(env->kv, 1); /* in the index of chunks and pieces */
        image_pieces_show(&s.ctx[2], &s.w.owner, u.id, digests == 1, answer_cb, &a);
        check_code(world_wait(&s.w, &a), TSR_EIO);
        check(a.result == NULL);
        (void)kv_mem_fail_after(env->kv, 0);
        env->kv->ops = &env->kv_ops;
    }
}

/* Each attempt is a command for all hosts. */
static void an_outcome_that_is_refused_is_told_again_after_a_pause(void **state)
{
    (void)state;
    enum { SECONDS = 20 };
    struct upload_ids u = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    fake.match = "\"complete\"";
    fake.refuse = 1000;
    check_ok(seal(1, &u, NULL));
    virtual_sleep(&s.w.c.v, 1000 * SECONDS);
    check(fake.refuse < 1000 - 2 && fake.refuse > 1000 - SECONDS);
    fake.refuse = 0;
    check_str(settled(&u, NULL), "complete");
}

static void an_outcome_waits_for_room_in_the_log(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    start(&u, PIECE);
    check_ok(put(1, &u, 0, 1));
    fake.match = "\"complete\"";
    fake.full = 3;
    check_ok(seal(1, &u, NULL));
    check_str(settled(&u, NULL), "complete");
    check_int(fake.full, 0);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(pieces_are_listed_for_who_wants_them),
          CASE(a_waiting_upload_shows_whether_its_queue_moves),
          CASE(a_cancellation_succeeds_only_if_the_image_gets_no_data),
          CASE(a_host_that_stores_no_data_has_no_pieces),
          CASE(who_asks_is_told_why_a_host_cannot_answer),
          CASE(an_outcome_that_is_refused_is_told_again_after_a_pause),
          CASE(an_outcome_waits_for_room_in_the_log),
          CASE(a_project_has_four_places_for_uploads_that_still_come))
