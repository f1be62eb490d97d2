/* A policy file: names and their rules. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/rule.h"
#include "identity/rules_yaml.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/identity/administrators.h"
#include "tessera/model/rule_built_in.h"
#include "tessera/model/rule_reach.h"

enum { RULES_MAX = 512 };

struct named_rule {
    char *name, *text;
    struct rule_tree tree;
    int mark; /* of the search for circles; 0: no rule of the file leads here */
};
struct policy_rules {
    struct named_rule items[RULES_MAX];
    size_t count;
    struct named_rule built_in[RULE_BUILT_IN_COUNT]; /* without names and texts */
};

/* What services usually say about administrators. A file may define these differently. */
static const char *const usual[] = {"admin_required", "context_is_admin", "admin_api", "is_admin"};

/* Names that Glance's own files also have, and that nothing uses here. */
static const char *const of_glance[] = {
    "default",
    "manage_image_cache",
    "get_task",
    "get_tasks",
    "add_task",
    "modify_task",
    "metadef_default",
    "metadef_admin",
    "get_metadef_namespace",
    "get_metadef_namespaces",
    "modify_metadef_namespace",
    "add_metadef_namespace",
    "delete_metadef_namespace",
    "get_metadef_object",
    "get_metadef_objects",
    "modify_metadef_object",
    "add_metadef_object",
    "delete_metadef_object",
    "list_metadef_resource_types",
    "get_metadef_resource_type",
    "add_metadef_resource_type_association",
    "remove_metadef_resource_type_association",
    "get_metadef_property",
    "get_metadef_properties",
    "modify_metadef_property",
    "add_metadef_property",
    "remove_metadef_property",
    "get_metadef_tag",
    "get_metadef_tags",
    "modify_metadef_tag",
    "add_metadef_tag",
    "add_metadef_tags",
    "delete_metadef_tag",
    "delete_metadef_tags",
};

static struct named_rule *find(const struct policy_rules *r, const char *name)
{
    for (size_t i = 0; i < r->count; i++) {
        if (strcmp(r->items[i].name, name) == 0) {
            return (struct named_rule *)(uintptr_t)&r->items[i];
        }
    }
    return NULL;
}

/* What rule:@name refers to: the file's rule, or else the one that Glance has in its code. */
static struct named_rule *referred(const struct policy_rules *r, const char *name)
{
    if (r == NULL) {
        return NULL;
    }
    struct named_rule *own = find(r, name);
    int number = own == NULL ? rule_built_in_find(name) : -1;
    return number < 0 ? own : (struct named_rule *)(uintptr_t)&r->built_in[number];
}

static bool is_among(const char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_usual(const char *name)
{
    return is_among(usual, array_len(usual), name);
}

const struct rule_tree *policy_rules_tree(const struct policy_rules *rules, const char *name)
{
    const struct named_rule *rule = referred(rules, name);
    return rule != NULL ? &rule->tree : NULL;
}

bool policy_rules_know(const struct policy_rules *rules, const char *name)
{
    return referred(rules, name) != NULL || is_usual(name);
}

bool policy_rules_named(const void *rules, const char *name, const struct caller *caller,
                        const json_t *image)
{
    const struct policy_rules *r = rules;
    const struct named_rule *rule = referred(r, name);
    return rule != NULL ? rule_ask(&rule->tree, policy_rules_named, r, caller, image)
                        : is_usual(name) && (caller->local_admin || caller_is_admin(caller));
}

bool policy_rules_certain(const struct policy_rules *rules, const char *name, bool result,
                          const struct caller *caller, const json_t *known)
{
    const struct named_rule *rule = referred(rules, name);
    return rule != NULL ? rule_certain(&rule->tree, result, rules, caller, known)
                        : policy_rules_named(rules, name, caller, known) == result;
}

bool policy_rules_strange(const struct policy_rules *rules, char role_out[256])
{
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        const struct rule_tree *tree = &rules->items[i].tree;
        for (int n = 0; n < tree->count; n++) {
            if (tree->nodes[n].kind == RULE_ROLE && !rule_role_known(tree->nodes[n].value)) {
                (void)snprintf(role_out, 256, "%.255s", tree->nodes[n].value);
                return true;
            }
        }
    }
    return false;
}

bool policy_rules_name_services(const struct policy_rules *rules)
{
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        const struct rule_tree *tree = &rules->items[i].tree;
        for (int n = 0; n < tree->count; n++) {
            if (tree->nodes[n].kind == RULE_CHECK &&
                strcmp(tree->nodes[n].key, RULE_SERVICE_KEY) == 0) {
                return true;
            }
        }
    }
    return false;
}

int policy_rules_ask(const struct policy_rules *rules, const char *name,
                     const struct caller *caller, const json_t *image)
{
    const struct named_rule *rule = rules != NULL ? find(rules, name) : NULL;
    return rule == NULL ? -1 : rule_ask(&rule->tree, policy_rules_named, rules, caller, image);
}

static bool is_used(const struct policy_rules *r, const struct property_rules *properties,
                    const char *name)
{
    for (size_t i = 0; i < r->count; i++) {
        if (rule_refers(&r->items[i].tree, name)) {
            return true;
        }
    }
    for (size_t i = 0; i < RULE_BUILT_IN_COUNT; i++) {
        if (r->built_in[i].mark != 0 && rule_refers(&r->built_in[i].tree, name)) {
            return true;
        }
    }
    return policy_asks(name) || is_usual(name) || is_among(of_glance, array_len(of_glance), name) ||
           property_rules_refer(properties, name);
}

