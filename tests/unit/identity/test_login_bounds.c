/* How long passwords may be, how failures are counted, and whom old keys and credentials serve. */
#include "fixture.h"

#include <dlfcn.h>
#include <openssl/evp.h>

#include "identity/internal.h"

static struct world w;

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

/* --- passwords ----------------------------------------------------------------------------------
 */

static char hashed[PASSWORD_TEXT_MAX];

static void hash_cb(struct identity_hash *req, int status, const char *text)
{
    check_int((status == 0), (text != NULL));
    *(int *)req->arg = status;
    snprintf(hashed, sizeof(hashed), "%s", text != NULL ? text : "");
}

static int hash(const char *password)
{
    int status = 1;
    struct identity_hash req = {
        .loop = &w.loop.loop, .password = password, .cb = hash_cb, .arg = &status};
    identity_hash_start(w.identity, &req);
    check_int(status, 1); /* the answer comes later */
    pump(&w);
    return status;
}

static int login_with_password(const char *password)
{
    static char body[2 * PASSWORD_BYTES_MAX];
    struct login_probe p;
    snprintf(body, sizeof(body),
             "{'auth':{'identity':{'methods':['password'],'password':{'user':{'id':'%s',"
             "'password':'%s'}}}}}",
             w.admin, password);
    return login(&w, &p, body);
}

static void passwords_have_up_to_4096_bytes(void **state)
{
    (void)state;
    static char password[PASSWORD_BYTES_MAX + 2];
    memset(password, 'x', PASSWORD_BYTES_MAX);
    check_ok(hash(password));
    set_field(&w, "user", w.admin, "password", json_string(hashed));
    check_ok(login_with_password(password));
    password[PASSWORD_BYTES_MAX] = 'x';
    check_code(hash(password), TSR_ETOOBIG);
    check_code(login_with_password(password), TSR_EUNAUTHORIZED);
    check_ok(hash("")); /* longer ones are not taken for an empty one */
    set_field(&w, "user", w.admin, "password", json_string(hashed));
    check_code(login_with_password(password), TSR_EUNAUTHORIZED);
    check_code(login_with_password(""), TSR_EUNAUTHORIZED);
    check_ok(password_text(password, (const uint8_t *)"0123456789abcdef", hashed));
    set_field(&w, "user", w.admin, "password", json_string(hashed));
    check_code(login_with_password(password), TSR_EUNAUTHORIZED); /* however it came there */
}

static bool short_of_memory;

/* Stands in front of OpenSSL's function. */
int EVP_PBE_scrypt_ex(const char *pass, size_t passlen, const unsigned char *salt, size_t saltlen,
                      uint64_t N, uint64_t r, uint64_t p, uint64_t maxmem, unsigned char *key,
                      size_t keylen, OSSL_LIB_CTX *ctx, const char *propq)
{
    __typeof__(EVP_PBE_scrypt_ex) *real;
    void *symbol = dlsym(RTLD_NEXT, "EVP_PBE_scrypt_ex");
    memcpy(&real, &symbol, sizeof(real));
    return real(pass, passlen, salt, saltlen, N, r, p, short_of_memory ? 1 : maxmem, key, keylen,
                ctx, propq);
}

static void a_hash_that_fails_is_no_wrong_password(void **state)
{
    (void)state;
    check_ok(hash("p"));
    set_field(&w, "user", w.admin, "password", json_string(hashed));
    short_of_memory = true;
    for (unsigned i = 0; i < 30; i++) { /* so many wrong passwords would lock the user out */
        check_int(err_http_status(login_with_password("p")) / 100, 5);
    }
    short_of_memory = false;
    check_ok(login_with_password("p"));
}

/* Each character of what is stored counts, and so does its length. */
static void a_stored_hash_that_was_changed_lets_nobody_in(void **state)
{
    (void)state;
    char text[PASSWORD_TEXT_MAX + 2];
    check_ok(hash("p"));
    check_ok(password_verify("p", hashed));
    for (size_t i = 0; i < strlen(hashed); i += 9) { /* head, salt, sign between them, hash */
        snprintf(text, sizeof(text), "%s", hashed);
        text[i] = text[i] == '0' ? '1' : '0';
        check_code(password_verify("p", text), TSR_EUNAUTHORIZED);
    }
    text[0] = '\0';
    check_code(password_verify("p", text), TSR_EUNAUTHORIZED);
    snprintf(text, sizeof(text), "%s0", hashed);
    check_code(password_verify("p", text), TSR_EUNAUTHORIZED);
    snprintf(text, sizeof(text), "%.*s", (int)strlen(hashed) - 1, hashed);
    check_code(password_verify("p", text), TSR_EUNAUTHORIZED);
    check_code(password_verify("p", NULL), TSR_EUNAUTHORIZED);
}

/* --- failures -----------------------------------------------------------------------------------
 */

