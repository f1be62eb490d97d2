/* Tokens of an external Keystone: what it is asked, what is remembered and for how long, and what
 * happens when it does not answer as it should. */
#include "played_keystone.h"

#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include <sys/stat.h>
#include <unistd.h>

enum { CACHE_MS = 60000, TIMEOUT_MS = 5000, ALLOW_EXPIRED_MS = 100000 };

static struct sim *sim;
static struct loop *loop;
static struct keystone *k;
static struct keystone_options options;
static const char *secret_file;

static void write_secret(const char *text, mode_t mode)
{
    FILE *f = fopen(secret_file, "w");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
    check_int(chmod(secret_file, mode), 0);
}

static int setup(void **state)
{
    struct err err = {0};
    (void)state;
    sim = sim_new(1);
    loop = sim_loop_new(sim, 1);
    ks_open(loop);
    secret_file = test_path(test_dir(), "secret");
    write_secret("first secret\nsecond line", 0600);
    options = (struct keystone_options){.loop = loop,
                                        .pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                        .url = "https://keystone:5000/",
                                        .ca_file = "",
                                        .username = "tessera",
                                        .password_file = secret_file,
                                        .user_domain = "Default",
                                        .project = "service",
                                        .project_domain = "Default",
                                        .appcred_id = "",
                                        .appcred_secret_file = "",
                                        .cache_ms = CACHE_MS,
                                        .timeout_ms = TIMEOUT_MS,
                                        .allow_expired_ms = ALLOW_EXPIRED_MS};
    check_ok(keystone_new(&options, &k, &err));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    sim_run_for(sim, 10000);
    keystone_free(k);
    ks_close();
    sim_free(sim);
    return 0;
}

/* Keystone knows that token from now on, for so long. */
static void issue(const char *token, const char *role, int64_t seconds)
{
    json_object_set_new(ks.tokens, token,
                        json_pack("{s:{s:s,s:s},s:{s:s},s:[{s:s}],s:s}", "user", "id", token,
                                  "name", "n", "project", "id", "p1", "roles", "name", role,
                                  "expires_at", time_in(seconds)));
}

struct asked {
    struct keystone_check check;
    bool done;
    int status;
};

static void asked_cb(struct keystone_check *check, int status)
{
    struct asked *a = check->arg;
    check(!a->done);
    a->done = true;
    a->status = status;
}

/* TSR_EAGAIN: Keystone is asked; settle() waits for that. */
static int ask(struct asked *a, const char *token, const char *service)
{
    *a = (struct asked){.check = {.loop = loop,
                                  .token = token,
                                  .service_token = service,
                                  .method = "GET",
                                  .path = "/v2/images",
                                  .cb = asked_cb}};
    a->check.arg = a;
    return keystone_check(k, &a->check);
}

static int settle(struct asked *a, int status)
{
    if (status == TSR_EAGAIN) {
        sim_run_for(sim, 100);
        check(a->done);
        status = a->status;
    }
    free(a->check.other_roles);
    a->check.other_roles = NULL;
    return status;
}

static int answer(const char *token, const char *service)
{
    struct asked a;
    return settle(&a, ask(&a, token, service));
}

static void a_token_is_asked_about_once(void **state)
{
    (void)state;
    struct asked a;
    issue("t", "member", 3600);
    json_array_append_new(json_arr(json_object_get(ks.tokens, "t"), "roles"),
                          json_pack("{s:s}", "name", "auditor"));
    check_code(ask(&a, "t", NULL), TSR_EAGAIN);
    sim_run_for(sim, 100);
    check_ok(a.status);
    check_str(a.check.caller.user_id, "t");
    check_str(a.check.caller.project_id, "p1");
    check_int(a.check.caller.roles, ROLE_MEMBER | ROLE_READER);
    check_str(a.check.caller.other_roles, "auditor\n");
    free(a.check.other_roles);
    check_ok(ask(&a, "t", NULL)); /* at once */
    check_str(a.check.caller.user_id, "t");
    check_str(a.check.caller.other_roles, "auditor\n");
    free(a.check.other_roles);
    check_int(ks.looked_up, 1);
    check_int(ks.logins, 1);
    check_str(ks.secret, "first secret");
    sim_run_for(sim, CACHE_MS - 200);
    check_ok(answer("t", NULL));
    check_int(ks.looked_up, 1);
    sim_run_for(sim, 200);
    check_ok(answer("t", NULL));
    check_int(ks.looked_up, 2);
    check_int(ks.logins, 1);
}

