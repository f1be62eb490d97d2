/* What logins ask for, and what tokens are worth when the directory's records change: each field of
 * each request and of each record is spoiled in many ways (golden.h). verdicts.txt has the results.
 * A line that changes lets somebody in who was kept out, or the other way round. */
#include "fixture.h"

#include "golden.h"
#include "identity/internal.h"
#include "identity/keystone/internal.h"
#include "identity/login.h"
#include "tessera/base/log.h"
#include "tessera/meta/directory.h"

static struct golden g;
static struct world w;

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* --- logins -------------------------------------------------------------------------------------
 */

static const char *const bodies[] = {
    ADMIN_LOGIN,
    "{'auth':{'identity':{'methods':['password'],'password':{'user':{'id':'u','password':'p'}}},"
    "'scope':{'domain':{'name':'d'}}}}",
    "{'auth':{'identity':{'methods':['token'],'token':{'id':'t'}},'scope':{'system':{'all':true}}}"
    "}",
    "{'auth':{'identity':{'methods':['token','token'],'token':{'id':'t'}},'scope':'unscoped'}}",
    "{'auth':{'identity':{'methods':['application_credential'],'application_credential':{'id':'c',"
    "'secret':'s'}}}}",
    "{'auth':{'identity':{'methods':['application_credential'],'application_credential':{'name':"
    "'c','secret':'s','user':{'name':'u','domain':{'id':'d'}}}},'scope':{'unscoped':{}}}}",
};

static void add_text(const char *text)
{
    golden_more(&g, text != NULL ? text : "-", text != NULL ? strlen(text) + 1 : 1);
}

static void add_name(const struct login_name *n)
{
    add_text(n->id);
    add_text(n->name);
    add_text(n->domain_id);
    add_text(n->domain_name);
}

static char parsed(void *arg, const json_t *body)
{
    struct login_ask ask;
    struct err err = {0};
    (void)arg;
    int rv = login_parse(body, &ask, &err);
    if (rv != 0) {
        check_code(rv, TSR_EINVAL);
        check(err.msg[0] != '\0');
        return 'i';
    }
    uint8_t numbers[3] = {ask.method, ask.scope_given, (uint8_t)ask.scope};
    golden_more(&g, numbers, sizeof(numbers));
    add_name(&ask.user);
    add_name(&ask.appcred);
    add_name(&ask.target);
    add_text(ask.secret);
    add_text(ask.token);
    return '.';
}

static json_t *body_of(const char *text)
{
    char *copy = strdup(text);
    for (char *c = copy; *c != '\0'; c++) {
        *c = *c == '\'' ? '"' : *c;
    }
    json_t *body = json_parse(copy, strlen(copy));
    free(copy);
    assert_non_null(body);
    return body;
}

/* --- tokens -------------------------------------------------------------------------------------
 */

enum { TOKENS = 4 };
static char tokens[TOKENS][512]; /* of a project, a domain, the system, an application credential */

static void add_caller(const struct caller *c)
{
    const char *const texts[] = {c->user_id,           c->user_name,           c->user_domain_id,
                                 c->user_domain_name,  c->project_id,          c->project_name,
                                 c->project_domain_id, c->project_domain_name, c->domain_id,
                                 c->methods,           c->appcred_id};
    uint8_t numbers[3] = {(uint8_t)c->scope, (uint8_t)c->roles, c->ruled};
    for (size_t i = 0; i < array_len(texts); i++) {
        add_text(texts[i]);
    }
    golden_more(&g, numbers, sizeof(numbers));
}

/* A hex digit with a bit for each token that is good; 'u': the store has to be looked after. */
static char judged(void)
{
    unsigned good = 0;
    for (unsigned i = 0; i < TOKENS; i++) {
        struct caller c;
        int rv = check_token(&w, tokens[i], &c);
        if (rv == TSR_EUNAVAILABLE) {
            return 'u';
        }
        check(rv == 0 || rv == TSR_EUNAUTHORIZED);
        if (rv == 0) {
            good |= 1u << i;
            add_caller(&c);
        }
    }
    return "0123456789abcdef"[good];
}

/* --- what an external Keystone says of a token
 * ---------------------------------------------------- */

#define KEYSTONE_USER                                                                       \
    "'user':{'id':'u','name':'ann','domain':{'id':'d','name':'D'}},'issued_at':"            \
    "'2026-01-01T00:00:00.000000Z','expires_at':'2026-01-01T01:00:00.000000Z','audit_ids':" \
    "['a','b'],'methods':['password','token'],'roles':[{'name':'Member'},{'name':'auditor'}]"

static const char *const keystone_bodies[] = {
    "{'token':{" KEYSTONE_USER ",'project':{'id':'p','name':'P','domain':{'id':'e','name':'E'}}}}",
    "{'token':{" KEYSTONE_USER ",'domain':{'id':'d'},'application_credential':{'id':'c',"
    "'access_rules':[{'service':'image','method':'GET','path':'/v2/*'}]}}}",
    "{'token':{" KEYSTONE_USER ",'system':{'all':true}}}",
};

