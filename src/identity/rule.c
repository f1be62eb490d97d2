#include "identity/rule.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

bool rule_refers(const struct rule_tree *tree, const char *name)
{
    for (int i = 0; i < tree->count; i++) {
        if (tree->nodes[i].kind == RULE_NAMED && strcmp(tree->nodes[i].value, name) == 0) {
            return true;
        }
    }
    return false;
}

bool rule_role_known(const char *role)
{
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        if (str_ieq(identity_role_table[i].name, role)) {
            return true;
        }
    }
    return false;
}

bool rule_role(const struct caller *caller, const char *role)
{
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        if (str_ieq(identity_role_table[i].name, role)) {
            return (caller->roles & identity_role_table[i].bit) != 0;
        }
    }
    size_t size = strlen(role);
    const char *others = caller->other_roles != NULL ? caller->other_roles : "";
    for (const char *p = others; *p != '\0'; p += strcspn(p, "\n") + 1) {
        if (strcspn(p, "\n") == size && strncasecmp(p, role, size) == 0) {
            return true;
        }
    }
    return false;
}

/* Copies @text without its quotes into @out. False: it has no quotes, or it is too long. */
static bool unquoted(const char *text, char *out, size_t size)
{
    size_t n = strlen(text);
    if (n < 2 || (text[0] != '\'' && text[0] != '"') || text[n - 1] != text[0] || n - 1 > size) {
        return false;
    }
    memcpy(out, text + 1, n - 2);
    out[n - 2] = '\0';
    return true;
}

/* Copies the constant that @key is into @out: a text in quotes, True, False or a number. False: it
 * is none. */
static bool constant(const char *key, char *out, size_t size)
{
    bool bare = strcmp(key, "True") == 0 || strcmp(key, "False") == 0 ||
                key[strspn(key, "0123456789")] == '\0';
    return bare ? str_copy(out, size, key) : unquoted(key, out, size);
}

/* The caller's field with that name, "" if this caller lacks it. NULL: no caller has it. */
static const char *caller_text(const struct caller *c, const char *key)
{
    const struct {
        const char *key, *value;
    } known[] = {
        {"user_id", c->user_id},
        {"project_id", c->project_id},
        {"tenant", c->project_id},
        {"tenant_id", c->project_id},
        {"domain_id", c->domain_id},
        {"user_domain_id", c->user_domain_id},
        {"project_domain_id", c->project_domain_id},
        {RULE_SERVICE_KEY, c->with_service ? "service" : ""},
        {"system_scope", c->scope == SCOPE_SYSTEM ? "all" : ""},
        {"is_admin", c->local_admin || caller_is_admin(c) ? "True" : "False"},
    };
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(known[i].key, key) == 0) {
            return known[i].value;
        }
    }
    return NULL;
}

static const char *image_text(const json_t *image, const char *key, char number[32])
{
    static const char *const owner[] = {"project_id", "tenant", "tenant_id"};
    for (size_t i = 0; i < sizeof(owner) / sizeof(owner[0]); i++) {
        key = strcmp(key, owner[i]) == 0 ? "owner" : key;
    }
    key = strcmp(key, "image_id") == 0 ? "id" : key;
    const json_t *value = json_object_get(image, key);
    if (value == NULL && strcmp(key, "member_id") != 0) { /* no property makes a member */
        value = json_object_get(json_obj(image, "props"), key);
    }
    if (json_is_integer(value)) {
        (void)snprintf(number, 32, "%lld", (long long)json_integer_value(value));
        return number;
    }
    return json_is_true(value) ? "True" : json_is_false(value) ? "False" : json_string_value(value);
}

/* The value of a check: a text, or a field of the image for %(name)s. */
static const char *wanted_text(const json_t *image, const char *value, char *memory, size_t size)
{
    size_t n = strlen(value);
    if (n > 4 && n - 4 < size && strncmp(value, "%(", 2) == 0 && strcmp(value + n - 2, ")s") == 0) {
        char key[256], number[32];
        (void)snprintf(key, sizeof(key), "%.*s", (int)(n - 4), value + 2);
        const char *text = image_text(image, key, number);
        return text != NULL && str_copy(memory, size, text) ? memory : NULL;
    }
    return unquoted(value, memory, size) ? memory : value;
}