static void a_token_of_any_length_is_asked_about_whole(void **state)
{
    (void)state;
    char token[65] = "";
    for (size_t size = 1; size < sizeof(token); size++) {
        token[size - 1] = 't';
        issue(token, "member", 3600);
        check_ok(answer(token, NULL));
    }
}

static void a_token_is_not_remembered_past_its_end(void **state)
{
    (void)state;
    issue("t", "member", 10);
    check_ok(answer("t", NULL));
    sim_run_for(sim, 8000);
    check_ok(answer("t", NULL));
    sim_run_for(sim, 2500);
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    check_int(ks.looked_up, 2);
}

static bool comes_with_service(const char *service)
{
    struct asked a = {.check = {.loop = loop,
                                .token = "t",
                                .service_token = service,
                                .method = "GET",
                                .path = "/v2/images",
                                .asks_service = true,
                                .cb = asked_cb,
                                .arg = &a}};
    check_ok(settle(&a, keystone_check(k, &a.check)));
    return a.check.caller.with_service;
}

static void keystones_word_counts_if_this_clock_is_ahead(void **state)
{
    (void)state;
    ks.ahead_s = -7200;
    issue("t", "member", 10);
    issue("svc", "service", 3600);
    check_ok(answer("t", NULL));
    check(comes_with_service("svc"));
    check_int(ks.looked_up, 3);
    check_int(ks.logins, 1);
    sim_run_for(sim, 10000);
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
}

static void a_clock_that_is_behind_extends_no_token(void **state)
{
    ks.ahead_s = 36000;
    a_token_is_not_remembered_past_its_end(state);
}

static void a_refusal_is_remembered_for_ten_seconds(void **state)
{
    (void)state;
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    issue("t", "member", 3600); /* Keystone's hosts were not of one mind */
    sim_run_for(sim, KEYSTONE_BAD_MS - 500);
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    check_int(ks.looked_up, 1);
    sim_run_for(sim, 500);
    check_ok(answer("t", NULL));
}

static void who_asks_at_once_waits_for_one_answer(void **state)
{
    (void)state;
    struct asked a[3], other;
    issue("t", "member", 3600);
    for (size_t i = 0; i < 3; i++) {
        check_code(ask(&a[i], "t", NULL), TSR_EAGAIN);
    }
    check_code(ask(&other, "u", NULL), TSR_EAGAIN);
    sim_run_for(sim, 100);
    for (size_t i = 0; i < 3; i++) {
        check(a[i].done);
        check_ok(a[i].status);
    }
    check_code(other.status, TSR_EUNAUTHORIZED);
    check_int(ks.looked_up, 2);
    check_int(ks.logins, 1);
}

static void texts_that_are_no_tokens_are_refused_unasked(void **state)
{
    (void)state;
    struct asked a;
    check_code(ask(&a, "", NULL), TSR_EUNAUTHORIZED);
    check_code(ask(&a, "a b", NULL), TSR_EUNAUTHORIZED);
    check_code(answer("t", "a b"), TSR_EUNAUTHORIZED); /* as if there were no service */
    check_int(ks.looked_up, 1);
}

