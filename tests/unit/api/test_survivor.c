/* The survivor of two hosts: it serves everybody, except where a pending command says otherwise. */
#include "heads.h"

#include "tessera/base/scoped.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/pending.h"

enum { READS_MS = 3000000, RIGHTS_MS = 30000, WEEK_MS = 7 * 24 * 3600 * 1000 };

static struct cluster_health health;
static struct member owner, guest, stranger;
static char image[40], credential[40];

void cluster_call(struct cluster *c, struct cluster_call *call)
{
    (void)c;
    fail_msg("nobody answers %s", call->method);
}

void cluster_health(struct cluster *c, struct cluster_health *out)
{
    (void)c;
    *out = health;
}

static void options(struct api_options *o)
{
    o->stale.reads.max_ms = READS_MS;
    o->stale.rights.max_ms = RIGHTS_MS;
}

static void lose_majority(void)
{
    meta_detach(s.meta);
}

static int open_survivor(void **state)
{
    static char service; /* nobody looks into it */
    char path[100], text[100];
    site_cluster = (struct cluster *)(void *)&service;
    site_options = options;
    health = (struct cluster_health){.ready = true, .met = true, .calm_ms = UINT64_MAX};
    int rv = site_open(state);
    make_member("owner", &owner);
    make_member("guest", &guest);
    make_member("stranger", &stranger);
    struct answer *a = call("POST", "/v2/images", owner.token, "{'visibility':'shared'}");
    snprintf(image, sizeof(image), "%s", json_str_or(a->body, "id", ""));
    snprintf(path, sizeof(path), "/v2/images/%s/members", image);
    snprintf(text, sizeof(text), "{'member':'%s'}", guest.project);
    check_int(call("POST", path, owner.token, text)->status, 200);
    snprintf(path, sizeof(path), "/v3/users/%s/application_credentials", guest.user);
    a = call("POST", path, guest.token, "{'application_credential':{'name':'c','secret':'s'}}");
    snprintf(credential, sizeof(credential), "%s",
             json_str_or(json_obj(a->body, "application_credential"), "id", ""));
    on_loop(lose_majority);
    health = (struct cluster_health){
        .met = true, .may_survive = true, .survivor = true, .stale_ms = WEEK_MS};
    return rv;
}

static int close_survivor(void **state)
{
    http_client_reply_free(&last);
    return site_close(state);
}

/* Makes these commands the pending ones, and returns whether they are understood. */
__attribute__((format(printf, 1, 2))) static bool pend(const char *format, ...)
{
    char commands[1000], text[1100];
    va_list args;
    va_start(args, format);
    vsnprintf(commands, sizeof(commands), format, args);
    va_end(args);
    snprintf(text, sizeof(text), "{'op':'batch','commands':[%s]}", commands);
    for (char *quote; (quote = strchr(text, '\'')) != NULL;) {
        *quote = '"';
    }
    json_t *pending = json_object();
    bool known = pending_add(pending, text, strlen(text));
    pending_publish(s.meta, pending);
    return known;
}

static int show(const char *token, const char *id)
{
    char path[100];
    snprintf(path, sizeof(path), "/v2/images/%s", id);
    return send_it("GET", path, (struct sent){.token = token});
}

static size_t listed(const char *token)
{
    struct answer *a = call("GET", "/v2/images?member_status=all", token, NULL);
    check_int(a->status, 200);
    return json_array_size(json_arr(a->body, "images"));
}

static void the_default_limits_do_not_bind_it(void **state)
{
    (void)state;
    char ended[512];
    check_int(login("guest", "pw", "guest-project")->status, 201);
    check_int(login("guest", "wrong", NULL)->status, 401);
    check_int(show(owner.token, image), 200);
    check_int(show(guest.token, image), 200);
    end_token(owner.token, 1000, ended);
    check_int(show(ended, image), 401); /* so that the client logs in again */
}

