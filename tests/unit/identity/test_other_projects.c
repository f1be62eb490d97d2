/* Drawn policy files: whom they let act in another project's place, what users without the role
 * reader see, and which rules the doctor and a migration's plan name. */
#include "test.h"

#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/identity/rules.h"

enum { FILES = 1500, TRIALS = 40, TENANT = ROLE_MEMBER | ROLE_READER };

static const struct {
    const char *name;
    enum image_action action;
} guarded[] = {
    {"modify_image", ACT_MODIFY},
    {"delete_image", ACT_DELETE},
    {"upload_image", ACT_UPLOAD},
    {"publicize_image", ACT_PUBLICIZE},
    {"communitize_image", ACT_COMMUNITIZE},
    {"deactivate", ACT_DEACTIVATE},
    {"reactivate", ACT_REACTIVATE},
    {"change_owner", ACT_CHANGE_OWNER},
    {"add_member", ACT_MEMBER_ADD},
    {"delete_member", ACT_MEMBER_REMOVE},
    {"modify_member", ACT_MEMBER_STATUS},
    {"set_image_location", ACT_LOCATIONS_PATCH},
    {"delete_image_location", ACT_STORE_DELETE},
    {"add_image_location", ACT_LOCATIONS_ADD},
    {"fetch_image_location", ACT_LOCATIONS_READ},
};

static unsigned draw(uint32_t *seed, size_t below)
{
    *seed = *seed * 1664525 + 1013904223;
    return (*seed >> 16) % (unsigned)below;
}

/* @named: it may refer to the rule `default`. */
static void draw_rule(uint32_t *seed, unsigned depth, bool named, struct buf *out)
{
    static const char *const leaves[] = {"@",
                                         "!",
                                         "role:admin",
                                         "role:Member",
                                         "role:reader",
                                         "role:_member_",
                                         "role:manager",
                                         "role:curator",
                                         "role:service",
                                         "service_roles:service",
                                         "is_admin:True",
                                         "rule:context_is_admin",
                                         "project_id:%(owner)s",
                                         "tenant:%(project_id)s",
                                         "project_id:%(member_id)s",
                                         "project_id:guests",
                                         "user_id:ann",
                                         "user_id:%(keeper)s",
                                         "project_domain_id:default",
                                         "user_domain_id:default",
                                         "False:%(protected)s",
                                         "'public':%(visibility)s",
                                         "rule:default"};
    unsigned kind = depth > 0 ? draw(seed, 5) : 0;
    if (kind == 0) {
        check_ok(buf_append_str(out, leaves[draw(seed, array_len(leaves) - !named)]));
        return;
    }
    check_ok(buf_append_str(out, kind == 1 ? "not (" : "("));
    draw_rule(seed, depth - 1, named, out);
    if (kind > 1) {
        check_ok(buf_append_str(out, kind == 2 ? " and " : " or "));
        draw_rule(seed, depth - 1, named, out);
    }
    check_ok(buf_append_str(out, ")"));
}

static struct policy_rules *rules_of(const char *text)
{
    struct policy_rules *rules = NULL;
    struct err err = {0};
    check_ok(policy_rules_parse(text, strlen(text), &rules, &err));
    return rules;
}

static struct policy_rules *draw_file(uint32_t *seed, const char *name, struct buf *text)
{
    check_ok(buf_append_str(text, "default: \""));
    draw_rule(seed, draw(seed, 3), false, text);
    check_ok(buf_printf(text, "\"\n%s: \"", name));
    draw_rule(seed, draw(seed, 4), true, text);
    check_ok(buf_append_str(text, "\"\n"));
    return rules_of(text->data);
}

/* A request, and the same one of the ordinary tenant. */
struct trial {
    struct caller caller, tenant;
    json_t *image;
    bool owns, member;
};

