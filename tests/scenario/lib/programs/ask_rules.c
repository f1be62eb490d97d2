/* Answers as a host would under given files of rules.
 *
 * Each line of the input is {"policy", "properties", "policies", "users", "names", "image"}, where
 * a user is a list of roles. Each line of the output is "refused: WHY", or has a 0 or 1 for each
 * user, name and action, in this order. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/rules.h"

static void answer(const struct property_rules *rules, const json_t *roles, const json_t *question)
{
    struct caller caller = {.scope = SCOPE_PROJECT, .project_id = "mine"};
    buf_auto_t others = {0};
    for (size_t n = 0; n < json_array_size(roles); n++) {
        const char *role = json_string_value(json_array_get(roles, n));
        for (size_t i = 0; i < IDENTITY_ROLES; i++) {
            caller.roles |=
                str_ieq(identity_role_table[i].name, role) ? identity_role_table[i].bit : 0;
        }
        (void)buf_printf(&others, "%s\n", role);
    }
    caller.other_roles = others.data;
    const json_t *names = json_arr(question, "names");
    for (size_t n = 0; n < json_array_size(names); n++) {
        const char *name = json_string_value(json_array_get(names, n));
        for (int act = 0; act < PROPERTY_ACTS; act++) {
            printf("%d", property_allowed(rules, (enum property_act)act, name, &caller,
                                          json_obj(question, "image")));
        }
    }
}

static void ask(const json_t *question)
{
    const char *policy = json_str(question, "policy"), *file = json_str(question, "properties");
    struct policy_rules *rules = NULL;
    struct property_rules *properties = NULL;
    struct err err = {0};
    if ((policy != NULL && policy_rules_parse(policy, strlen(policy), &rules, &err) != 0) ||
        property_rules_parse(file, strlen(file), json_bool(question, "policies", false), rules,
                             &properties, &err) != 0) {
        printf("refused: %s", err.msg);
    }
    const json_t *users = json_arr(question, "users");
    for (size_t n = 0; properties != NULL && n < json_array_size(users); n++) {
        answer(properties, json_array_get(users, n), question);
    }
    printf("\n");
    property_rules_free(properties);
    policy_rules_free(rules);
}

int main(void)
{
    char_auto_t *line = NULL;
    size_t room = 0;
    while (getline(&line, &room, stdin) > 0) {
        json_auto_t *question = json_parse(line, strlen(line));
        if (json_str(question, "properties") == NULL) {
            return 2;
        }
        ask(question);
    }
    return 0;
}
