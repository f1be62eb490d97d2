/* Users' own calls that are passed to Keystone: as they were made, with the user's token only, and
 * not too many at a time. */
#include "played_keystone.h"

#include "tessera/identity/keystone_relay.h"
#include <sys/stat.h>

enum { RELAYS_MAX = 16, TIMEOUT_MS = 5000 };

static struct sim *sim;
static struct loop *loop;
static struct keystone *k;

static int setup(void **state)
{
    struct err err = {0};
    const char *secret = test_path(test_dir(), "secret");
    (void)state;
    sim = sim_new(1);
    loop = sim_loop_new(sim, 1);
    ks_open(loop);
    FILE *f = fopen(secret, "w");
    assert_non_null(f);
    fputs("x", f);
    fclose(f);
    check_int(chmod(secret, 0600), 0);
    struct keystone_options options = {.loop = loop,
                                       .pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                       .relay_pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                       .url = "http://keystone",
                                       .ca_file = "",
                                       .username = "u",
                                       .password_file = secret,
                                       .user_domain = "d",
                                       .project = "p",
                                       .project_domain = "d",
                                       .appcred_id = "",
                                       .appcred_secret_file = "",
                                       .cache_ms = 1000,
                                       .timeout_ms = TIMEOUT_MS};
    check_ok(keystone_new(&options, &k, &err));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    keystone_free(k);
    ks_close();
    sim_free(sim);
    return 0;
}

struct passed {
    struct keystone_relay relay;
    unsigned done;
    int status;
};

static void passed_cb(struct keystone_relay *relay, int status)
{
    struct passed *p = relay->arg;
    p->done++;
    p->status = status;
}

static int begin(struct passed *p, const char *method, const char *path, const char *token)
{
    *p = (struct passed){
        .relay = {.loop = loop, .method = method, .path = path, .token = token, .cb = passed_cb}};
    p->relay.arg = p;
    return keystone_relay_start(k, &p->relay);
}

/* The status of Keystone's answer. */
static int answered(const char *method, const char *path, const char *token)
{
    struct passed p;
    check_ok(begin(&p, method, path, token));
    check_int(p.done, 0);
    sim_run_for(sim, 100);
    check_int(p.done, 1);
    check_ok(p.status);
    int status = p.relay.reply.status;
    http_client_reply_free(&p.relay.reply);
    return status;
}

static void a_call_has_the_users_token_and_no_other(void **state)
{
    (void)state;
    check_int(answered("GET", "/services", "operator"), 200);
    check_str(ks.last, "GET /services");
    check_int(answered("GET", "/services", "wrong"), 401); /* Keystone's word is passed on */
    check_int(answered("GET", "/services", NULL), 401);
    check_int(ks.logins, 0); /* the service user's token is for nobody else */
    check_int(answered("POST", "/auth/tokens", NULL), 201);
    check_int(answered("GET", "/nothing", "operator"), 404);
}

static void checked_cb(struct keystone_check *check, int status)
{
    (void)check;
    check_code(status, TSR_EUNAVAILABLE);
}

/* The user's directory may hang while Keystone works, or the service user may be refused. */
static void a_users_call_neither_begins_nor_ends_the_warning(void **state)
{
    (void)state;
    struct passed p;
    struct keystone_check client = {.loop = loop, .token = "t", .cb = checked_cb};
    char text[ERR_MSG_SIZE];
    ks.fails = TSR_ECONNECT;
    check_ok(begin(&p, "GET", "/services", "operator"));
    sim_run_for(sim, 100);
    check_code(p.status, TSR_EUNAVAILABLE);
    check_str(p.relay.err.msg, "Keystone cannot be reached: no way there");
    check(keystone_works(k, text, sizeof(text)));
    ks.fails = 0;
    ks.login_status = 401;
    check_code(keystone_check(k, &client), TSR_EAGAIN);
    sim_run_for(sim, 100);
    check_int(answered("GET", "/services", "operator"), 200);
    check(!keystone_works(k, text, sizeof(text)));
}

static void verdict_cb(struct keystone_check *check, int status)
{
    *(int *)check->arg = status;
}

static int verdict_on(const char *token)
{
    int status = TSR_EAGAIN;
    struct keystone_check check = {.loop = loop, .token = token, .cb = verdict_cb, .arg = &status};
    int rv = keystone_check(k, &check);
    sim_run_for(sim, 100);
    return rv == TSR_EAGAIN ? status : rv;
}