static void a_service_acts_with_a_token_that_has_ended_lately(void **state)
{
    (void)state;
    issue("t", "member", 10);
    issue("svc", "service", 100000);
    issue("user", "member", 100000);
    sim_run_for(sim, 20000);
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    check_code(answer("t", "user"), TSR_EUNAUTHORIZED); /* it is no service's */
    check_code(answer("t", "nobody"), TSR_EUNAUTHORIZED);
    check_ok(answer("t", "svc"));
    check_ok(answer("t", "svc"));
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    check_code(answer("none", "svc"), TSR_EUNAUTHORIZED);
    sim_run_for(sim, ALLOW_EXPIRED_MS - 9000);
    check_code(answer("t", "svc"), TSR_EUNAUTHORIZED); /* longer ago than is allowed */
}

static void a_service_token_is_looked_up_only_if_it_matters(void **state)
{
    (void)state;
    issue("t", "member", 3600);
    issue("svc", "service", 3600);
    check_ok(answer("t", "svc"));
    check_int(ks.looked_up, 1);
    check(comes_with_service("svc"));
    check(!comes_with_service("t"));
    check(!comes_with_service("nobody"));
    check(!comes_with_service(NULL));
}

static void access_rules_bind_users_and_no_services(void **state)
{
    (void)state;
    issue("t", "member", 3600);
    issue("svc", "service", 3600);
    json_object_set_new(json_object_get(ks.tokens, "t"), "application_credential",
                        json_pack("{s:s,s:[{s:s,s:s,s:s}]}", "id", "a", "access_rules", "service",
                                  "image", "method", "GET", "path", "/v2/tasks"));
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    check_ok(answer("t", "svc"));
    check_int(ks.looked_up, 2);
}

static void an_answer_about_another_token_decides_nothing(void **state)
{
    (void)state;
    static char too_long[TOKEN_TEXT_MAX + 100];
    memset(too_long, 't', sizeof(too_long) - 1);
    const char *const others[] = {"other", "T", "tt", too_long};
    char text[ERR_MSG_SIZE];
    issue("t", "member", 3600);
    for (size_t i = 0; i < array_len(others); i++) {
        ks.named = others[i];
        check_code(answer("t", NULL), TSR_EUNAVAILABLE);
        check_code(answer("unknown", NULL), TSR_EUNAVAILABLE);
        check(!keystone_works(k, text, sizeof(text)));
        check(strstr(text, "is about another token") != NULL);
    }
    ks.named = "t";
    check_ok(answer("t", NULL));
    ks.named = NULL;
    check_code(answer("unknown", NULL), TSR_EUNAUTHORIZED);
    check_int(ks.looked_up, 2 * array_len(others) + 2);
}

/* --- the service user ----------------------------------------------------------------------- */

static void a_service_token_that_is_refused_is_renewed_once(void **state)
{
    (void)state;
    char text[ERR_MSG_SIZE];
    issue("t", "member", 3600);
    check_ok(answer("t", NULL));
    write_secret("new secret", 0600);
    ks.logins++; /* Keystone knows the old token no more */
    check_code(answer("u", NULL), TSR_EUNAUTHORIZED);
    check_int(ks.logins, 3);
    check_str(ks.secret, "new secret");
    ks.forgetful = true;
    check_code(answer("v", NULL), TSR_EUNAVAILABLE);
    check_int(ks.logins, 4);
    check(!keystone_works(k, text, sizeof(text)));
    check_str(text, "Keystone refuses the service user's new token");
    ks.forgetful = false;
    check_code(answer("v", NULL), TSR_EUNAUTHORIZED);
    check(keystone_works(k, text, sizeof(text)));
    check_str(text, "");
}

static void the_service_token_is_renewed_before_its_end(void **state)
{
    (void)state;
    char name[16];
    static const struct {
        int64_t life_s, kept_s; /* a minute before the end, or in the last quarter */
    } lives[] = {{3600, 3540}, {240, 180}, {100, 75}};
    for (size_t i = 0; i < array_len(lives); i++) {
        ks.service_life_s = lives[i].life_s;
        ks.forgetful = false;
        unsigned before = ks.logins;
        if (i > 0) {
            sim_run_for(sim, 3600 * 1000);
        }
        snprintf(name, sizeof(name), "a%zu", i);
        check_code(answer(name, NULL), TSR_EUNAUTHORIZED);
        check_int(ks.logins, before + 1);
        sim_run_for(sim, (uint64_t)lives[i].kept_s * 1000 - 3000);
        snprintf(name, sizeof(name), "b%zu", i);
        check_code(answer(name, NULL), TSR_EUNAUTHORIZED);
        check_int(ks.logins, before + 1);
        sim_run_for(sim, 3000);
        snprintf(name, sizeof(name), "c%zu", i);
        check_code(answer(name, NULL), TSR_EUNAUTHORIZED);
        check_int(ks.logins, before + 2);
    }
}

