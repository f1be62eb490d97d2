/* Which hosts take a piece, and which one checks the upload. */
#include "site.h"

struct chosen {
    struct answer answer;
    struct upload_hosts hosts;
};

static void chosen_cb(void *arg, int status, const struct upload_hosts *hosts,
                      const struct err *err)
{
    struct chosen *c = arg;
    c->hosts = *hosts;
    answer_cb(&c->answer, status, NULL, err);
}

/* A letter for each host: u is up, d down, f full, w a witness, 0 has no weight, o is of the first
 * release, which does not know pieces, n is thought to be up, but nobody reaches it, and r is
 * recorded as down, but runs. */
static void hosts_are(const char *letters)
{
    struct placement_host hosts[HOSTS];
    for (unsigned i = 0; i < HOSTS; i++) {
        char c = letters[i];
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = c != 'd' && c != 'r',
                                           .image_role = c != 'w',
                                           .available_bytes = c == 'f' ? 0 : 1 << 30,
                                           .total_bytes = 1 << 30,
                                           .weight = c == '0' ? 0 : 100};
        image_pieces_serve_end(&s.w.c.services[i + 1]);
        if (c != 'o') {
            image_pieces_serve(&s.w.c.services[i + 1], s.w.c.envs[i + 1].chunks, &s.hosts[i + 1]);
        }
        sim_peers_down(s.w.c.peers, i + 1, c == 'n' || (c == 'd' && i > 0));
    }
    cluster_load_set(s.w.load, hosts, HOSTS);
}

static void a_piece_goes_to_hosts_that_can_take_it(void **state)
{
    (void)state;
    static const char none[] = "No host can take pieces at present.";
    static const char full[] = "No host has room for more data.";
    static const struct {
        const char *hosts;
        int write_replicas, want;
        size_t needed;
        const char *why;
    } rows[] = {
        {"uuuu", 1, 0, 2, ""},
        {"uuuu", 2, 0, 2, ""},
        {"uuuu", 3, 0, 3, ""},
        {"uuuu", 9, 0, 4, ""},
        {"uddd", 2, 0, 1, ""},
        {"uddu", 2, 0, 2, ""},
        {"wddd", 2, TSR_EUNAVAILABLE, 0, none},
        {"uddr", 2, 0, 2, ""},
        {"unrd", 2, 0, 2, ""},
        {"rrrr", 3, 0, 3, ""},
        {"ufrd", 2, 0, 2, ""},
        {"urru", 2, 0, 2, ""},
        {"wwww", 2, TSR_EUNAVAILABLE, 0, none},
        {"wwoo", 2, TSR_EUNAVAILABLE, 0, none},
        {"uooo", 2, 0, 1, ""},
        {"unnn", 2, 0, 1, ""},
        {"uonu", 2, 0, 2, ""},
        {"wnou", 3, 0, 1, ""},
        {"ufuo", 2, 0, 2, ""},
        {"uwww", 2, 0, 1, ""},
        {"u000", 2, 0, 1, ""},
        {"ufff", 1, 0, 1, ""}, /* the image needs no second copy either */
        {"ffff", 2, TSR_ENOSPC, 2, full},
        {"fddd", 2, TSR_ENOSPC, 1, full},
        {"wffw", 2, TSR_ENOSPC, 2, full},
        {"ufdw", 2, TSR_ENOSPC, 2,
         "There is no room for more data on h2, and 2 hosts must store each piece."},
        {"fuof", 3, TSR_ENOSPC, 3,
         "There is no room for more data on h1, h4, and 3 hosts must store each piece."},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        for (unsigned n = 0; n < 8; n++) { /* each image has its own order of hosts */
            char image[8];
            const struct pieces_upload u = {.image = image};
            struct chosen c = {.answer = {0}};
            (void)snprintf(image, sizeof(image), "i%u", n);
            hosts_are(rows[i].hosts);
            s.w.limits.write_replicas = rows[i].write_replicas;
            piece_hosts_choose(&s.ctx[1], &u, (struct plain_bytes){PIECE}, chosen_cb, &c);
            check_code(world_wait(&s.w, &c.answer), rows[i].want);
            check_str(c.answer.err.msg, rows[i].why);
            check_int(c.hosts.seals_min, rows[i].needed);
            check(rows[i].want != 0 || c.hosts.count == rows[i].needed);
            for (size_t k = 0; k < c.hosts.count; k++) {
                char letter = rows[i].hosts[c.hosts.ids[k] - 1];
                check(letter == 'u' || (letter == 'r' && strcmp(rows[i].hosts, "urru") != 0));
                check(k == 0 || c.hosts.ids[k] != c.hosts.ids[k - 1]);
            }
        }
    }
    hosts_are("uuuu");
}