static void add_token(const char *token)
{
    json_object_set_new(ks.tokens, token,
                        json_pack("{s:{s:s,s:s},s:s}", "user", "id", "u", "name", "n", "expires_at",
                                  time_in(3600)));
}

static void begin_logout(struct passed *p, const char *token)
{
    *p = (struct passed){.relay = {.loop = loop,
                                   .method = "DELETE",
                                   .path = "/auth/tokens",
                                   .token = token,
                                   .subject = token,
                                   .cb = passed_cb,
                                   .arg = p}};
    ks.status = 204;
    ks.once = true;
    check_ok(keystone_relay_start(k, &p->relay));
}

static void a_logout_ends_what_is_remembered_of_its_token(void **state)
{
    (void)state;
    struct passed p;
    add_token("leaves");
    add_token("stays");
    check_ok(verdict_on("leaves"));
    check_ok(verdict_on("stays"));
    json_object_clear(ks.tokens);
    begin_logout(&p, "leaves");
    sim_run_for(sim, 100);
    http_client_reply_free(&p.relay.reply);
    check_code(verdict_on("leaves"), TSR_EUNAUTHORIZED);
    check_ok(verdict_on("stays"));
}

/* Keystone's answer to the look-up is from before the logout, but arrives after it. */
static void a_logout_overrules_a_look_up_that_is_under_way(void **state)
{
    (void)state;
    struct passed p;
    add_token("leaves");
    begin_logout(&p, "leaves");
    check_code(verdict_on("leaves"), TSR_EUNAUTHORIZED);
    check_int(p.relay.reply.status, 204);
    check_int(ks.looked_up, 1);
    http_client_reply_free(&p.relay.reply);
}

static void so_many_at_a_time_and_no_more(void **state)
{
    (void)state;
    struct passed all[RELAYS_MAX], more;
    for (unsigned round = 0; round < 3; round++) { /* a refused one takes no place */
        for (unsigned i = 0; i < RELAYS_MAX; i++) {
            check_ok(begin(&all[i], "GET", "/services", "operator"));
        }
        check_code(begin(&more, "GET", "/services", "operator"), TSR_EBUSY);
        check_code(begin(&more, "GET", "/services", "operator"), TSR_EBUSY);
        sim_run_for(sim, 1000);
        check_int(more.done, 0);
        for (unsigned i = 0; i < RELAYS_MAX; i++) {
            check_int(all[i].done, 1);
            check_ok(all[i].status);
            http_client_reply_free(&all[i].relay.reply);
        }
    }
}

static int log_in(struct passed *p, const char *domain, unsigned user)
{
    *p = (struct passed){
        .relay = {
            .loop = loop, .method = "POST", .path = "/auth/tokens", .cb = passed_cb, .arg = p}};
    p->relay.body =
        json_pack("{s:{s:{s:{s:{s:o,s:s,s:{s:s}}}}}}", "auth", "identity", "password", "user",
                  "name", json_sprintf("user%u", user), "password", "x", "domain", "name", domain);
    int rv = keystone_relay_start(k, &p->relay);
    if (rv != 0) {
        json_decref(p->relay.body);
    }
    return rv;
}

static void a_domain_that_hangs_leaves_room_for_others(void **state)
{
    (void)state;
    struct passed all[KEYSTONE_RELAY_THREADS], more;
    for (unsigned i = 0; i < RELAYS_MAX; i++) {
        check_ok(log_in(&all[i], "hangs", i));
    }
    check_code(log_in(&more, "Hangs", 99), TSR_EBUSY);
    for (unsigned i = RELAYS_MAX; i < KEYSTONE_RELAY_THREADS; i++) {
        check_ok(log_in(&all[i], i % 2 != 0 ? "one" : "two", i));
    }
    check_code(log_in(&more, "three", 99), TSR_EBUSY); /* no call waits for a thread */
    sim_run_for(sim, 1000);
    for (unsigned i = 0; i < KEYSTONE_RELAY_THREADS; i++) {
        check_ok(all[i].status);
        http_client_reply_free(&all[i].relay.reply);
        json_decref(all[i].relay.body);
    }
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(a_call_has_the_users_token_and_no_other),
          with(a_users_call_neither_begins_nor_ends_the_warning),
          with(a_logout_ends_what_is_remembered_of_its_token),
          with(a_logout_overrules_a_look_up_that_is_under_way), with(so_many_at_a_time_and_no_more),
          with(a_domain_that_hangs_leaves_room_for_others))