static void each_trouble_has_its_sentence(void **state)
{
    (void)state;
    static const struct {
        int fails, status, login_status;
        const char *body, *text;
    } troubles[] = {
        {.fails = TSR_ECONNECT, .text = "Keystone cannot be reached: no way there"},
        {.login_status = 403, .text = "Keystone refuses the service user's login (HTTP 403)"},
        {.login_status = 300,
         .text = "Keystone's answer to the service user's login has no token (HTTP 300)"},
        {.status = 500, .text = "Keystone answers HTTP 500"},
        {.status = 403,
         .text = "Keystone lets the service user check no tokens (HTTP 403): it needs the role "
                 "service or admin"},
        {.status = 499,
         .text = "Keystone's answer to the check of a token is not understood (HTTP 499)"},
        {.status = 200, .body = "<html>", .text = "what Keystone says of a token cannot be read"},
    };
    char text[ERR_MSG_SIZE];
    issue("t", "member", 3600);
    for (size_t i = 0; i < array_len(troubles); i++) {
        ks.fails = troubles[i].fails;
        ks.status = troubles[i].status;
        ks.body = troubles[i].body;
        ks.login_status = troubles[i].login_status;
        if (ks.status == 0) {
            sim_run_for(sim, SERVICE_LIFE_S * 1000); /* a login is needed */
        }
        issue("t", "member", 3600);
        check_code(answer("t", NULL), TSR_EUNAVAILABLE);
        check(!keystone_works(k, text, sizeof(text)));
        check_str(text, troubles[i].text);
        ks.fails = ks.status = ks.login_status = 0;
        check_ok(answer("t", NULL)); /* the failure is not remembered */
        check(keystone_works(k, text, sizeof(text)));
        sim_run_for(sim, CACHE_MS);
    }
    write_secret("secret", 0604);
    sim_run_for(sim, SERVICE_LIFE_S * 1000);
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    check(!keystone_works(k, text, sizeof(text)));
    check(strstr(text, "holds a secret and is open to everybody: chmod o-rwx ") != NULL);
}

static bool works(void)
{
    char text[ERR_MSG_SIZE];
    return keystone_works(k, text, sizeof(text));
}

static void probes_for(unsigned seconds)
{
    for (unsigned s = 0; s < seconds; s += 5) {
        keystone_probe(k);
        sim_run_for(sim, 5000);
    }
}

static void only_an_idle_host_probes(void **state)
{
    (void)state;
    probes_for(600);
    check_int(ks.logins, 1);
    assert_in_range(ks.looked_up, 9, 10);
    ks.looked_up = 0;
    for (unsigned i = 0; i < 20; i++) {
        check_code(answer("unknown", NULL), TSR_EUNAUTHORIZED);
        probes_for(30);
    }
    check_int(ks.looked_up, 20);
}

static void a_probe_notices_an_outage_and_its_end(void **state)
{
    (void)state;
    probes_for(5);
    ks.fails = TSR_ECONNECT;
    probes_for(70);
    check(!works());
    ks.fails = 0;
    probes_for(20);
    check(works());
}

static void a_refused_probe_waits_for_a_new_password_or_an_operator(void **state)
{
    (void)state;
    ks.login_status = 401;
    probes_for(3600);
    check(!works());
    check_int(ks.refused, 1);
    keystone_probe_again(k);
    probes_for(3600);
    check_int(ks.refused, 2);
    write_secret("also wrong", 0600);
    probes_for(3600);
    check_int(ks.refused, 3);
    ks.login_status = 0;
    write_secret("right", 0600);
    probes_for(5);
    check(works());
}

