/* One login for many requests and threads: when it is renewed, and when it must not be. */
#include "tessera/client/shared_token.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "tessera/base/scoped.h"
#include "test.h"

enum { THREADS = 8, HALF_LIFE_S = 1800, STEPS = 2000 };

/* Stands in for the system's function in this whole program, so that hours can pass. */
static atomic_int skipped_s;

int clock_gettime(clockid_t id, struct timespec *out)
{
    int rv = (int)syscall(SYS_clock_gettime, id, out);
    out->tv_sec += id != CLOCK_REALTIME ? atomic_load(&skipped_s) : 0;
    return rv;
}

/* The identity service. Its tokens last for an hour, and its clock is years behind. */
static struct {
    int status; /* of its answers; 0: it is down */
    unsigned asked, issued;
} service;

static int log_in(const void *arg, struct login *l, struct err *err)
{
    (void)arg;
    service.asked++;
    l->status = service.status;
    if (l->status != 201) {
        return err_set(err, l->status == 0 ? TSR_ECONNECT : TSR_EFORBIDDEN, "played");
    }
    l->about = json_pack("{s:s,s:s}", "issued_at", "2020-01-01T00:00:00.000000Z", "expires_at",
                         "2020-01-01T01:00:00.000000Z");
    return asprintf(&l->token, "token%u", ++service.issued) > 0 ? 0 : TSR_ENOMEM;
}

static const struct login_way way = {.run = log_in};

/* The process remembers refusals, so each test has a user of its own. */
static json_t *new_user(void)
{
    static int users;
    service.status = 201;
    service.asked = service.issued = 0;
    return json_pack("{s:s,s:o,s:s}", "auth_url", "https://keystone/v3", "username",
                     json_sprintf("user%d", ++users), "password", "secret");
}

static struct shared_token *begin(const json_t *cloud, struct token_copy *copy)
{
    int status = 0;
    struct shared_token *t = shared_token_new(cloud);
    check_ok(shared_token_begin(t, way, &status, &(struct err){0}));
    shared_token_take(t, way, copy);
    return t;
}

struct request {
    pthread_t thread;
    struct shared_token *token;
    struct token_copy copy;
    int rv;
};

static void *meet_401(void *arg)
{
    struct request *r = arg;
    r->rv = shared_token_replace(r->token, way, &r->copy, &(struct err){0});
    return NULL;
}

static void all_meet_401(int status, int expected, const char *token)
{
    static struct request requests[THREADS];
    json_auto_t *cloud = new_user();
    struct token_copy copy;
    struct shared_token *t = begin(cloud, &copy);
    service.status = status;
    for (size_t i = 0; i < THREADS; i++) {
        requests[i] = (struct request){.token = t, .copy = copy};
        check_ok(pthread_create(&requests[i].thread, NULL, meet_401, &requests[i]));
    }
    for (size_t i = 0; i < THREADS; i++) {
        check_ok(pthread_join(requests[i].thread, NULL));
        check_code(requests[i].rv, expected);
        assert_string_equal(requests[i].copy.text, token);
    }
    check_int(service.asked, 2);
    check_int(shared_token_has_ended(t), expected == TSR_EUNAUTHORIZED);
    shared_token_free(t);
}

static void threads_share_one_login_and_its_result(void **state)
{
    (void)state;
    all_meet_401(201, 0, "token2");
    all_meet_401(401, TSR_EUNAUTHORIZED, "token1");
    all_meet_401(403, TSR_EUNAUTHORIZED, "token1");
    all_meet_401(404, TSR_EUNAVAILABLE, "token1");
    all_meet_401(429, TSR_EUNAVAILABLE, "token1");
    all_meet_401(503, TSR_EUNAVAILABLE, "token1");
    all_meet_401(0, TSR_EUNAVAILABLE, "token1");
}

static void a_token_is_replaced_after_half_of_its_life(void **state)
{
    (void)state;
    json_auto_t *cloud = new_user();
    struct token_copy copy;
    struct shared_token *t = begin(cloud, &copy);
    skipped_s += HALF_LIFE_S / 2;
    shared_token_take(t, way, &copy);
    assert_string_equal(copy.text, "token1");
    skipped_s += HALF_LIFE_S / 2;
    shared_token_take(t, way, &copy);
    assert_string_equal(copy.text, "token2");
    shared_token_free(t);
}

static void early_renewal_fails_with(int status)
{
    json_auto_t *cloud = new_user();
    struct token_copy copy;
    struct shared_token *t = begin(cloud, &copy);
    struct token_copy from_before = copy;
    service.status = status;
    skipped_s += HALF_LIFE_S;
    shared_token_take(t, way, &copy);
    shared_token_take(t, way, &copy);
    assert_string_equal(copy.text, "token1");
    check_int(service.asked, 2);
    service.status = 201;
    check_ok(shared_token_replace(t, way, &from_before, &(struct err){0}));
    check_ok(shared_token_replace(t, way, &copy, &(struct err){0}));
    assert_string_equal(copy.text, "token2");
    skipped_s += HALF_LIFE_S;
    shared_token_take(t, way, &copy);
    assert_string_equal(copy.text, "token3");
    shared_token_free(t);
}

static void a_failed_early_renewal_costs_nothing(void **state)
{
    (void)state;
    static const int answers[] = {0, 400, 401, 403, 404, 429, 503};
    for (size_t i = 0; i < array_len(answers); i++) {
        early_renewal_fails_with(answers[i]);
    }
}