static struct trial draw_trial(uint32_t *seed)
{
    static const unsigned roles[] = {0,      ROLE_READER,           TENANT,
                                     TENANT, TENANT | ROLE_SERVICE, ROLE_SERVICE};
    static const char *const others[][2] = {
        {NULL, NULL},
        {"_member_\n", "_member_\n"},
        {"curator\n", NULL},
        {"curator\nManager\n_member_\n", "manager\n_member_\n"}};
    static const char *const visibilities[] = {"public", "community", "shared", "private"};
    unsigned other = draw(seed, array_len(others)), visibility = draw(seed, 4);
    struct trial t = {.caller = {.scope = SCOPE_PROJECT,
                                 .user_id = "ann",
                                 .project_id = "guests",
                                 .user_domain_id = "default",
                                 .project_domain_id = "default",
                                 .other_roles = others[other][0]}};
    t.caller.roles = roles[draw(seed, array_len(roles))];
    t.tenant = t.caller;
    t.caller.with_service = draw(seed, 4) == 0;
    t.tenant.roles &= TENANT;
    t.tenant.other_roles = others[other][1];
    (void)snprintf(t.tenant.user_id, sizeof(t.tenant.user_id), "bob");
    (void)snprintf(t.tenant.project_id, sizeof(t.tenant.project_id), "neighbours");
    unsigned owner = draw(seed, 8);
    t.owns = owner < 2;
    t.member = owner > 2 && visibility == 2 && draw(seed, 4) != 0;
    t.image = json_pack("{s:s,s:s?,s:s,s:s}", "id", "i", "owner",
                        t.owns       ? "guests"
                        : owner == 2 ? NULL
                                     : "owners",
                        "status", "active", "visibility", visibilities[visibility]);
    check_ok(json_set_bool(t.image, "protected", draw(seed, 2) == 0));
    check_ok(json_set_str(t.image, "keeper", draw(seed, 2) == 0 ? "ann" : "carl"));
    return t;
}

static bool admits(const struct policy_rules *rules, const char *name, const struct caller *who,
                   const struct trial *t)
{
    json_auto_t *target = json_copy(t->image);
    if (t->member) {
        check_ok(json_set_str(target, "member_id", who->project_id));
    }
    return policy_rules_ask(rules, name, who, target) == 1;
}

static bool may(const struct policy_rules *rules, enum image_action action, struct caller who,
                const struct trial *t)
{
    who.rules = rules;
    return policy_image(&who, action, t->image, t->member, NULL) == 0;
}

static bool names(const struct policy_rules *rules, const char *name)
{
    char words[64];
    json_auto_t *sentences = policy_rules_reach(rules);
    char_auto_t *text = json_text(sentences, NULL);
    (void)snprintf(words, sizeof(words), "the rule %s lets", name);
    return strstr(text, words) != NULL;
}

struct tally {
    unsigned stopped, curators;
};

/* False: the answer is not the one that docs/policies.md describes. */
static bool judge(const struct policy_rules *rules, size_t n, const struct trial *t,
                  struct tally *tally)
{
    enum image_action action = guarded[n].action;
    const char *name = guarded[n].name;
    bool location = action == ACT_LOCATIONS_READ || action == ACT_LOCATIONS_ADD;
    bool sees = may(NULL, ACT_SHOW, t->caller, t), built_in = may(NULL, action, t->caller, t);
    bool for_another = action == ACT_MEMBER_STATUS    ? !t->member
                       : action == ACT_LOCATIONS_READ ? !t->owns && !sees
                                                      : !t->owns;
    bool admitted = admits(rules, name, &t->caller, t) && (sees || location);
    bool singled_out = (t->caller.roles & ROLE_READER) != 0 && !admits(rules, name, &t->tenant, t);
    bool expected = admitted && (!for_another || built_in || singled_out);
    bool reaches = expected && for_another && !built_in && !(location && t->caller.with_service);
    tally->stopped += admitted && !expected;
    tally->curators += reaches;
    struct caller admin = t->caller;
    admin.roles = ROLE_ADMIN | TENANT;
    return may(rules, action, t->caller, t) == expected && (!reaches || names(rules, name)) &&
           may(rules, action, admin, t) == admits(rules, name, &admin, t);
}

static void only_a_rule_that_singles_the_caller_out_reaches_another_project(void **state)
{
    (void)state;
    struct tally tally = {0};
    for (uint32_t file = 1; file <= FILES; file++) {
        uint32_t seed = file;
        size_t n = file % array_len(guarded);
        buf_auto_t text = {0};
        struct policy_rules *rules = draw_file(&seed, guarded[n].name, &text);
        for (unsigned i = 0; i < TRIALS; i++) {
            struct trial t = draw_trial(&seed);
            if (!judge(rules, n, &t, &tally)) {
                fail_msg("file %u, trial %u: %s", file, i, text.data);
            }
            json_decref(t.image);
        }
        policy_rules_free(rules);
    }
    check(tally.stopped > FILES && tally.curators > FILES / 2);
}

