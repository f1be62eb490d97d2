/* Tokens in use: what voids them, which roles they carry, which key signs. */
#include "fixture.h"

#include "identity/internal.h"
#include "tessera/meta/directory.h"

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

static void admin_token(char text[512])
{
    struct caller c;
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_ok(issue(&w, &c, text));
}

/* User "u1" with @bit on project "p1". */
static void add_user(unsigned bit)
{
    check_ok(
        put(&w, "project", "p1", json_pack("{s:s,s:s}", "name", "alpha", "domain_id", "default")));
    check_ok(
        put(&w, "user", "u1", json_pack("{s:s,s:s}", "name", "alice", "domain_id", "default")));
    grant(&w, "u1", SCOPE_PROJECT, "p1", bit);
}

static void user_token(char text[512])
{
    struct caller c;
    make_caller(&w, "u1", SCOPE_PROJECT, "p1", &c);
    check_ok(issue(&w, &c, text));
}

static void a_token_tells_who_and_where_and_the_implied_roles(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    admin_token(text);
    check_ok(check_token(&w, text, &c));
    check_str(c.user_id, w.admin);
    check_str(c.user_name, "admin");
    check_str(c.user_domain_name, "Default");
    check_str(c.project_id, w.admin_project);
    check_str(c.project_name, "admin");
    check_str(c.project_domain_id, "default");
    check_int(c.scope, SCOPE_PROJECT);
    check_int(c.roles, ROLE_ADMIN | ROLE_MEMBER | ROLE_READER);
    check_int(strlen(c.audit_id), 22);
    check_str(c.methods, "password");
    check(strlen(text) <= 255);
}

static void a_token_ends_when_its_time_is_over(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    admin_token(text);
    advance(&w, 4 * 3600 * SECOND - 1);
    check_ok(check_token(&w, text, &c));
    advance(&w, 1);
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    check_str(c.user_id, "");
}

static int check_expired(const char *token, struct caller *out)
{
    struct meta_view *view = NULL;
    check_ok(meta_view_open(w.meta, &view));
    int rv = identity_check_expired(w.identity, view, token, w.loop.wall_us, out);
    for (size_t i = 0; i < sizeof(*out); i++) {
        check(rv == 0 || ((const uint8_t *)out)[i] == 0); /* no part of it can be used */
    }
    meta_view_close(view);
    return rv;
}

static void a_token_beside_a_services_own_may_have_ended_a_while_ago(void **state)
{
    (void)state;
    char text[512], revoked[512];
    struct caller c;
    w.identity->expired_window_us = 3600 * SECOND;
    admin_token(text);
    admin_token(revoked);
    check_ok(check_token(&w, revoked, &c));
    check_ok(put(&w, "revocation", c.audit_id, json_pack("{s:I}", "expires_at", (json_int_t)1)));
    advance(&w, 5 * 3600 * SECOND - 1);
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    check_ok(check_expired(text, &c));
    check_str(c.user_name, "admin");
    check_code(check_expired(revoked, &c), TSR_EUNAUTHORIZED);
    advance(&w, 1);
    check_code(check_expired(text, &c), TSR_EUNAUTHORIZED);
    check_str(c.user_id, "");
}

static void a_revoked_token_is_void_and_its_sister_is_not(void **state)
{
    (void)state;
    char text[512], sister[512];
    struct caller c;
    admin_token(text);
    admin_token(sister);
    check_ok(check_token(&w, text, &c));
    check_ok(put(&w, "revocation", c.audit_id, json_pack("{s:I}", "expires_at", (json_int_t)1)));
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    check_ok(check_token(&w, sister, &c));
}