static void limits_that_an_operator_has_set_bind_it(void **state)
{
    (void)state;
    struct stale_limits limits = {.reads = {READS_MS, false}, .rights = {WEEK_MS, true}};
    check(cluster_stale_access(&health, &limits).why == NULL);
    limits.rights.max_ms--;
    check(!cluster_stale_access(&health, &limits).logins);
    check(!cluster_stale_access(&health, &limits).private_images);
    check(cluster_stale_access(&health, &limits).public_images);
    limits.keystone = true;
    check(cluster_stale_access(&health, &limits).private_images);
    check(!cluster_stale_access(&health, &limits).shared_images);
    limits = (struct stale_limits){.reads = {READS_MS, true}};
    check(!cluster_stale_access(&health, &limits).logins);
    check(!cluster_stale_access(&health, &limits).public_images);
}

static void a_change_of_an_image_denies_only_those_who_would_lose_it(void **state)
{
    (void)state;
    static const struct {
        const char *command;
        int owner, guest;
    } rows[] = {
        {"'op':'image.update','set':{'name':'x'},'props_set':{'a':'b'}", 200, 200},
        {"'op':'image.tag','tag':'t'", 200, 200},
        {"'op':'image.update','set':{'visibility':'community'}", 200, 200},
        {"'op':'image.update','set':{'visibility':'private'}", 200, 403},
        {"'op':'image.update','set':{'owner':'another'}", 403, 200},
        {"'op':'member.remove'", 200, 403},
        {"'op':'member.status','status':'rejected'", 200, 200},
        {"'op':'image.delete'", 403, 403},
        {"'op':'image.soft_delete'", 403, 403},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        check(pend("{%s,'id':'%s','member':'%s'}", rows[i].command, image, guest.project));
        check_int(show(owner.token, image), rows[i].owner);
        check_int(show(guest.token, image), rows[i].guest);
        check_int(listed(owner.token), rows[i].owner == 200);
        check_int(listed(guest.token), rows[i].guest == 200);
    }
}

static void a_deactivation_denies_the_data(void **state)
{
    (void)state;
    char file[60];
    snprintf(file, sizeof(file), "%s/file", image);
    check(pend("{'op':'image.status','id':'%s','to':'deactivated'}", image));
    check_int(show(owner.token, image), 200);
    check_int(show(owner.token, file), 403);
}

static void a_later_grant_does_not_undo_a_revocation(void **state)
{
    (void)state;
    check(pend("{'op':'image.update','id':'%s','set':{'visibility':'private'}},"
               "{'op':'image.update','id':'%s','set':{'visibility':'public'}}",
               image, image));
    check_int(show(guest.token, image), 403);
}

static void a_refusal_is_certain_only_for_a_known_image(void **state)
{
    (void)state;
    pending_publish(s.meta, NULL);
    check_int(show(stranger.token, "00000000-0000-4000-8000-000000000000"), 503);
    check_int(show(stranger.token, image), 404);
    check(pend("{'op':'member.add','id':'%s','member':'%s'}", image, stranger.project));
    check_int(show(stranger.token, image), 503);
}

/* Makes a new value of one field of the guest's user pending. */
static void pend_user(const char *field, json_t *value)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *user = NULL;
    check_ok(meta_view_open(s.meta, &view));
    check_ok(meta_dir_get(view, DIR_USER, guest.user, &user));
    check_ok(json_object_set_new(user, field, value));
    char_auto_t *text = json_text(user, NULL);
    check(pend("{'op':'dir.put','kind':'user','id':'%s','value':%s}", guest.user, text));
}

static void a_change_of_a_user_denies_only_if_it_revokes(void **state)
{
    (void)state;
    pend_user("email", json_string("new@example.org"));
    check_int(show(guest.token, image), 200);
    pend_user("enabled", json_false());
    check_int(show(guest.token, image), 401);
    pend_user("valid_from", json_integer(loop_wall_us(s.loop))); /* as with a new password */
    check_int(show(guest.token, image), 401);
    check_int(login("guest", "pw", NULL)->status, 401);
}