/* The minute begins with the first failure, and then everything is counted anew. */
static void failures_count_for_a_minute(void **state)
{
    (void)state;
    struct identity *id = w.identity;
    for (unsigned max = 1; max <= 10; max += 3) {
        uint64_t who = 100 + max, begin = 1000000;
        for (unsigned round = 0; round < 3; round++) {
            check(!failures_exceeded(id, who, max, begin));
            for (unsigned i = 0; i < max; i++) {
                check(!failures_exceeded(id, who, max, begin + 10 * i));
                failures_add(id, who, begin + 10 * i);
            }
            check(failures_exceeded(id, who, max, begin + 10 * max));
            check(!failures_exceeded(id, who, max + 1, begin + 10 * max));
            check(!failures_exceeded(id, who + 1, max, begin + 10 * max));
            check(failures_exceeded(id, who, max, begin + 59999));
            begin += 60000;
        }
    }
}

/* The table has a fixed size: the oldest counts make room, never the newest. */
static void a_flood_of_names_pushes_out_the_oldest_counts(void **state)
{
    (void)state;
    enum { FLOOD = 20000, LATEST = FAILURE_SLOTS / 8 };
    struct identity *id = w.identity;
    unsigned first = 0;
    for (uint64_t i = 1; i <= FLOOD; i++) {
        failures_add(id, i, 5000 + i);
    }
    for (uint64_t i = FLOOD - LATEST; i <= FLOOD; i++) {
        check(failures_exceeded(id, i, 1, 5000 + FLOOD));
    }
    for (uint64_t i = 1; i <= LATEST; i++) {
        first += failures_exceeded(id, i, 1, 5000 + FLOOD);
    }
    check_int(first, 0);
}

static void names_and_addresses_are_told_apart(void **state)
{
    (void)state;
    static const struct {
        const char *a, *b;
        bool same;
    } rows[] = {
        {"10.0.0.1:5", "10.0.0.1:6", true},
        {"10.0.0.1", "10.0.0.2", false},
        {"10.0.0.1", "10.0.1.1", false},
        {"10.0.0.1", "11.0.0.1", false},
        {"fd00::1", "fd00::2", true},
        {"fd00:0:0:1::1", "fd00::1", false},
        {"fd00::1", "fd01::1", false},
        {NULL, "", true},
        {"10.0.0.1", NULL, false},
        {"fd00:1:2:3:4:5:6:7", "fd00:1:2:3:f::1", true},
        {"::ffff:10.0.0.1", "10.0.0.1", true},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        bool same = failure_key_from(7, rows[i].a) == failure_key_from(7, rows[i].b);
        if (same != rows[i].same) {
            fail_msg("%s and %s", rows[i].a, rows[i].b);
        }
        check(failure_key_from(7, rows[i].a) != failure_key_from(8, rows[i].a));
    }
    check(failure_key("a", "bc") != failure_key("ab", "c"));
    check(failure_key("a", "") != failure_key("", "a"));
    check(failure_key("a", "b") == failure_key("a", "b"));
}

/* --- what tokens and credentials give -----------------------------------------------------------
 */

static int login_with_token(const char *token, struct login_probe *p)
{
    char body[1024];
    snprintf(body, sizeof(body),
             "{'auth':{'identity':{'methods':['token'],'token':{'id':'%s'}},'scope':'unscoped'}}",
             token);
    return login(&w, p, body);
}

/* Else a credential of one project would open all that its user may do. */
static void a_credentials_token_gives_no_other_token(void **state)
{
    (void)state;
    struct login_probe p;
    struct caller c;
    char text[512];
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_ok(issue(&w, &c, text));
    check_ok(login_with_token(text, &p));
    check_int(p.req.caller.scope, SCOPE_NONE);
    check_ok(
        put(&w, "appcred", "ac1",
            json_pack("{s:s,s:s,s:s,s:[s],s:s}", "name", "app", "user_id", w.admin, "project_id",
                      w.admin_project, "roles", identity_role_table[0].id, "secret", "x")));
    snprintf(c.appcred_id, sizeof(c.appcred_id), "ac1");
    check_ok(issue(&w, &c, text));
    check_ok(check_token(&w, text, &c));
    check_code(login_with_token(text, &p), TSR_EUNAUTHORIZED);
    check_str(p.req.caller.user_id, "");
}

/* A credential is of one user and one project; with another one it is worth nothing. */
static void a_credential_serves_its_own_user_and_project(void **state)
{
    (void)state;
    static const struct {
        const char *user, *project;
        int role, verdict;
    } rows[] = {
        {NULL, NULL, 0, 0},
        {"other", NULL, 0, TSR_EUNAUTHORIZED},
        {NULL, "other", 0, TSR_EUNAUTHORIZED},
        {NULL, NULL, 3, TSR_EUNAUTHORIZED}, /* a role that the user does not have */
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct caller c;
        check_ok(put(&w, "appcred", "ac1",
                     json_pack("{s:s,s:s,s:s,s:[s],s:s}", "name", "app", "user_id",
                               rows[i].user != NULL ? rows[i].user : w.admin, "project_id",
                               rows[i].project != NULL ? rows[i].project : w.admin_project, "roles",
                               identity_role_table[rows[i].role].id, "secret", "x")));
        make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
        snprintf(c.appcred_id, sizeof(c.appcred_id), "ac1");
        struct meta_view *v = open_view(&w);
        check_code(directory_apply_appcred(v, w.loop.wall_us, &c), rows[i].verdict);
        meta_view_close(v);
        check(!c.ruled);
    }
}

