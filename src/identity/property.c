/* A file of protected properties: which roles or rules may create, read, update, delete them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/rule.h"
#include "identity/sections.h"
#include "tessera/base/pattern.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"

enum { SECTIONS_MAX = 128, ROLE_SIZE = 1024 /* Keystone allows 255 characters */ };

struct section {
    struct pattern *expression;
    char *text; /* of the expression, as it was written */
    char *who[PROPERTY_ACTS];
    struct rule_tree rule[PROPERTY_ACTS]; /* policies */
};
struct property_rules {
    bool policies;
    const struct policy_rules *rules;
    struct policy_rules *built_in; /* stands for a policy file if there is none */
    struct section items[SECTIONS_MAX];
    size_t count;
};

static const char *const act_names[] = {"create", "read", "update", "delete", NULL};

/* --- asking --------------------------------------------------------------------------------- */

/* Copies the first role of a @list, and returns the rest. Only commas separate roles, whose names
 * may have blanks. */
static const char *next_role(const char *list, char *role, size_t room)
{
    list += strspn(list, " \t\n");
    size_t size = strcspn(list, ","), kept = size;
    while (kept > 0 && strchr(" \t\n", list[kept - 1]) != NULL) {
        kept--;
    }
    (void)snprintf(role, room, "%.*s", (int)kept, list);
    return list + size + (list[size] == ',');
}

static bool roles_hold(const char *list, const struct caller *caller)
{
    char role[ROLE_SIZE];
    bool holds = false;
    while (*list != '\0') {
        list = next_role(list, role, sizeof(role));
        if (strcmp(role, "!") == 0) {
            return false; /* whatever else the list names, as in Glance */
        }
        holds = holds || strcmp(role, "@") == 0 || rule_role(caller, role);
    }
    return holds;
}

static bool list_strange(const char *list, char role_out[256])
{
    while (*list != '\0') {
        list = next_role(list, role_out, 256);
        if (role_out[0] != '\0' && strcmp(role_out, "@") != 0 && strcmp(role_out, "!") != 0 &&
            !rule_role_known(role_out)) {
            return true;
        }
    }
    return false;
}

bool property_rules_strange(const struct property_rules *rules, char role_out[256])
{
    for (size_t i = 0; rules != NULL && !rules->policies && i < rules->count; i++) {
        for (int act = 0; act < PROPERTY_ACTS; act++) {
            if (list_strange(rules->items[i].who[act], role_out)) {
                return true;
            }
        }
    }
    return false;
}

bool property_allowed(const struct property_rules *rules, enum property_act act, const char *name,
                      const struct caller *caller, const json_t *image)
{
    if (rules == NULL || caller->local_admin) {
        return true;
    }
    for (size_t i = 0; i < rules->count; i++) {
        const struct section *s = &rules->items[i];
        enum pattern_result result = pattern_search(s->expression, name);
        if (result == PATTERN_ABSENT) {
            continue;
        }
        if (result == PATTERN_UNDECIDED) { /* a later section might allow what this one forbids */
            return false;
        }
        return rules->policies
                   ? rule_ask(&s->rule[act], policy_rules_named, rules->rules, caller, image)
                   : roles_hold(s->who[act], caller);
    }
    return false;
}

bool property_rules_refer(const struct property_rules *rules, const char *name)
{
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        for (int act = 0; act < PROPERTY_ACTS; act++) {
            if (rule_refers(&rules->items[i].rule[act], name)) {
                return true;
            }
        }
    }
    return false;
}

/* Whether a role's name consists of words that each mean something alone, as in `admin member`. */
static bool hides_a_separator(const char *list)
{
    char role[ROLE_SIZE], *rest = NULL;
    while (*list != '\0') {
        unsigned words = 0, known = 0;
        list = next_role(list, role, sizeof(role));
        for (char *w = strtok_r(role, " \t\n", &rest); w != NULL;
             w = strtok_r(NULL, " \t\n", &rest)) {
            words++;
            known += rule_role_known(w) || strcmp(w, "@") == 0 || strcmp(w, "!") == 0;
        }
        if (words > 1 && known == words) {
            return true;
        }
    }
    return false;
}

static void line_doubts(const struct property_rules *rules, const struct section *s, int act,
                        rules_doubt_cb tell, void *arg)
{
    const struct rule_tree *tree = &s->rule[act];
    char name[80], text[RULE_DOUBT_SIZE];
    (void)snprintf(name, sizeof(name), "[%.60s] %s", s->text, act_names[act]);
    rule_doubts(tree, name, tell, arg);
    if (!rules->policies && hides_a_separator(s->who[act])) {
        (void)snprintf(text, sizeof(text),
                       "%s: only commas separate roles, as in Glance, so words without one between "
                       "them name a single role",
                       name);
        tell(arg, text);
    }
    for (int i = 0; i < tree->count; i++) {
        const struct rule_node *n = &tree->nodes[i];
        if (n->kind == RULE_NAMED && !policy_rules_know(rules->rules, n->value)) {
            (void)snprintf(text, sizeof(text),
                           "%s: nobody passes rule:%.80s, because policy_file has no such rule",
                           name, n->value);
            tell(arg, text);
        }
    }
}