/* A client with a new token comes each second. Returns after how many the password is sent. */
static unsigned seconds_to_next_try(void)
{
    unsigned seconds = 0;
    for (unsigned refused = ks.refused; ks.refused == refused && seconds < 3600; seconds++) {
        sim_run_for(sim, 900);
        keystone_probe(k);
        check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    }
    return seconds;
}

static void clients_retry_a_refused_password_later_and_later(void **state)
{
    (void)state;
    static const unsigned pauses_s[] = {1, 60, 120, 240, 480, 900, 900};
    ks.login_status = 401;
    for (size_t i = 0; i < array_len(pauses_s); i++) {
        assert_in_range(seconds_to_next_try(), pauses_s[i], pauses_s[i] + 1);
    }
    check_int(ks.refused, array_len(pauses_s));
    probes_for(86400); /* the clients have left */
    check_int(ks.refused, array_len(pauses_s));
    ks.login_status = 0; /* the 401 was a passing one */
    check_code(answer("u", NULL), TSR_EUNAUTHORIZED);
    check(works());
    ks.logins++; /* its token is revoked, */
    ks.login_status = 401;
    check_int(seconds_to_next_try(), 1);
    assert_in_range(seconds_to_next_try(), 60, 61); /* the pauses start over */
}

static void a_new_password_or_a_reload_ends_the_pause(void **state)
{
    (void)state;
    ks.login_status = 401;
    for (unsigned round = 0; round < 3; round++) {
        check_int(seconds_to_next_try(), 1);
        assert_in_range(seconds_to_next_try(), 60, 61);
        if (round == 0) {
            write_secret("also wrong", 0600);
        } else {
            keystone_probe_again(k);
        }
    }
    check_int(ks.refused, 6);
}

static void the_warning_says_when_the_next_try_is(void **state)
{
    (void)state;
    char first[ERR_MSG_SIZE], later[ERR_MSG_SIZE], when[TIME_TEXT] = "";
    int64_t at_us = 0;
    ks.login_status = 401;
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    check(!keystone_works(k, first, sizeof(first)));
    check(strstr(first, "or run `systemctl reload tesserad`") != NULL);
    check_int(sscanf(strstr(first, " after "), " after %20s", when), 1);
    check_ok(time_parse(when, &at_us));
    sim_run_for(sim, (uint64_t)(at_us - loop_wall_us(loop)) / 1000 - 1500);
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    check(!keystone_works(k, later, sizeof(later)));
    check_str(later, first);
    check_int(ks.refused, 1);
    sim_run_for(sim, 1400);
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    check_int(ks.refused, 2);
}

static void an_outage_does_not_use_up_a_try(void **state)
{
    (void)state;
    ks.login_status = 401;
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    sim_run_for(sim, 60000);
    ks.fails = TSR_ECONNECT;
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    ks.fails = 0;
    probes_for(600);
    check_int(ks.refused, 1);
    ks.login_status = 0;
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
}

static unsigned draw(unsigned count)
{
    unsigned number;
    loop_random(loop, &number, sizeof(number));
    return number % count;
}