static void a_token_or_a_credential_ends_alone(void **state)
{
    (void)state;
    char text[300], token[512], audit[40];
    pending_publish(s.meta, NULL);
    snprintf(text, sizeof(text),
             "{'auth':{'identity':{'methods':['application_credential'],"
             "'application_credential':{'id':'%s','secret':'s'}}}}",
             credential);
    struct answer *a = call("POST", "/v3/auth/tokens", NULL, text);
    check_int(a->status, 201);
    const json_t *audits = json_arr(json_obj(a->body, "token"), "audit_ids");
    snprintf(token, sizeof(token), "%s", a->subject);
    snprintf(audit, sizeof(audit), "%s", json_string_value(json_array_get(audits, 0)));
    check_int(show(token, image), 200);
    check(pend("{'op':'dir.put','kind':'revocation','id':'%s','value':{}}", audit));
    check_int(show(token, image), 401);
    check_int(show(guest.token, image), 200);
    check(pend("{'op':'dir.delete','kind':'appcred','id':'%s'}", credential));
    check_int(show(token, image), 401);
    check_int(call("POST", "/v3/auth/tokens", NULL, text)->status, 401);
    check_int(show(guest.token, image), 200);
}

static void a_deletion_in_the_directory_ends_tokens_and_logins(void **state)
{
    (void)state;
    char role[ASSIGNMENT_ID_MAX];
    identity_assignment_id(guest.user, SCOPE_PROJECT, guest.project, identity_role_table[1].id,
                           role);
    const char *rows[][2] = {
        {"user", guest.user}, {"project", guest.project}, {"assignment", role}};
    for (size_t i = 0; i < array_len(rows); i++) {
        pending_publish(s.meta, NULL);
        check_int(show(guest.token, image), 200);
        check(pend("{'op':'dir.delete','kind':'%s','id':'%s'}", rows[i][0], rows[i][1]));
        check_int(show(guest.token, image), 401);
        check_int(login("guest", "pw", "guest-project")->status, 401);
        check_int(show(owner.token, image), 200);
    }
}

static void unknown_commands_are_reported_and_known_ones_still_deny(void **state)
{
    (void)state;
    check(pend("{'op':'setting.put','name':'replicas'}"));
    check(!pend("{'op':'setting.put','name':'survivor_serves'}"));
    check(pend("{'op':'setting.store','name':'import_ports'}"));
    check(!pend("{'op':'setting.store','name':'public_scope'}"));
    check(!pend("{'op':'setting.store','name':'stale_rights_max'}"));
    check(!pend("{'op':'dir.put','kind':'ban','id':'x'}"));
    check(!pend("{'op':'image.tag','v':99}"));
    check(!pend("{"));
    check(!pend("{'op':'image.ban'},{'op':'image.delete','id':'%s'}", image));
    check_int(show(owner.token, image), 403);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_limits_do_not_bind_it),
        cmocka_unit_test(limits_that_an_operator_has_set_bind_it),
        cmocka_unit_test(a_change_of_an_image_denies_only_those_who_would_lose_it),
        cmocka_unit_test(a_deactivation_denies_the_data),
        cmocka_unit_test(a_later_grant_does_not_undo_a_revocation),
        cmocka_unit_test(a_refusal_is_certain_only_for_a_known_image),
        cmocka_unit_test(a_change_of_a_user_denies_only_if_it_revokes),
        cmocka_unit_test(a_token_or_a_credential_ends_alone),
        cmocka_unit_test(a_deletion_in_the_directory_ends_tokens_and_logins),
        cmocka_unit_test(unknown_commands_are_reported_and_known_ones_still_deny),
    };
    return cmocka_run_group_tests(tests, open_survivor, close_survivor);
}