void property_rules_doubts(const struct property_rules *rules, rules_doubt_cb tell, void *arg)
{
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        const struct section *s = &rules->items[i];
        char text[RULE_DOUBT_SIZE];
        if (pattern_floats(s->expression)) {
            (void)snprintf(text, sizeof(text),
                           "[%.80s] is found anywhere in a name, as in Glance: write [^(%.80s)] if "
                           "you mean only the names that begin with it, or else [.*(%.80s)]",
                           s->text, s->text, s->text);
            tell(arg, text);
        }
        for (int act = 0; act < PROPERTY_ACTS; act++) {
            line_doubts(rules, s, act, tell, arg);
        }
    }
}

/* --- reading -------------------------------------------------------------------------------- */

/* Removes the comments and quotes from each line of a @value. */
static int clean_value(char *value, bool policies, struct err *err)
{
    char *to = value;
    for (char *line = value, *end; line != NULL; line = end) {
        end = strchr(line, '\n');
        if (end != NULL) {
            *end++ = '\0';
        }
        int rv = policies ? text_value(line, "#", err) : text_list(line, "#", err);
        if (rv != 0) {
            return rv;
        }
        size_t size = strlen(line);
        memmove(to, line, size);
        to += size;
        *to++ = end == NULL ? '\0' : policies ? ' ' : '\n';
    }
    return 0;
}

/* Glance puts "rule:" before the value, so its first word is a rule's name. Here the value may also
 * be a whole rule. An empty one admits nobody, unlike an empty rule of the policy file. */
static int parse_policy(const struct property_rules *r, const char *value, struct rule_tree *out,
                        struct err *err)
{
    buf_auto_t text = {0};
    char first[256];
    value += strspn(value, " ");
    (void)snprintf(first, sizeof(first), "%.*s", (int)strcspn(value, " \t"), value);
    bool named = policy_rules_know(r->rules, first) ||
                 (strpbrk(first, ":@!()") == NULL && !str_ieq(first, "not"));
    if (buf_printf(&text, "%s%s", value[0] == '\0' ? "!" : named ? "rule:" : "", value) != 0) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    return rule_parse(text.data, out, err);
}

static int read_act(const struct property_rules *r, const json_t *file, const json_t *section,
                    struct section *s, int act, struct err *err)
{
    buf_auto_t value = {0};
    struct err why = {0};
    unsigned line = (unsigned)json_int(section, "line", 0);
    int rv = sections_value(file, section, act_names[act], &value, &line);
    if (rv == TSR_ENOENT) {
        return err_set(err, TSR_EINVAL, "line %u: the section has no rule for %s", line,
                       act_names[act]);
    }
    if (rv != 0) {
        return err_set(err, rv, "line %u: %s: %s", line, act_names[act],
                       rv == TSR_EINVAL ? "it refers to itself, or is too long" : "out of memory");
    }
    s->who[act] = strdup(value.size > 0 ? value.data : "");
    if (s->who[act] == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    rv = clean_value(s->who[act], r->policies, &why);
    if (rv == 0 && r->policies) {
        rv = parse_policy(r, s->who[act], &s->rule[act], &why);
    }
    return rv == 0 ? 0 : err_set(err, rv, "line %u: %s: %.200s", line, act_names[act], why.msg);
}

static int read_section(struct property_rules *r, const json_t *file, const json_t *section,
                        struct err *err)
{
    const char *name = json_str(section, "name");
    unsigned line = (unsigned)json_int(section, "line", 0);
    struct err why = {0};
    if (r->count == SECTIONS_MAX) {
        return err_set(err, TSR_EINVAL, "line %u: too many sections", line);
    }
    struct section *s = &r->items[r->count++];
    int rv = pattern_compile(name, &s->expression, &why);
    if (rv != 0) {
        return err_set(err, rv, "line %u: %.80s: %.120s", line, name, why.msg);
    }
    s->text = strdup(name);
    if (s->text == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    for (int act = 0; rv == 0 && act < PROPERTY_ACTS; act++) {
        rv = read_act(r, file, section, s, act, err);
    }
    return rv;
}

int property_rules_parse(const char *text, size_t size, bool policies,
                         const struct policy_rules *rules, struct property_rules **out,
                         struct err *err)
{
    struct property_rules *r = calloc(1, sizeof(*r));
    char_auto_t *copy = calloc(1, size + 1);
    json_auto_t *file = NULL;
    if (r == NULL || copy == NULL) {
        free(r);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    memcpy(copy, text, size);
    int rv = text_clean(copy, size, TEXT_LINES, err);
    if (rv == 0) {
        rv = sections_read(copy, act_names, &file, err);
    }
    if (rv == 0 && policies && rules == NULL) {
        rv = policy_rules_parse("{}", 2, &r->built_in, err);
    }
    r->policies = policies;
    r->rules = rules != NULL ? rules : r->built_in;
    const json_t *sections = json_arr(file, "sections");
    for (size_t i = 0; rv == 0 && i < json_array_size(sections); i++) {
        rv = read_section(r, file, json_array_get(sections, i), err);
    }
    if (rv != 0) {
        property_rules_free(r);
        return rv;
    }
    *out = r;
    return 0;
}

void property_rules_free(struct property_rules *r)
{
    for (size_t i = 0; r != NULL && i < r->count; i++) {
        struct section *s = &r->items[i];
        pattern_free(s->expression);
        free(s->text);
        for (int act = 0; act < PROPERTY_ACTS; act++) {
            free(s->who[act]);
            rule_free(&s->rule[act]);
        }
    }
    policy_rules_free(r != NULL ? r->built_in : NULL);
    free(r);
}