static char told_by_keystone(void *arg, const json_t *body)
{
    struct caller c;
    struct access_rules rules = {0};
    struct err err = {0};
    char *roles = NULL;
    size_t size;
    char *text = json_text(body, &size);
    (void)arg;
    int rv = keystone_token_parse(text, size, &c, &roles, &rules, &err);
    free(text);
    if (rv != 0) {
        check_code(rv, TSR_EPROTO);
        check(err.msg[0] != '\0');
        return 'i';
    }
    add_caller(&c);
    add_text(roles);
    add_text(c.audit_id);
    golden_more(&g, &c.issued_us, sizeof(c.issued_us));
    golden_more(&g, &c.expires_us, sizeof(c.expires_us));
    char letter = rules.restricted ? (char)('0' + (int)rules.count) : '.';
    access_rules_free(&rules);
    free(roles);
    return letter;
}

/* --- records ------------------------------------------------------------------------------------
 */

struct entry {
    const char *kind, *id;
};

static char changed(void *arg, const json_t *record)
{
    const struct entry *e = arg;
    return put(&w, e->kind, e->id, json_deep_copy(record)) == 0 ? judged() : '-';
}

static void make_tokens(void)
{
    static const enum caller_scope scopes[] = {SCOPE_PROJECT, SCOPE_DOMAIN, SCOPE_SYSTEM};
    const char *targets[] = {w.admin_project, "default", ""};
    struct caller c;
    for (unsigned i = 0; i < 3; i++) {
        grant(&w, w.admin, scopes[i], targets[i], i == 1 ? ROLE_MEMBER : ROLE_ADMIN);
        make_caller(&w, w.admin, scopes[i], targets[i], &c);
        check_ok(issue(&w, &c, tokens[i]));
    }
    check_ok(
        put(&w, "appcred", "ac1",
            json_pack("{s:s,s:s,s:s,s:[s],s:s,s:[{s:s,s:s,s:s}],s:I}", "name", "app", "user_id",
                      w.admin, "project_id", w.admin_project, "roles", identity_role_table[1].id,
                      "secret", "x", "access_rules", "service", "image", "method", "GET", "path",
                      "/v2/**", "expires_at", (json_int_t)(w.loop.wall_us + 3600 * SECOND))));
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    snprintf(c.appcred_id, sizeof(c.appcred_id), "ac1");
    check_ok(issue(&w, &c, tokens[3]));
}

static void logins_and_tokens_are_judged_as_ever(void **state)
{
    (void)state;
    char head[96], role[ASSIGNMENT_ID_MAX];
    golden_open(&g);
    log_set_sink(quiet, NULL);
    for (unsigned i = 0; i < array_len(bodies); i++) {
        json_t *body = body_of(bodies[i]);
        snprintf(head, sizeof(head), "login %u", i);
        check_int(parsed(NULL, body), '.');
        golden_spoil(&g, body, head, NULL, parsed, NULL);
        json_decref(body);
    }
    for (unsigned i = 0; i < array_len(keystone_bodies); i++) {
        json_t *body = body_of(keystone_bodies[i]);
        snprintf(head, sizeof(head), "keystone %u", i);
        check(told_by_keystone(NULL, body) != 'i');
        golden_spoil(&g, body, head, NULL, told_by_keystone, NULL);
        json_decref(body);
    }
    world_open(&w);
    make_tokens();
    identity_assignment_id(w.admin, SCOPE_PROJECT, w.admin_project, identity_role_table[0].id,
                           role);
    const struct entry entries[] = {{"user", w.admin},
                                    {"project", w.admin_project},
                                    {"domain", "default"},
                                    {"assignment", role},
                                    {"appcred", "ac1"}};
    for (size_t i = 0; i < 3; i++) {
        set_field(&w, entries[i].kind, entries[i].id, "valid_from", json_integer(1));
    }
    for (size_t i = 0; i < array_len(entries); i++) {
        struct entry e = entries[i];
        json_t *record = NULL;
        struct meta_view *v = open_view(&w);
        check_ok(meta_dir_get(v, dir_kind_find(e.kind), e.id, &record));
        meta_view_close(v);
        check_int(judged(), 'f');
        golden_spoil(&g, record, e.kind, "id", changed, &e);
        check_ok(put(&w, e.kind, e.id, record));
    }
    world_close(&w);
    log_set_sink(NULL, NULL);
    golden_close(&g, "identity/verdicts.txt");
}

/* --- what a check costs -------------------------------------------------------------------------
 */

static unsigned calls_of_check(const char *token)
{
    struct caller c;
    (void)kv_mem_fail_after(w.kv, 1000);
    check_ok(check_token(&w, token, &c));
    return 1000 - kv_mem_fail_after(w.kv, 0);
}

static void a_token_that_is_known_costs_little(void **state)
{
    (void)state;
    world_open(&w);
    make_tokens();
    unsigned first = calls_of_check(tokens[0]), again = calls_of_check(tokens[0]);
    unsigned other = calls_of_check(tokens[1]);
    print_message("%u %u %u calls of the store\n", first, again, other);
    check(again <= 2); /* what a view takes */
    check(first <= 9); /* one more without the key, which was opened for signing */
    check(other < first + 1);
    world_close(&w);
}

TEST_MAIN(cmocka_unit_test(logins_and_tokens_are_judged_as_ever),
          cmocka_unit_test(a_token_that_is_known_costs_little))