static void a_login_follows_a_proxys_404(void **state)
{
    (void)state;
    json_auto_t *cloud = new_user();
    struct token_copy copy;
    struct shared_token *t = begin(cloud, &copy);
    service.status = 404;
    check_code(shared_token_replace(t, way, &copy, &(struct err){0}), TSR_EUNAVAILABLE);
    service.status = 201;
    check_ok(shared_token_replace(t, way, &copy, &(struct err){0}));
    shared_token_free(t);
}

static void a_changed_password_is_tried_twice_for_all_tokens(void **state)
{
    (void)state;
    json_auto_t *cloud = new_user();
    struct token_copy copy, other_copy;
    struct shared_token *t = begin(cloud, &copy), *other = begin(cloud, &other_copy);
    service.status = 401;
    service.asked = 0;
    skipped_s += HALF_LIFE_S;
    shared_token_take(t, way, &copy);
    shared_token_take(other, way, &other_copy);
    check_int(service.asked, 1);
    check_code(shared_token_replace(t, way, &copy, &(struct err){0}), TSR_EUNAUTHORIZED);
    check_code(shared_token_replace(other, way, &other_copy, &(struct err){0}), TSR_EUNAUTHORIZED);
    check_int(service.asked, 2);
    shared_token_free(t);
    shared_token_free(other);
}

static void a_refused_password_is_not_sent_for_another_token(void **state)
{
    (void)state;
    json_auto_t *cloud = new_user(), *other_scope = json_deep_copy(cloud);
    struct token_copy copy, other_copy;
    check_ok(json_set_str(other_scope, "project_name", "other"));
    struct shared_token *t = begin(cloud, &copy), *other = begin(other_scope, &other_copy);
    service.status = 401;
    check_code(shared_token_replace(t, way, &copy, &(struct err){0}), TSR_EUNAUTHORIZED);
    check_code(shared_token_replace(other, way, &other_copy, &(struct err){0}), TSR_EUNAUTHORIZED);
    check_int(service.asked, 3);
    shared_token_free(t);
    shared_token_free(other);
}

static void a_first_login_is_made_once(void **state)
{
    (void)state;
    for (int answer = 201; answer <= 401; answer += 200) {
        json_auto_t *cloud = new_user();
        struct shared_token *t = shared_token_new(cloud);
        service.status = answer;
        for (int round = 0; round < 2; round++) {
            int status = 0;
            check_code(shared_token_begin(t, way, &status, &(struct err){0}),
                       answer == 201 ? 0 : TSR_EFORBIDDEN);
            check_int(status, answer);
        }
        check_int(service.asked, 1);
        shared_token_free(t);
    }
}

static void a_bare_token_is_not_prolonged_but_gets_a_second_try(void **state)
{
    (void)state;
    json_auto_t *cloud = new_user();
    struct token_copy copy;
    struct err err = {0};
    check_ok(json_set_str(cloud, "auth_type", "v3token"));
    check_ok(json_set_str(cloud, "token", "brought"));
    struct shared_token *t = begin(cloud, &copy);
    skipped_s += 2 * HALF_LIFE_S;
    shared_token_take(t, way, &copy);
    check_int(service.asked, 1);
    check_ok(shared_token_replace(t, way, &copy, &err));
    check(!shared_token_has_ended(t));
    check_code(shared_token_give_up(t, &err), TSR_EUNAUTHORIZED);
    assert_non_null(strstr(err.msg, "the token has expired"));
    check(shared_token_has_ended(t));
    shared_token_free(t);
}

/* Requests take tokens and meet 401 in any order, while the service comes and goes. */
static void play(unsigned seed)
{
    static const int answers[] = {201, 201, 404, 0, 503, 429};
    static struct token_copy copies[3];
    json_auto_t *cloud = new_user();
    struct shared_token *t = begin(cloud, &copies[0]);
    unsigned asked_until_refused = 0;
    copies[1] = copies[2] = copies[0];
    for (unsigned step = 0; step < STEPS; step++) {
        struct token_copy *copy = &copies[rand_r(&seed) % 3], before = *copy;
        unsigned asked = service.asked;
        service.status = rand_r(&seed) % 300 == 0 ? 401 : answers[rand_r(&seed) % 6];
        skipped_s += rand_r(&seed) % (HALF_LIFE_S / 2);
        bool is_early = rand_r(&seed) % 2 == 0;
        if (is_early) {
            shared_token_take(t, way, copy);
        } else if (shared_token_replace(t, way, copy, &(struct err){0}) == 0) {
            assert_string_not_equal(copy->text, before.text);
        }
        check_int(strtol(copy->text + strlen("token"), NULL, 10), service.issued);
        assert_true(service.asked <= asked + 1);
        assert_true(asked_until_refused == 0 || service.asked == asked_until_refused);
        if (service.status == 401 && service.asked > asked && !is_early) {
            asked_until_refused = service.asked;
        }
    }
    shared_token_free(t);
}

static void no_login_follows_a_refusal_in_any_order_of_events(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 10; seed++) {
        play(seed);
    }
}

TEST_MAIN(cmocka_unit_test(threads_share_one_login_and_its_result),
          cmocka_unit_test(a_token_is_replaced_after_half_of_its_life),
          cmocka_unit_test(a_failed_early_renewal_costs_nothing),
          cmocka_unit_test(a_login_follows_a_proxys_404),
          cmocka_unit_test(a_changed_password_is_tried_twice_for_all_tokens),
          cmocka_unit_test(a_refused_password_is_not_sent_for_another_token),
          cmocka_unit_test(a_first_login_is_made_once),
          cmocka_unit_test(a_bare_token_is_not_prolonged_but_gets_a_second_try),
          cmocka_unit_test(no_login_follows_a_refusal_in_any_order_of_events))