static bool check_holds(const struct rule_node *n, const struct caller *caller, const json_t *image)
{
    char literal[256], memory[256];
    bool fixed = constant(n->key, literal, sizeof(literal));
    const char *have = fixed ? literal : caller_text(caller, n->key);
    const char *want = wanted_text(image, n->value, memory, sizeof(memory));
    if (have == NULL || want == NULL || (!fixed && have[0] == '\0')) {
        return false;
    }
    return strcmp(n->key, "is_admin") == 0 ? str_ieq(have, strcmp(want, "1") == 0 ? "True" : want)
                                           : strcmp(have, want) == 0;
}

static bool is_callers_key(const char *key)
{
    static const struct caller anybody;
    char literal[256];
    return constant(key, literal, sizeof(literal)) || caller_text(&anybody, key) != NULL;
}

json_t *rule_target_of(const struct caller *c)
{
    static const char *const keys[] = {"user_id", "domain_id", "user_domain_id",
                                       "project_domain_id"};
    json_t *target = tsr_need(json_pack("{s:s}", "owner", c->project_id));
    for (size_t i = 0; i < array_len(keys); i++) {
        (void)json_set_str(target, keys[i], caller_text(c, keys[i]));
    }
    return target;
}

const char *rule_unknown_key(const struct rule_node *check)
{
    static const struct caller anybody;
    char memory[256];
    if (!is_callers_key(check->key)) {
        return check->key;
    }
    json_auto_t *target = rule_target_of(&anybody);
    return wanted_text(target, check->value, memory, sizeof(memory)) == NULL ? check->value : NULL;
}

void rule_doubts(const struct rule_tree *tree, const char *name, rules_doubt_cb tell, void *arg)
{
    for (int i = 0; i < tree->count; i++) {
        const struct rule_node *n = &tree->nodes[i];
        char text[RULE_DOUBT_SIZE];
        if (n->kind == RULE_CHECK && !is_callers_key(n->key)) {
            (void)snprintf(text, sizeof(text),
                           "%.80s: nobody passes %.80s:%.80s, because callers have no field %.80s",
                           name, n->key, n->value, n->key);
            tell(arg, text);
        }
    }
}

static bool ask(const struct rule_tree *t, int at, rule_named_fn named, const void *arg,
                const struct caller *caller, const json_t *image)
{
    const struct rule_node *n = &t->nodes[at];
    switch (n->kind) {
    case RULE_TRUE:
        return true;
    case RULE_FALSE:
        return false;
    case RULE_ROLE:
        return rule_role(caller, n->value);
    case RULE_NAMED:
        return named(arg, n->value, caller, image);
    case RULE_CHECK:
        return check_holds(n, caller, image);
    case RULE_NOT:
        return !ask(t, n->left, named, arg, caller, image);
    case RULE_AND:
        return ask(t, n->left, named, arg, caller, image) &&
               ask(t, n->right, named, arg, caller, image);
    case RULE_OR:
        return ask(t, n->left, named, arg, caller, image) ||
               ask(t, n->right, named, arg, caller, image);
    }
    return false;
}

bool rule_ask(const struct rule_tree *tree, rule_named_fn named, const void *arg,
              const struct caller *caller, const json_t *image)
{
    return ask(tree, tree->root, named, arg, caller, image);
}

static bool certain(const struct rule_tree *t, int at, bool result,
                    const struct policy_rules *rules, const struct caller *caller,
                    const json_t *known)
{
    const struct rule_node *n = &t->nodes[at];
    char memory[256];
    if (n->kind == RULE_NAMED) {
        return policy_rules_certain(rules, n->value, result, caller, known);
    }
    if (n->kind == RULE_NOT) {
        return certain(t, n->left, !result, rules, caller, known);
    }
    if (n->kind == RULE_AND || n->kind == RULE_OR) {
        bool one_decides = (n->kind == RULE_OR) == result;
        bool left = certain(t, n->left, result, rules, caller, known);
        return left == one_decides ? left : certain(t, n->right, result, rules, caller, known);
    }
    if (n->kind == RULE_CHECK && wanted_text(known, n->value, memory, sizeof(memory)) == NULL) {
        return false;
    }
    return ask(t, at, policy_rules_named, rules, caller, known) == result;
}

bool rule_certain(const struct rule_tree *tree, bool result, const struct policy_rules *rules,
                  const struct caller *caller, const json_t *known)
{
    return certain(tree, tree->root, result, rules, caller, known);
}
