/* Whose password is hashed next: many at once of one user or client do not keep others waiting. */
#include "fixture.h"

#include "identity/internal.h"
#include "tessera/base/assert.h"

static struct world w;

struct hash {
    struct work work;
    struct hashing_turn turn;
    unsigned place; /* in the order in which they were done; 0: not yet */
};
static unsigned done_count;

static void run(struct work *work)
{
    (void)work;
}

static void done(struct work *work)
{
    struct hash *h = container_of(work, struct hash, work);
    h->place = ++done_count;
    hashing_done(w.identity, &h->turn);
}

static int begin(struct hash *h, uint64_t user, uint64_t client)
{
    *h = (struct hash){.work = {.loop = &w.loop.loop, .run = run, .done = done},
                       .turn = {user, client}};
    return hashing_submit(w.identity, &h->turn, &h->work);
}

static void check_nobody_waits(void)
{
    check(list_empty(&w.identity->hashing_users));
    check(list_empty(&w.identity->hashing_clients));
}

/* Either of one user, or of one client that gives another name each time. */
static void one_waits_for_a_few_hashes_of_others(void **state)
{
    (void)state;
    for (unsigned names = 1; names <= AUTH_QUEUE_MAX; names += AUTH_QUEUE_MAX - 1) {
        struct hash many[AUTH_QUEUE_MAX], more, one;
        done_count = 0;
        for (size_t i = 0; i < array_len(many); i++) {
            check_ok(begin(&many[i], 100 + i % names, 7));
        }
        check_code(begin(&more, 100, 7), TSR_EBUSY);
        check_ok(begin(&one, 8, 8));
        check_int(w.pool.depth, 3);
        pump(&w);
        check_int(one.place, 3);
        for (size_t i = 0; i < array_len(many); i++) {
            check_int(many[i].place, i < 2 ? i + 1 : i + 2); /* in the order in which they came */
        }
        check_nobody_waits();
        check_ok(begin(&more, 7, 7));
        pump(&w);
        check_int(more.place, AUTH_QUEUE_MAX + 2);
        check_nobody_waits();
    }
}

/* Behind a proxy, for example. */
static void users_of_one_client_take_turns(void **state)
{
    (void)state;
    struct hash many[20], one;
    done_count = 0;
    for (size_t i = 0; i < array_len(many); i++) {
        check_ok(begin(&many[i], 7, 7));
    }
    check_ok(begin(&one, 8, 7));
    pump(&w);
    check_int(one.place, 3);
    check_int(done_count, array_len(many) + 1);
    check_nobody_waits();
}

/* Random logins: each is hashed once, two of a client at most are in the pool, and it is not idle
 * while any waits. */
static void each_gets_its_turn(void **state)
{
    (void)state;
    static struct hash all[2000];
    uint64_t seed = 1;
    size_t begun = 0, taken = 0;
    done_count = 0;
    while (begun < array_len(all)) {
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        uint64_t dice = seed >> 33, client = dice / 16 % 3;
        if (dice % 16 < 8 + client) {
            taken += begin(&all[begun++], 10 * client + dice / 64 % 4, client) == 0;
        } else if (w.pool.first != NULL) {
            struct work *work = w.pool.first;
            w.pool.first = work->next;
            w.pool.last = work->next == NULL ? &w.pool.first : w.pool.last;
            w.pool.depth--;
            work->done(work);
        }
        check(w.pool.depth <= 6);
        check((w.pool.depth == 0) == (done_count == taken));
    }
    pump(&w);
    check(taken > array_len(all) / 2);
    check_int(done_count, taken);
    check_nobody_waits();
}

static void a_full_pool_takes_no_more(void **state)
{
    (void)state;
    struct hash one;
    w.pool.depth = AUTH_QUEUE_MAX;
    check_code(begin(&one, 7, 7), TSR_EBUSY);
    w.pool.depth = 0;
    check_nobody_waits();
}

static void guess(struct login_probe *probe, const char *user, size_t number)
{
    char text[300];
    (void)snprintf(text, sizeof(text),
                   "{'auth':{'identity':{'methods':['password'],'password':{'user':{"
                   "'name':'%s','domain':{'id':'default'},'password':'wrong%zu'}}}}}",
                   user, number);
    login_begin(&w, probe, text);
}

/* The logins of a user are counted together, and those of a client. */
static void logins_take_turns(void **state)
{
    (void)state;
    static const char *const clients[] = {"192.0.2.1:1000", "192.0.2.1:2000", "192.0.2.2:1000"};
    static const size_t depths[] = {2, 2, 3};
    struct login_probe own[4], others[array_len(clients)];
    w.client = clients[0];
    for (size_t i = 0; i < array_len(own); i++) {
        guess(&own[i], "admin", i);
    }
    for (size_t i = 0; i < array_len(clients); i++) {
        w.client = clients[i];
        guess(&others[i], "nobody", i);
        check_int(w.pool.depth, depths[i]);
    }
    pump(&w);
    for (size_t i = 0; i < array_len(clients); i++) {
        check_code(others[i].status, TSR_EUNAUTHORIZED);
        json_decref(others[i].body);
    }
    for (size_t i = 0; i < array_len(own); i++) {
        check_code(own[i].status, TSR_EUNAUTHORIZED);
        json_decref(own[i].body);
    }
}

static int setup(void **state)
{
    (void)state;
    world_open(&w);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

static void equal_logins_share_one_hash(void **state)
{
    (void)state;
    static struct login_probe jobs[3 * AUTH_QUEUE_MAX], wrong;
    static char clients[array_len(jobs)][32];
    for (size_t i = 0; i < array_len(jobs); i++) {
        (void)snprintf(clients[i], sizeof(clients[i]), "192.0.2.%zu:1000", i % 2 * i);
        w.client = clients[i];
        login_begin(&w, &jobs[i], ADMIN_LOGIN);
    }
    guess(&wrong, "admin", 0);
    check_int(w.pool.depth, 2);
    pump(&w);
    check_code(wrong.status, TSR_EUNAUTHORIZED);
    json_decref(wrong.body);
    for (size_t i = 0; i < array_len(jobs); i++) {
        check_ok(jobs[i].status);
        check(jobs[i].req.caller.user_id[0] != '\0');
        json_decref(jobs[i].body);
    }
}

/* It makes no difference whether the user exists. */
static void equal_wrong_logins_each_count_as_a_failure(void **state)
{
    (void)state;
    static const char *const users[] = {"admin", "nobody"};
    static struct login_probe jobs[2 * AUTH_QUEUE_MAX];
    for (size_t user = 0; user < array_len(users); user++) {
        for (size_t i = 0; i < array_len(jobs); i++) {
            guess(&jobs[i], users[user], 0);
        }
        pump(&w);
        for (size_t i = 0; i < array_len(jobs); i++) {
            check_code(jobs[i].status, i < FAILURES_MAX ? TSR_EUNAUTHORIZED : TSR_ETOOMANY);
            json_decref(jobs[i].body);
        }
    }
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(equal_logins_share_one_hash), with(equal_wrong_logins_each_count_as_a_failure),
          with(one_waits_for_a_few_hashes_of_others), with(users_of_one_client_take_turns),
          with(each_gets_its_turn), with(a_full_pool_takes_no_more), with(logins_take_turns))