/* A client is served whenever a try is due and would succeed. Nothing else sends the password. */
static void any_history_keeps_the_pauses(void **state)
{
    (void)state;
    uint64_t pause_ms = 0, due_ms = 0;
    char text[16];
    for (unsigned step = 0; step < 5000; step++) {
        unsigned refused = ks.refused, logins = ks.logins, event = draw(16);
        snprintf(text, sizeof(text), "s%u", step);
        sim_run_for(sim, 1000 * (uint64_t)(draw(2) != 0 ? draw(400) : draw(10)) + 1);
        uint64_t now = loop_now_ms(loop);
        bool client = event >= 8, may = pause_ms == 0 || (client && now + 200 >= due_ms);
        if (event == 0) {
            ks.login_status = ks.login_status == 0 ? 401 : 0;
            logins = ++ks.logins; /* which revokes its token */
        } else if (event == 1) {
            write_secret(text, 0600);
            pause_ms = 0;
        } else if (event == 2) {
            keystone_probe_again(k);
            pause_ms = 0;
        } else if (!client) {
            probes_for(5);
        } else if (answer(text, NULL) == TSR_EUNAVAILABLE) {
            check(ks.login_status != 0 || (pause_ms != 0 && now < due_ms + 200));
        }
        check(ks.refused - refused + ks.logins - logins <= (may ? 1 : 0));
        if (ks.refused != refused) {
            due_ms = now + backoff_next(&pause_ms, 60000, 900000);
        } else if (ks.logins != logins) {
            pause_ms = 0;
        }
    }
    check(ks.refused > 100);
}

static void a_dead_trust_is_no_outage_but_a_missing_role_is(void **state)
{
    (void)state;
    ks.forbidden = "dead";
    check_code(answer("dead", NULL), TSR_EUNAUTHORIZED);
    check(works());
    issue("valid", "member", 3600);
    ks.forbidden = "valid";
    check_code(answer("valid", NULL), TSR_EUNAVAILABLE);
    probes_for(600); /* the service user may check its own token, which proves nothing here */
    check(!works());
}

static unsigned warnings, notices;

static void count_lines(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    if (strstr(line, " keystone ") != NULL) {
        *(level == LOG_WARN ? &warnings : &notices) += 1;
    }
}

/* Each check of a token meets it, and the log must stay readable. */
static void trouble_is_logged_when_it_begins_and_once_a_minute(void **state)
{
    (void)state;
    enum { MINUTES = 3 };
    issue("t", "member", 3600);
    check_ok(answer("t", NULL));
    warnings = notices = 0;
    log_set_sink(count_lines, NULL);
    for (unsigned times = 1; times <= 2; times++) {
        ks.fails = TSR_ECONNECT;
        for (unsigned second = 0; second < MINUTES * 60 + 30; second++) {
            check_code(answer("u", NULL), TSR_EUNAVAILABLE);
            sim_run_for(sim, 900);
        }
        check_int(warnings, times * (1 + MINUTES));
        check_int(notices, times - 1);
        ks.fails = 0;
        for (unsigned i = 0; i < 3; i++) {
            check_code(answer("u", NULL), TSR_EUNAUTHORIZED);
            sim_run_for(sim, KEYSTONE_BAD_MS);
        }
        check_int(notices, times); /* it works again */
    }
    log_set_sink(NULL, NULL);
}

/* Each new one would cost both sides a handshake. */
static void connections_are_kept_for_the_next_call(void **state)
{
    (void)state;
    char token[16];
    for (unsigned i = 0; i < 40; i++) {
        snprintf(token, sizeof(token), "t%u", i);
        check_code(answer(token, NULL), TSR_EUNAUTHORIZED);
    }
    check_int(ks.looked_up, 40);
    check_int(ks.connections, 1);
}

static void an_application_credential_logs_in_too(void **state)
{
    (void)state;
    struct err err = {0};
    struct keystone *first = k;
    options.appcred_id = "a1";
    options.appcred_secret_file = options.password_file;
    options.password_file = "/nowhere";
    check_ok(keystone_new(&options, &k, &err));
    ks.login_status = 401; /* its refusals lock nothing, so each client tries */
    check_code(answer("t", NULL), TSR_EUNAVAILABLE);
    ks.login_status = 0;
    check_code(answer("t", NULL), TSR_EUNAUTHORIZED);
    check_str(ks.secret, "first secret");
    keystone_free(k);
    k = first;
}