/* A caller that is used again has nothing left of its scope before, whichever that was. */
static void a_scope_leaves_nothing_for_the_next(void **state)
{
    (void)state;
    static const enum caller_scope scopes[] = {SCOPE_NONE, SCOPE_PROJECT, SCOPE_DOMAIN,
                                               SCOPE_SYSTEM};
    const char *const targets[] = {"", w.admin_project, "default", ""};
    struct meta_view *v;
    int64_t from;
    grant(&w, w.admin, SCOPE_DOMAIN, "default", ROLE_MEMBER);
    set_field(&w, "project", w.admin_project, "valid_from", json_integer(5));
    set_field(&w, "user", w.admin, "valid_from", json_integer(4));
    set_field(&w, "domain", "default", "valid_from", json_integer(3));
    v = open_view(&w);
    for (size_t i = 0; i < array_len(scopes); i++) {
        struct caller fresh = {0};
        check_ok(identity_caller_fill(v, w.admin, scopes[i], targets[i], &fresh, &from));
        check_int(from, scopes[i] == SCOPE_PROJECT ? 5 : 4); /* the latest of them */
        for (size_t before = 0; before < array_len(scopes); before++) {
            struct caller again = {0};
            check_ok(
                identity_caller_fill(v, w.admin, scopes[before], targets[before], &again, &from));
            check_ok(identity_caller_fill(v, w.admin, scopes[i], targets[i], &again, &from));
            const char *const a[] = {
                again.user_id,           again.user_name,           again.user_domain_id,
                again.user_domain_name,  again.project_id,          again.project_name,
                again.project_domain_id, again.project_domain_name, again.domain_id};
            const char *const b[] = {
                fresh.user_id,           fresh.user_name,           fresh.user_domain_id,
                fresh.user_domain_name,  fresh.project_id,          fresh.project_name,
                fresh.project_domain_id, fresh.project_domain_name, fresh.domain_id};
            for (size_t k = 0; k < array_len(a); k++) {
                check_str(a[k], b[k]);
            }
            check_int(again.scope, scopes[i]);
            check_int(again.roles, fresh.roles);
        }
    }
    meta_view_close(v);
}

/* More keys than a host keeps opened: a token is judged by its own key, whichever those are. */
static void tokens_of_many_keys_are_told_apart(void **state)
{
    (void)state;
    enum { KEYS = 3 * KEY_CACHE_SIZE };
    static char tokens[KEYS][512];
    struct caller c;
    for (unsigned i = 0; i < KEYS; i++) {
        char name[9];
        json_t *value = NULL;
        advance(&w, 61 * SECOND); /* a key signs after a minute */
        check_ok(key_record_new(w.cluster_key, &w.loop.loop, w.loop.wall_us, name, &value));
        check_ok(put(&w, "token_key", name, value));
        advance(&w, 61 * SECOND);
        make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
        check_ok(issue(&w, &c, tokens[i]));
        check(i == 0 || strncmp(tokens[i], tokens[i - 1], 5 + 6) != 0); /* the key's id */
    }
    for (unsigned i = 0; i < 5 * KEYS; i++) {
        struct identity *fresh = w.identity;
        set_field(&w, "user", w.admin, "email", json_integer(i)); /* so it is checked anew */
        struct meta_view *v = open_view(&w);
        check_ok(identity_check(fresh, v, tokens[i * 7 % KEYS], w.loop.wall_us, &c));
        meta_view_close(v);
    }
}

static void an_asker_with_a_bad_audit_id_gets_no_token(void **state)
{
    (void)state;
    static const char *const bad[] = {"", "short", "AAAAAAAAAAAAAAAAAAAA",
                                      "!!!!!!!!!!!!!!!!!!!!!!"};
    struct caller c;
    char text[512];
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_ok(issue(&w, &c, text));
    for (size_t i = 0; i < array_len(bad); i++) {
        snprintf(c.audit_id, sizeof(c.audit_id), "%s", bad[i]);
        check_code(issue(&w, &c, text), TSR_EINVAL);
    }
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(a_hash_that_fails_is_no_wrong_password), with(passwords_have_up_to_4096_bytes),
          with(a_stored_hash_that_was_changed_lets_nobody_in), with(failures_count_for_a_minute),
          with(a_flood_of_names_pushes_out_the_oldest_counts),
          with(names_and_addresses_are_told_apart), with(a_credentials_token_gives_no_other_token),
          with(a_credential_serves_its_own_user_and_project),
          with(a_scope_leaves_nothing_for_the_next), with(tokens_of_many_keys_are_told_apart),
          with(an_asker_with_a_bad_audit_id_gets_no_token))