/* A host that did not answer would find no pieces, or would not hear that it has to check. */
static void the_first_choice_of_those_that_answered_checks(void **state)
{
    (void)state;
    unsigned checkers = 0;
    for (unsigned n = 0; n < 30; n++) {
        char image[8];
        const struct pieces_upload u = {.image = image};
        struct piece_set set = {.hosts = {3, 2}, .host_count = 2};
        (void)snprintf(image, sizeof(image), "i%u", n);
        hosts_are("uuuu");
        uint64_t first = pieces_checker(&s.ctx[1], &u, NULL);
        checkers |= 1U << first;
        for (unsigned id = 1; id <= HOSTS; id++) { /* all see the same */
            check_int(pieces_checker(&s.ctx[id], &u, NULL), first);
        }
        uint64_t of_two = pieces_checker(&s.ctx[1], &u, &set);
        check(of_two == 2 || of_two == 3);
        check(of_two == first || (first != 2 && first != 3));
        hosts_are("uudu");
        check_int(pieces_checker(&s.ctx[1], &u, &set), 2);
        hosts_are("uddu");
        check_int(pieces_checker(&s.ctx[4], &u, &set), 4); /* nobody else: itself */
    }
    check_int(checkers, 2 + 4 + 8 + 16);
    hosts_are("uuuu");
}

/* Makes a host take seconds for each seal. */
static struct {
    peer_handler_fn serve;
    void *arg;
    struct peer_request *req;
    struct timer timer;
} brake;

static void brake_release(struct timer *timer)
{
    (void)timer;
    brake.serve(brake.arg, brake.req);
}

static void brake_hold(void *arg, struct peer_request *req)
{
    (void)arg;
    check(!timer_running(&brake.timer));
    brake.req = req;
    timer_start(&brake.timer, 3000);
}

static bool put_is_slow(unsigned host, const struct upload_ids *u, uint32_t number)
{
    uint64_t began = loop_now_ms(s.w.ctx.loop);
    check_ok(put(host, u, number, 1));
    return loop_now_ms(s.w.ctx.loop) - began >= 3000;
}

static void a_slow_host_delays_one_piece_a_minute(void **state)
{
    (void)state;
    struct upload_ids u = {0};
    struct piece_set set = {.hosts = {1, 2, 3, 4}, .host_count = HOSTS};
    char only_two[] = "wwww";
    hosts_are("uuuu");
    start(&u, 8 * PIECE);
    const struct pieces_upload upload = {.image = u.image, .size = u.size};
    unsigned slow = (unsigned)pieces_checker(&s.ctx[1], &upload, NULL), via = slow % HOSTS + 1;
    brake.serve = s.w.c.services[slow].handlers[PEER_SEAL].fn;
    brake.arg = s.w.c.services[slow].handlers[PEER_SEAL].arg;
    timer_init(&brake.timer, s.w.ctx.loop, brake_release);
    s.w.c.services[slow].handlers[PEER_SEAL].fn = brake_hold;
    for (uint32_t n = 0; n < 4; n++) {
        check_int(put_is_slow(via, &u, n), n == 0);
    }
    /* It keeps the check only if it has read most of the data. */
    check(pieces_checker(&s.ctx[via], &upload, &set) != slow);
    set.checked = 5 * PIECE;
    check_int(pieces_checker(&s.ctx[via], &upload, &set), slow);
    virtual_sleep(&s.w.c.v, 61000);
    check(put_is_slow(via, &u, 4));
    check(!put_is_slow(via, &u, 5));
    /* A second copy matters more than speed. */
    only_two[slow - 1] = only_two[via - 1] = 'u';
    hosts_are(only_two);
    check(put_is_slow(via, &u, 6));
    check_int(kept(), 2 * 7);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, site_open, site_close)

TEST_MAIN(CASE(a_slow_host_delays_one_piece_a_minute), CASE(a_piece_goes_to_hosts_that_can_take_it),
          CASE(the_first_choice_of_those_that_answered_checks))