static void what_cannot_work_is_refused_at_the_start(void **state)
{
    (void)state;
    static const char *const bad[] = {"keystone:5000",         "ftp://keystone",
                                      "https://u:p@keystone",  "https://keystone/?a=b",
                                      "https://keystone/v3#x", ""};
    static const char *const good[] = {"http://keystone", "https://keystone/v3",
                                       "https://keystone/identity/v3///"};
    static const char *const bases[] = {"http://keystone/v3", "https://keystone/v3",
                                        "https://keystone/identity/v3"};
    struct keystone *other = NULL;
    struct err err = {0};
    for (size_t i = 0; i < array_len(bad); i++) {
        options.url = bad[i];
        check_code(keystone_new(&options, &other, &err), TSR_EINVAL);
        check_str(err.msg, "keystone_url is not an http or https URL");
    }
    for (size_t i = 0; i < array_len(good); i++) {
        options.url = good[i];
        check_ok(keystone_new(&options, &other, &err));
        check_str(other->base, bases[i]);
        keystone_free(other);
    }
    write_secret("x", 0644);
    check_code(keystone_new(&options, &other, &err), TSR_EINVAL);
    check_int(unlink(secret_file), 0);
    check_code(keystone_new(&options, &other, &err), TSR_EINVAL);
    check(strstr(err.msg, "cannot be read") != NULL);
}

/* Keystone hangs: whoever waits longer than a check may take is answered without asking. */
static void a_queue_is_no_longer_than_one_time_out(void **state)
{
    (void)state;
    struct asked first, second;
    issue("t", "member", 3600);
    check_ok(answer("t", NULL));
    sim_pool_delay(options.pool, (TIMEOUT_MS + 1000) * 1000, (TIMEOUT_MS + 1000) * 1000);
    unsigned before = ks.looked_up;
    check_code(ask(&first, "u", NULL), TSR_EAGAIN);
    check_code(ask(&second, "v", NULL), TSR_EAGAIN);
    sim_run_for(sim, 3 * TIMEOUT_MS);
    check_code(first.status, TSR_EUNAVAILABLE);
    check_code(second.status, TSR_EUNAVAILABLE);
    check_int(ks.looked_up, before);
    keystone_stop(k);
    check_code(ask(&first, "w", NULL), TSR_EBUSY);
    check_ok(ask(&first, "t", NULL)); /* what is known is known */
}

/* One call runs at a time, and takes so long. */
static void use_one_thread(uint64_t call_ms)
{
    struct err err = {0};
    keystone_free(k);
    options.threads = 1;
    check_ok(keystone_new(&options, &k, &err));
    sim_pool_delay(options.pool, call_ms * 1000, call_ms * 1000);
}

static void a_check_leaves_the_queue_at_its_deadline_and_no_sooner(void **state)
{
    (void)state;
    struct asked first, second, third;
    char text[3 * ERR_MSG_SIZE];
    use_one_thread(TIMEOUT_MS - 1000);
    check_code(ask(&first, "t", NULL), TSR_EAGAIN);
    check_code(ask(&second, "u", NULL), TSR_EAGAIN);
    sim_run_for(sim, TIMEOUT_MS - 1500);
    check_code(ask(&third, "v", NULL), TSR_EAGAIN);
    sim_run_for(sim, 1490);
    check(first.done);
    check(!second.done);
    check(!keystone_is_overloaded(k, text, sizeof(text)));
    sim_run_for(sim, 20);
    check_code(second.status, TSR_EBUSY);
    check(keystone_is_overloaded(k, text, sizeof(text)));
    sim_run_for(sim, TIMEOUT_MS);
    check_code(third.status, TSR_EUNAUTHORIZED);
    check_int(ks.looked_up, 2);
}

static void who_joins_a_queued_look_up_has_a_time_out_of_its_own(void **state)
{
    (void)state;
    struct asked first, early, late;
    issue("u", "member", 3600);
    use_one_thread(TIMEOUT_MS - 1000);
    check_code(ask(&first, "t", NULL), TSR_EAGAIN);
    check_code(ask(&early, "u", NULL), TSR_EAGAIN);
    sim_run_for(sim, TIMEOUT_MS - 1500);
    check_code(ask(&late, "u", NULL), TSR_EAGAIN);
    sim_run_for(sim, 1510);
    check_code(early.status, TSR_EBUSY);
    check(!late.done);
    sim_run_for(sim, TIMEOUT_MS);
    check_ok(settle(&late, TSR_EAGAIN));
}