const char *policy_rules_unused(const struct policy_rules *rules,
                                const struct property_rules *properties, size_t *at)
{
    while (rules != NULL && *at < rules->count) {
        const char *name = rules->items[(*at)++].name;
        if (!is_used(rules, properties, name)) {
            return name;
        }
    }
    return NULL;
}

void policy_rules_doubts(const struct policy_rules *rules, rules_doubt_cb tell, void *arg)
{
    struct err err = {0};
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        rule_doubts(&rules->items[i].tree, rules->items[i].name, tell, arg);
    }
    if (administrators_check_rule(rules, &err) != 0) {
        tell(arg, err.msg);
    }
}

static const char *text_of(const void *rules, const char *name)
{
    const struct named_rule *rule = rules != NULL ? find(rules, name) : NULL;
    return rule != NULL ? rule->text : NULL;
}

json_t *policy_rules_reach(const struct policy_rules *rules)
{
    return rule_reach_sentences(text_of, rules);
}

/* --- reading -------------------------------------------------------------------------------- */

static int add(void *arg, const char *name, const char *text, struct err *err)
{
    struct policy_rules *r = arg;
    struct err why = {0};
    if (name[0] == '\0' || r->count == RULES_MAX) {
        return err_set(err, TSR_EINVAL,
                       r->count == RULES_MAX ? "too many rules" : "a rule without a name");
    }
    if (find(r, name) != NULL) {
        return err_set(err, TSR_EINVAL, "%.60s: there are two rules of this name", name);
    }
    struct named_rule *item = &r->items[r->count];
    int rv = rule_parse(text, &item->tree, &why);
    if (rv != 0) {
        return err_set(err, rv, "%.60s: %.180s", name, why.msg);
    }
    item->name = strdup(name);
    item->text = strdup(text);
    if (item->name == NULL || item->text == NULL) {
        free(item->name);
        free(item->text);
        rule_free(&item->tree);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    r->count++;
    return 0;
}

static int read_json(struct policy_rules *r, const char *text, size_t size, struct err *err)
{
    json_auto_t *all = json_parse(text, size);
    json_t *value;
    const char *name;
    int rv = all != NULL ? 0 : TSR_EINVAL;
    if (rv != 0) {
        json_explain(text, size, err);
    } else if (!json_is_object(all)) {
        return err_set(err, TSR_EINVAL, "this is not a JSON object");
    }
    if (rv != 0) {
        return rv;
    }
    json_object_foreach(all, name, value)
    {
        if (!json_is_string(value)) {
            return err_set(err, TSR_EINVAL, "%.60s: the rule must be a string", name);
        }
        rv = add(r, name, json_string_value(value), err);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* No rule may refer to itself, even through others, or to a rule that does not exist. */
static int check_circle(struct policy_rules *r, struct named_rule *rule, const char *name,
                        struct err *err)
{
    int rv = 0;
    if (rule->mark == 2) {
        return 0;
    }
    if (rule->mark == 1) {
        return err_set(err, TSR_EINVAL, "%.60s: the rule refers to itself", name);
    }
    rule->mark = 1;
    for (int i = 0; i < rule->tree.count && rv == 0; i++) {
        const struct rule_node *n = &rule->tree.nodes[i];
        struct named_rule *other = n->kind == RULE_NAMED ? referred(r, n->value) : NULL;
        if (n->kind == RULE_NAMED && other == NULL && !is_usual(n->value)) {
            rv = err_set(err, TSR_EINVAL, "%.60s: there is no rule %.60s", name, n->value);
        } else if (other != NULL) {
            rv = check_circle(r, other, n->value, err);
        }
    }
    rule->mark = 2;
    return rv;
}

/* Whether JSON follows the comments at the start, which are then blanked: JSON has none. */
static bool begins_as_json(char *text)
{
    char *at = text + strspn(text, " \t\n");
    while (*at == '#') {
        at += strcspn(at, "\n");
        at += strspn(at, " \t\n");
    }
    bool json = *at == '{';
    for (char *p = text; json && p < at; p++) {
        *p = *p == '\n' ? '\n' : ' ';
    }
    return json;
}

int policy_rules_parse(const char *text, size_t size, struct policy_rules **out, struct err *err)
{
    struct policy_rules *r = calloc(1, sizeof(*r));
    char_auto_t *copy = calloc(1, size + 1);
    if (r == NULL || copy == NULL) {
        free(r);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    memcpy(copy, text, size);
    int rv = text_clean(copy, size, TEXT_LINES, err);
    if (rv == 0) {
        rv = begins_as_json(copy) ? read_json(r, copy, strlen(copy), err)
                                  : rules_yaml_read(&(struct rules_sink){add, r}, copy, err);
    }
    for (int i = 0; rv == 0 && i < RULE_BUILT_IN_COUNT; i++) {
        rv = rule_parse(rule_built_in_text(i), &r->built_in[i].tree, err);
    }
    for (size_t i = 0; rv == 0 && i < r->count; i++) {
        rv = check_circle(r, &r->items[i], r->items[i].name, err);
    }
    if (rv != 0) {
        policy_rules_free(r);
        return rv;
    }
    *out = r;
    return 0;
}

void policy_rules_free(struct policy_rules *r)
{
    for (size_t i = 0; r != NULL && i < r->count; i++) {
        free(r->items[i].name);
        free(r->items[i].text);
        rule_free(&r->items[i].tree);
    }
    for (size_t i = 0; r != NULL && i < RULE_BUILT_IN_COUNT; i++) {
        rule_free(&r->built_in[i].tree);
    }
    free(r);
}
