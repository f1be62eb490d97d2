/* The rule context_is_admin narrows who is an administrator, and never widens it. */
#include "test.h"

#include "tessera/identity/administrators.h"
#include "tessera/identity/rules.h"

static struct policy_rules *rules_of(const char *admin_rule)
{
    char text[512];
    struct policy_rules *rules = NULL;
    (void)snprintf(text, sizeof(text),
                   "{\"context_is_admin\": \"%s\", \"in_ops\": \"project_id:ops\", \"odd\": "
                   "\"is_admin_project:True\", \"delete_image\": \"role:admin\", \"modify_image\": "
                   "\"is_admin:True\"}",
                   admin_rule);
    check_ok(policy_rules_parse(text, strlen(text), &rules, &(struct err){0}));
    return rules;
}

static struct caller caller_of(const struct policy_rules *rules, unsigned role, const char *project)
{
    struct caller c = {.scope = project[0] != '\0' ? SCOPE_PROJECT : SCOPE_SYSTEM,
                       .roles = identity_roles_implied(role),
                       .user_id = "u",
                       .rules = rules};
    (void)snprintf(c.project_id, sizeof(c.project_id), "%s", project);
    administrators_judge(rules, &c);
    return c;
}

static bool administers(const struct policy_rules *rules, unsigned role, const char *project)
{
    struct caller c = caller_of(rules, role, project);
    return caller_is_admin(&c);
}

static void an_administrator_needs_the_role_and_the_rule(void **state)
{
    (void)state;
    static const struct {
        const char *rule;
        bool of_ops, of_shop, of_system;
        const char *unknown;
    } rows[] = {
        {"role:admin", true, true, true, NULL},
        {"@", true, true, true, NULL},
        {"!", false, false, false, NULL},
        {"role:cloud_admin", false, false, false, NULL},
        {"role:member", true, true, true, NULL},
        {"role:admin and project_id:ops", true, false, false, NULL},
        {"is_admin:True and rule:in_ops", true, false, false, NULL},
        {"rule:admin_required and (rule:in_ops or system_scope:all)", true, false, true, NULL},
        {"role:admin and project_id:%(project_id)s", true, true, false, NULL},
        {"role:admin and rule:odd", false, false, false, "is_admin_project"},
        {"rule:in_ops or rule:odd", true, false, false, "is_admin_project"},
        {"role:admin and not project_name:shop", false, false, false, "project_name"},
        {"role:admin and not user_id:%(target.user.id)s", false, false, false, "target.user.id"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct err err = {0};
        struct policy_rules *rules = rules_of(rows[i].rule);
        print_message("%s\n", rows[i].rule);
        check_int(administers(rules, ROLE_ADMIN, "ops"), rows[i].of_ops);
        check_int(administers(rules, ROLE_ADMIN, "shop"), rows[i].of_shop);
        check_int(administers(rules, ROLE_ADMIN, ""), rows[i].of_system);
        check(!administers(rules, ROLE_MEMBER, "ops"));
        check_code(administrators_check_rule(rules, &err),
                   rows[i].unknown != NULL ? TSR_EINVAL : 0);
        check(rows[i].unknown == NULL || strstr(err.msg, rows[i].unknown) != NULL);
        policy_rules_free(rules);
    }
    check(administers(NULL, ROLE_ADMIN, "shop"));
}

static void the_local_socket_is_never_excluded(void **state)
{
    (void)state;
    struct policy_rules *rules = rules_of("!");
    struct caller local = {.local_admin = true, .scope = SCOPE_SYSTEM, .roles = ROLE_ADMIN};
    administrators_judge(rules, &local);
    check(caller_is_admin(&local));
    policy_rules_free(rules);
}

/* Glance's files say role:admin in other rules, and its code keeps such a user to the project. */
static void an_excluded_admin_acts_only_in_the_own_project(void **state)
{
    (void)state;
    struct policy_rules *rules = rules_of("role:admin and rule:in_ops");
    struct caller shop = caller_of(rules, ROLE_ADMIN, "shop"),
                  ops = caller_of(rules, ROLE_ADMIN, "ops");
    json_auto_t *own = json_pack("{s:s,s:s}", "owner", "shop", "visibility", "private");
    json_auto_t *hidden = json_pack("{s:s,s:s}", "owner", "web", "visibility", "private");
    json_auto_t *open = json_pack("{s:s,s:s}", "owner", "web", "visibility", "public");
    check_ok(policy_image(&shop, ACT_DELETE, own, false, NULL));
    check_code(policy_image(&shop, ACT_MODIFY, own, false, NULL), TSR_EFORBIDDEN);
    check_code(policy_image(&shop, ACT_DOWNLOAD, hidden, false, NULL), TSR_ENOENT);
    check_code(policy_image(&shop, ACT_DELETE, open, false, NULL), TSR_EFORBIDDEN);
    check_ok(policy_image(&ops, ACT_DELETE, hidden, false, NULL));
    policy_rules_free(rules);
}

TEST_MAIN(cmocka_unit_test(an_administrator_needs_the_role_and_the_rule),
          cmocka_unit_test(the_local_socket_is_never_excluded),
          cmocka_unit_test(an_excluded_admin_acts_only_in_the_own_project))