static void disabling_or_deleting_the_user_voids_its_tokens(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    add_user(ROLE_MEMBER);
    user_token(text);
    check_ok(check_token(&w, text, &c));
    set_field(&w, "user", "u1", "enabled", json_false());
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    set_field(&w, "user", "u1", "enabled", json_true());
    check_ok(check_token(&w, text, &c));
    check_ok(remove_record(&w, "user", "u1"));
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

static void disabling_project_or_domain_voids_tokens(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    add_user(ROLE_MEMBER);
    user_token(text);
    set_field(&w, "project", "p1", "enabled", json_false());
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    set_field(&w, "project", "p1", "enabled", json_true());
    set_field(&w, "domain", "default", "enabled", json_false());
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

static void tokens_from_before_valid_from_are_void(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    add_user(ROLE_MEMBER);
    user_token(text);
    set_field(&w, "user", "u1", "valid_from", json_integer(w.loop.wall_us));
    check_ok(check_token(&w, text, &c));
    set_field(&w, "user", "u1", "valid_from", json_integer(w.loop.wall_us + 1));
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    set_field(&w, "user", "u1", "valid_from", json_integer(0));
    set_field(&w, "project", "p1", "valid_from", json_integer(w.loop.wall_us + 1));
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

static void roles_are_those_of_the_moment_of_use(void **state)
{
    (void)state;
    char text[512], id[ASSIGNMENT_ID_MAX];
    struct caller c;
    add_user(ROLE_READER);
    user_token(text);
    check_ok(check_token(&w, text, &c));
    check_int(c.roles, ROLE_READER);
    grant(&w, "u1", SCOPE_PROJECT, "p1", ROLE_ADMIN);
    check_ok(check_token(&w, text, &c));
    check(caller_is_admin(&c));
    identity_assignment_id("u1", SCOPE_PROJECT, "p1", identity_role_table[0].id, id);
    check_ok(remove_record(&w, "assignment", id));
    identity_assignment_id("u1", SCOPE_PROJECT, "p1", identity_role_table[2].id, id);
    check_ok(remove_record(&w, "assignment", id));
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

static void roles_on_one_project_give_nothing_on_one_with_a_longer_name(void **state)
{
    (void)state;
    unsigned roles = 0;
    add_user(ROLE_MEMBER);
    struct meta_view *v = open_view(&w);
    check_ok(identity_roles_assigned(v, "u1", SCOPE_PROJECT, "p", &roles));
    check_int(roles, 0);
    check_ok(identity_roles_assigned(v, "u", SCOPE_PROJECT, "p1", &roles));
    check_int(roles, 0);
    check_ok(identity_roles_assigned(v, "u1", SCOPE_DOMAIN, "p1", &roles));
    check_int(roles, 0);
    check_ok(identity_roles_assigned(v, "u1", SCOPE_SYSTEM, "", &roles));
    check_int(roles, 0);
    meta_view_close(v);
}

static unsigned roles_on_the_system(const char *user)
{
    unsigned roles = 0;
    struct meta_view *v = open_view(&w);
    check_ok(identity_roles_assigned(v, user, SCOPE_SYSTEM, "", &roles));
    meta_view_close(v);
    return roles;
}

/* Other roles on project admin count there only, and a project that is disabled or gone gives none.
 */
static void administrators_of_project_admin_administer_the_system(void **state)
{
    (void)state;
    add_user(ROLE_MEMBER);
    grant(&w, "u1", SCOPE_SYSTEM, "all", ROLE_READER);
    grant(&w, "u1", SCOPE_PROJECT, w.admin_project, ROLE_MEMBER);
    check_int(roles_on_the_system("u1"), ROLE_READER);
    check_int(roles_on_the_system(w.admin), ROLE_ADMIN);
    grant(&w, "u1", SCOPE_PROJECT, w.admin_project, ROLE_ADMIN);
    check_int(roles_on_the_system("u1"), ROLE_ADMIN | ROLE_READER);
    set_field(&w, "project", w.admin_project, "enabled", json_false());
    check_int(roles_on_the_system("u1"), ROLE_READER);
    check_int(roles_on_the_system(w.admin), 0);
    set_field(&w, "project", w.admin_project, "enabled", json_null()); /* it was never said */
    check_int(roles_on_the_system(w.admin), ROLE_ADMIN);
    check_ok(remove_record(&w, "project", w.admin_project));
    check_int(roles_on_the_system("u1"), ROLE_READER);
}

/* They are in the stores of all clusters. */
static void assignments_keep_their_ids(void **state)
{
    (void)state;
    static const struct {
        enum caller_scope scope;
        const char *role, *id;
    } rows[] = {
        {SCOPE_PROJECT, "r", "u:u1:p:t1:r:r"},
        {SCOPE_DOMAIN, "r", "u:u1:d:t1:r:r"},
        {SCOPE_SYSTEM, "r", "u:u1:s:all:r:r"},
        {SCOPE_PROJECT, NULL, "u:u1:p:t1:r:"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        char id[ASSIGNMENT_ID_MAX];
        identity_assignment_id("u1", rows[i].scope, "t1", rows[i].role, id);
        check_str(id, rows[i].id);
    }
}

/* Whatever domains user and project are in. */
static void a_disabled_project_is_closed_to_users_of_every_domain(void **state)
{
    (void)state;
    static const char *const domains[] = {"default", "d2"};
    check_ok(put(&w, "domain", "d2", json_pack("{s:s}", "name", "Two")));
    for (unsigned i = 0; i < 4; i++) {
        char text[512];
        struct caller c;
        check_ok(put(&w, "project", "p1",
                     json_pack("{s:s,s:s}", "name", "alpha", "domain_id", domains[i / 2])));
        check_ok(put(&w, "user", "u1",
                     json_pack("{s:s,s:s}", "name", "alice", "domain_id", domains[i % 2])));
        grant(&w, "u1", SCOPE_PROJECT, "p1", ROLE_MEMBER);
        user_token(text);
        check_ok(check_token(&w, text, &c));
        set_field(&w, "project", "p1", "enabled", json_false());
        check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
    }
}

/* The user stays in domain Default, which nobody touches. */
static void a_project_of_another_domain_depends_on_that_domain(void **state)
{
    (void)state;
    static const enum caller_scope scopes[] = {SCOPE_PROJECT, SCOPE_DOMAIN};
    add_user(ROLE_MEMBER);
    check_ok(put(&w, "domain", "d2", json_pack("{s:s}", "name", "Two")));
    check_ok(put(&w, "project", "p2", json_pack("{s:s,s:s}", "name", "beta", "domain_id", "d2")));
    grant(&w, "u1", SCOPE_PROJECT, "p2", ROLE_MEMBER);
    grant(&w, "u1", SCOPE_DOMAIN, "d2", ROLE_MEMBER);
    for (size_t i = 0; i < array_len(scopes); i++) {
        bool project = scopes[i] == SCOPE_PROJECT;
        char text[512];
        struct caller c;
        make_caller(&w, "u1", scopes[i], project ? "p2" : "d2", &c);
        check_ok(issue(&w, &c, text));
        check_ok(check_token(&w, text, &c));
        check_str(c.user_domain_name, "Default");
        check_str(c.project_domain_id, project ? "d2" : "");
        check_str(c.project_domain_name, project ? "Two" : "");
        check_str(c.domain_id, project ? "" : "d2");
        set_field(&w, "domain", "d2", "valid_from", json_integer(w.loop.wall_us + 1));
        check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
        set_field(&w, "domain", "d2", "valid_from", json_integer(0));
        check_ok(check_token(&w, text, &c));
        set_field(&w, "domain", "d2", "enabled", json_false());
        check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
        set_field(&w, "domain", "d2", "enabled", json_true());
    }
}

static void put_key(const char *id, int64_t created)
{
    char unused[9];
    json_t *value = NULL;
    check_ok(key_record_new(w.cluster_key, &w.loop.loop, created, unused, &value));
    json_set_str(value, "id", id);
    check_ok(put(&w, "token_key", id, value));
}

static uint32_t signing(void)
{
    uint8_t secret[TOKEN_KEY_SIZE];
    uint32_t id = 0;
    struct meta_view *v = open_view(&w);
    check_ok(key_signing(w.identity, v, w.loop.wall_us, &id, secret));
    meta_view_close(v);
    return id;
}

static void a_new_key_signs_once_every_host_has_had_a_minute_to_learn_it(void **state)
{
    (void)state;
    char before[512], after[512];
    struct caller c;
    uint32_t first = signing();
    advance(&w, 3600 * SECOND);
    admin_token(before);
    put_key("00000abc", w.loop.wall_us);
    check_int(signing(), first);
    advance(&w, 60 * SECOND);
    check_int(signing(), 0xabc);
    admin_token(after);
    check_ok(check_token(&w, before, &c));
    check_ok(check_token(&w, after, &c));
}

/* So the hosts of a new cluster agree on one, whichever they read first. */
static void of_keys_that_are_all_new_the_oldest_signs(void **state)
{
    (void)state;
    char first[9];
    static const char *const names[] = {"00000abc", "00000abd", "00000abe"};
    snprintf(first, sizeof(first), "%08x", signing());
    for (unsigned oldest = 0; oldest < array_len(names); oldest++) {
        for (unsigned i = 0; i < array_len(names); i++) {
            put_key(names[i], w.loop.wall_us - (i == oldest ? 20 : 10) * SECOND);
        }
        (void)remove_record(&w, "token_key", first);
        check_int(signing(), 0xabc + oldest);
    }
}

static void a_key_that_is_gone_signs_for_nobody_a_minute_later(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    put_key("00000abc", w.loop.wall_us - 120 * SECOND);
    put_key("00000abd", w.loop.wall_us - 60 * SECOND);
    check_int(signing(), 0xabd);
    admin_token(text);
    check_ok(remove_record(&w, "token_key", "00000abd"));
    advance(&w, 60 * SECOND);
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

static void a_cluster_key_that_does_not_fit_is_no_verdict_on_the_token(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    struct identity *other = NULL;
    uint8_t wrong[32] = {0};
    admin_token(text);
    struct identity_options options = {
        .meta = w.meta, .auth_pool = &w.pool.pool, .cluster_key = wrong, .token_life_us = 1};
    check_ok(identity_new(&options, &other));
    struct meta_view *v = open_view(&w);
    check_code(identity_check(other, v, text, w.loop.wall_us, &c), TSR_EUNAVAILABLE);
    meta_view_close(v);
    identity_free(other);
}

static void an_application_credential_limits_roles_and_dies_with_its_record(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    add_user(ROLE_MEMBER);
    check_ok(
        put(&w, "appcred", "ac1",
            json_pack("{s:s,s:s,s:s,s:s,s:[s],s:s}", "name", "app", "domain", "u1", "user_id", "u1",
                      "project_id", "p1", "roles", identity_role_table[2].id, "secret", "x")));
    make_caller(&w, "u1", SCOPE_PROJECT, "p1", &c);
    snprintf(c.appcred_id, sizeof(c.appcred_id), "ac1");
    check_ok(issue(&w, &c, text));
    check_ok(check_token(&w, text, &c));
    check_int(c.roles, ROLE_READER);
    check_ok(remove_record(&w, "appcred", "ac1"));
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

/* A credential of u1 for p1 with that many of the roles reader and member; a token from it. */
static void credential_token(size_t roles, int64_t expires_us, char text[512])
{
    struct caller c;
    json_t *value =
        json_pack("{s:s,s:s,s:s,s:s,s:[s],s:s,s:I}", "name", "app", "domain", "u1", "user_id", "u1",
                  "project_id", "p1", "roles", identity_role_table[2].id, "secret", "x",
                  "expires_at", (json_int_t)expires_us);
    if (roles > 1) {
        json_array_append_new(json_arr(value, "roles"), json_string(identity_role_table[1].id));
    }
    check_ok(put(&w, "appcred", "ac1", value));
    make_caller(&w, "u1", SCOPE_PROJECT, "p1", &c);
    snprintf(c.appcred_id, sizeof(c.appcred_id), "ac1");
    check_ok(issue(&w, &c, text));
}

static void a_credential_keeps_no_role_that_its_user_lost(void **state)
{
    (void)state;
    char text[512], id[ASSIGNMENT_ID_MAX];
    struct caller c;
    add_user(ROLE_MEMBER);
    grant(&w, "u1", SCOPE_PROJECT, "p1", ROLE_READER);
    credential_token(2, w.loop.wall_us + 3600 * SECOND, text);
    check_ok(check_token(&w, text, &c));
    check_int(c.roles, ROLE_MEMBER | ROLE_READER);
    identity_assignment_id("u1", SCOPE_PROJECT, "p1", identity_role_table[1].id, id);
    check_ok(remove_record(&w, "assignment", id));
    check_ok(check_token(&w, text, &c));
    check_int(c.roles, ROLE_READER);
}

/* Nothing changes in the store when its time is over: what was remembered must not be believed. */
static void a_token_ends_in_time_with_its_credential(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    add_user(ROLE_MEMBER);
    credential_token(1, w.loop.wall_us + 10 * SECOND, text);
    check_ok(check_token(&w, text, &c));
    check_ok(check_token(&w, text, &c));
    advance(&w, 10 * SECOND - 1);
    check_ok(check_token(&w, text, &c));
    advance(&w, 1);
    check_code(check_token(&w, text, &c), TSR_EUNAUTHORIZED);
}

/* Another host has the token in its own cache. What ends it comes there as a change of the store.
 */
static void what_ends_a_token_ends_it_in_every_cache(void **state)
{
    (void)state;
    static const char *const kinds[] = {"user", "project", "domain", "assignment", "appcred"};
    for (size_t i = 0; i < array_len(kinds); i++) {
        char own[512], derived[512], id[ASSIGNMENT_ID_MAX];
        struct caller c;
        struct identity *other = NULL;
        struct identity_options options = {.meta = w.meta,
                                           .auth_pool = &w.pool.pool,
                                           .cluster_key = w.cluster_key,
                                           .token_life_us = 3600 * SECOND};
        bool credential = strcmp(kinds[i], "appcred") == 0;
        check_ok(identity_new(&options, &other));
        add_user(ROLE_MEMBER);
        credential_token(2, w.loop.wall_us + 3600 * SECOND, derived);
        user_token(own);
        const char *const tokens[] = {own, derived};
        for (size_t k = 0; k < 4; k++) {
            struct meta_view *v = open_view(&w);
            check_ok(identity_check(other, v, tokens[k % 2], w.loop.wall_us, &c));
            meta_view_close(v);
        }
        identity_assignment_id("u1", SCOPE_PROJECT, "p1", identity_role_table[1].id, id);
        check_ok(remove_record(&w, kinds[i],
                               i == 0   ? "u1"
                               : i == 1 ? "p1"
                               : i == 2 ? "default"
                               : i == 3 ? id
                                        : "ac1"));
        for (size_t k = 0; k < 2; k++) {
            struct meta_view *v = open_view(&w);
            check_code(identity_check(other, v, tokens[k], w.loop.wall_us, &c),
                       credential && k == 0 ? 0 : TSR_EUNAUTHORIZED);
            meta_view_close(v);
        }
        identity_free(other);
        teardown(NULL);
        setup(NULL);
    }
}

/* What was remembered of one state of the store is not believed of the next. */
static void a_token_checked_before_is_checked_anew_after_any_change(void **state)
{
    (void)state;
    char text[512], other[512];
    struct caller first, again;
    add_user(ROLE_MEMBER);
    user_token(text);
    admin_token(other);
    struct meta_view *old = open_view(&w);
    check_ok(check_token(&w, text, &first));
    check_ok(check_token(&w, text, &again));
    check_mem(&first, &again, sizeof(first));
    check_ok(check_token(&w, other, &again));
    check_str(again.user_id, w.admin);
    set_field(&w, "user", "u1", "name", json_string("alina"));
    check_ok(check_token(&w, text, &again));
    check_str(again.user_name, "alina");
    check_ok(identity_check(w.identity, old, text, w.loop.wall_us, &again));
    check_str(again.user_name, "alice");
    meta_view_close(old);
    set_field(&w, "user", "u1", "enabled", json_false());
    check_code(check_token(&w, text, &again), TSR_EUNAUTHORIZED);
}

static void the_first_directory_is_complete(void **state)
{
    (void)state;
    char service[33];
    json_t *list = NULL;
    find_id(&w, "project", "service", service);
    check_int(strlen(service), 32);
    check_int(strlen(w.admin), 32);
    struct meta_view *v = open_view(&w);
    check_ok(meta_dir_list(v, DIR_ROLE, "", "", 100, &list));
    check_int(json_array_size(list), IDENTITY_ROLES);
    json_decref(list);
    check_ok(meta_dir_list(v, DIR_TOKEN_KEY, "", "", 100, &list));
    check_int(json_array_size(list), 1);
    json_decref(list);
    meta_view_close(v);
}

/* What `openstack domain show` and its like say of the first records. */
static void the_first_records_are_enabled_and_described(void **state)
{
    (void)state;
    static const struct {
        const char *kind, *domain, *name, *text;
    } records[] = {
        {"domain", "", "Default",
         "{\"description\":\"The default domain\",\"enabled\":true,\"name\":\"Default\"}"},
        {"project", "default", "admin",
         "{\"description\":\"Administration of the cluster.\",\"domain_id\":\"default\","
         "\"enabled\":true,\"name\":\"admin\",\"options\":{},\"tags\":[]}"},
        {"project", "default", "service",
         "{\"description\":\"Other services.\",\"domain_id\":\"default\",\"enabled\":true,"
         "\"name\":\"service\",\"options\":{},\"tags\":[]}"},
        {"user", "default", "admin",
         "{\"description\":\"Administrator of the cluster.\",\"domain_id\":\"default\","
         "\"enabled\":true,\"name\":\"admin\",\"options\":{}}"},
        {"role", "", "service", "{\"name\":\"service\"}"},
    };
    struct meta_view *v = open_view(&w);
    for (size_t i = 0; i < array_len(records); i++) {
        json_t *record = NULL;
        check_ok(meta_dir_find(v, dir_kind_find(records[i].kind), records[i].domain,
                               records[i].name, &record));
        check(json_str(record, "id") != NULL);
        (void)json_object_del(record, "id");
        (void)json_object_del(record, "password");
        char *text = json_text(record, NULL);
        check_str(text, records[i].text);
        free(text);
        json_decref(record);
    }
    meta_view_close(v);
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(a_token_tells_who_and_where_and_the_implied_roles),
          with(a_token_ends_when_its_time_is_over),
          with(a_token_beside_a_services_own_may_have_ended_a_while_ago),
          with(a_revoked_token_is_void_and_its_sister_is_not),
          with(disabling_or_deleting_the_user_voids_its_tokens),
          with(disabling_project_or_domain_voids_tokens),
          with(tokens_from_before_valid_from_are_void), with(roles_are_those_of_the_moment_of_use),
          with(roles_on_one_project_give_nothing_on_one_with_a_longer_name),
          with(a_new_key_signs_once_every_host_has_had_a_minute_to_learn_it),
          with(a_key_that_is_gone_signs_for_nobody_a_minute_later),
          with(a_cluster_key_that_does_not_fit_is_no_verdict_on_the_token),
          with(an_application_credential_limits_roles_and_dies_with_its_record),
          with(a_credential_keeps_no_role_that_its_user_lost),
          with(a_token_ends_in_time_with_its_credential),
          with(what_ends_a_token_ends_it_in_every_cache),
          with(a_token_checked_before_is_checked_anew_after_any_change),
          with(administrators_of_project_admin_administer_the_system),
          with(assignments_keep_their_ids),
          with(a_disabled_project_is_closed_to_users_of_every_domain),
          with(a_project_of_another_domain_depends_on_that_domain),
          with(of_keys_that_are_all_new_the_oldest_signs), with(the_first_directory_is_complete),
          with(the_first_records_are_enabled_and_described))