static void get_image_lets_a_user_without_reader_see_what_a_reader_sees(void **state)
{
    (void)state;
    unsigned seen = 0;
    for (uint32_t file = 1; file <= FILES; file++) {
        uint32_t seed = file;
        buf_auto_t text = {0};
        struct policy_rules *rules = draw_file(&seed, "get_image", &text);
        for (unsigned i = 0; i < TRIALS; i++) {
            struct trial t = draw_trial(&seed);
            struct caller reader = t.caller;
            reader.roles = ROLE_READER;
            t.caller.roles = 0;
            bool sees =
                may(NULL, ACT_SHOW, reader, &t) && admits(rules, "get_image", &t.caller, &t);
            check(!may(NULL, ACT_SHOW, t.caller, &t));
            t.caller.rules = rules;
            if (may(rules, ACT_SHOW, t.caller, &t) != sees ||
                may(rules, ACT_MEMBER_LIST, t.caller, &t) != sees ||
                may(rules, ACT_DOWNLOAD, t.caller, &t) || may(rules, ACT_DELETE, t.caller, &t) ||
                (sees && policy_image(&t.caller, ACT_LIST, NULL, false, NULL) != 0)) {
                fail_msg("file %u, trial %u: %s", file, i, text.data);
            }
            seen += sees;
            json_decref(t.image);
        }
        policy_rules_free(rules);
    }
    check(seen > FILES);
}

static void a_user_whom_get_image_never_admits_gets_no_list(void **state)
{
    (void)state;
    static const char *const files[] = {"default: \"\"", "get_image: role:member",
                                        "get_image: role:reader and project_id:%(owner)s",
                                        "get_image: \"\"\nget_images: role:member"};
    for (size_t i = 0; i < array_len(files); i++) {
        struct policy_rules *rules = rules_of(files[i]);
        struct caller old = {
            .scope = SCOPE_PROJECT, .project_id = "p", .other_roles = "_member_\n", .rules = rules};
        check_code(policy_image(&old, ACT_LIST, NULL, false, NULL), TSR_EFORBIDDEN);
        policy_rules_free(rules);
    }
}

static void locations_of_an_image_that_get_image_hides_stay_hidden(void **state)
{
    (void)state;
    struct policy_rules *rules =
        rules_of("get_image: project_id:%(owner)s\nfetch_image_location: role:member");
    struct caller guest = {
        .scope = SCOPE_PROJECT, .project_id = "guests", .roles = TENANT, .rules = rules};
    json_auto_t *image = json_pack("{s:s,s:s}", "owner", "owners", "visibility", "public");
    check_code(policy_image(&guest, ACT_LOCATIONS_READ, image, false, NULL), TSR_ENOENT);
    policy_rules_free(rules);
}

static void usual_rules_are_named_only_if_they_reach_further_than_in_glance(void **state)
{
    (void)state;
    static const struct {
        const char *name, *rule;
        bool named;
    } rows[] = {
        {"delete_image", "", false},
        {"delete_image", "role:admin or role:member or role:_member_", false},
        {"delete_image", "rule:context_is_admin or (role:member and project_id:%(project_id)s)",
         false},
        {"delete_image", "is_admin:True or tenant:%(owner)s", false},
        {"delete_image", "role:admin and system_scope:all", false},
        {"delete_image", "not role:guest", false},
        {"delete_image", "role:curator or @", false},
        {"delete_image", "role:curator and project_id:%(owner)s", false},
        {"delete_image", "role:admin or role:curator", true},
        {"delete_image", "role:member and project_id:4711", true},
        {"modify_image", "service_roles:service", true},
        {"modify_member", "role:member and project_id:%(member_id)s", false},
        {"modify_member", "project_id:%(owner)s", true},
        {"fetch_image_location", "role:service or service_roles:service", false},
        {"add_image_location", "role:service or role:member", false},
        {"add_image_location", "role:backup", true},
        {"download_image", "role:curator", false},
        {"copy_image", "role:curator", false},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        buf_auto_t text = {0};
        check_ok(buf_printf(&text, "%s: \"%s\"", rows[i].name, rows[i].rule));
        struct policy_rules *rules = rules_of(text.data);
        if (names(rules, rows[i].name) != rows[i].named) {
            fail_msg("%s", text.data);
        }
        policy_rules_free(rules);
    }
    check(!names(NULL, "delete_image"));
}

TEST_MAIN(cmocka_unit_test(only_a_rule_that_singles_the_caller_out_reaches_another_project),
          cmocka_unit_test(get_image_lets_a_user_without_reader_see_what_a_reader_sees),
          cmocka_unit_test(a_user_whom_get_image_never_admits_gets_no_list),
          cmocka_unit_test(locations_of_an_image_that_get_image_hides_stay_hidden),
          cmocka_unit_test(usual_rules_are_named_only_if_they_reach_further_than_in_glance))