static void each_look_up_of_a_check_has_a_whole_time_out(void **state)
{
    (void)state;
    struct asked a;
    issue("ended", "member", -10);
    issue("nova", "service", 3600);
    use_one_thread(TIMEOUT_MS - 1000);
    check_code(ask(&a, "ended", "nova"), TSR_EAGAIN);
    sim_run_for(sim, 3 * TIMEOUT_MS);
    check_ok(settle(&a, TSR_EAGAIN));
}

static void a_thousand_may_wait_and_no_more(void **state)
{
    (void)state;
    static struct asked waiting[KEYSTONE_WAITING_MAX + 1];
    for (size_t i = 0; i < KEYSTONE_WAITING_MAX; i++) {
        check_code(ask(&waiting[i], "t", NULL), TSR_EAGAIN);
    }
    check_code(ask(&waiting[KEYSTONE_WAITING_MAX], "t", NULL), TSR_EBUSY);
    sim_run_for(sim, 1000);
    for (size_t i = 0; i < KEYSTONE_WAITING_MAX; i++) {
        check(waiting[i].done);
    }
    check_code(ask(&waiting[0], "u", NULL), TSR_EAGAIN);
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
static void the_warning_quotes_keystones_reason(void **state)
{
    (void)state;
    char text[3 * ERR_MSG_SIZE];
    ks.login_status = 401;
    ks.login_reason = "The password\nis expired.";
    probes_for(60);
    check(!keystone_works(k, text, sizeof(text)));
    check(strstr(text, "Keystone says: \"The password is expired.\"") != NULL);
    json_auto_t *report = json_object();
    keystone_probe_report(k, report);
    check_int(json_int(json_obj(report, "keystone"), "failed_probes", 0), 12);
    check_int(ks.refused, 1);
}

TEST_MAIN(with(the_warning_quotes_keystones_reason), with(a_token_is_asked_about_once),
          with(a_check_leaves_the_queue_at_its_deadline_and_no_sooner),
          with(who_joins_a_queued_look_up_has_a_time_out_of_its_own),
          with(each_look_up_of_a_check_has_a_whole_time_out),
          with(a_token_of_any_length_is_asked_about_whole),
          with(a_token_is_not_remembered_past_its_end),
          with(keystones_word_counts_if_this_clock_is_ahead),
          with(a_clock_that_is_behind_extends_no_token),
          with(a_refusal_is_remembered_for_ten_seconds),
          with(who_asks_at_once_waits_for_one_answer),
          with(texts_that_are_no_tokens_are_refused_unasked),
          with(a_service_acts_with_a_token_that_has_ended_lately),
          with(access_rules_bind_users_and_no_services),
          with(an_answer_about_another_token_decides_nothing),
          with(a_service_token_is_looked_up_only_if_it_matters),
          with(a_service_token_that_is_refused_is_renewed_once),
          with(the_service_token_is_renewed_before_its_end), with(each_trouble_has_its_sentence),
          with(only_an_idle_host_probes), with(a_probe_notices_an_outage_and_its_end),
          with(a_refused_probe_waits_for_a_new_password_or_an_operator),
          with(clients_retry_a_refused_password_later_and_later),
          with(a_new_password_or_a_reload_ends_the_pause),
          with(the_warning_says_when_the_next_try_is), with(an_outage_does_not_use_up_a_try),
          with(any_history_keeps_the_pauses), with(a_dead_trust_is_no_outage_but_a_missing_role_is),
          with(trouble_is_logged_when_it_begins_and_once_a_minute),
          with(connections_are_kept_for_the_next_call), with(an_application_credential_logs_in_too),
          with(what_cannot_work_is_refused_at_the_start),
          with(a_queue_is_no_longer_than_one_time_out), with(a_thousand_may_wait_and_no_more))
