/* A file of protected properties: which roles or rules may create, read, update, delete them. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/rule.h"
#include "tessera/base/pattern.h"
#include "tessera/base/scoped.h"
#include "tessera/base/text_file.h"

enum { SECTIONS_MAX = 128, LINE_SIZE = 2048 };

struct section {
    struct pattern *expression;
    char *text; /* of the expression, as it was written */
    char *who[PROPERTY_ACTS];
    struct rule_tree rule[PROPERTY_ACTS]; /* policies */
};
struct property_rules {
    bool policies;
    const struct policy_rules *rules;
    struct section items[SECTIONS_MAX];
    size_t count;
};

static const char *const act_names[PROPERTY_ACTS] = {"create", "read", "update", "delete"};

/* --- asking --------------------------------------------------------------------------------- */

static bool roles_hold(const char *list, const struct caller *caller)
{
    char role[256];
    bool holds = false;
    while (*list != '\0') {
        list += strspn(list, ", \t");
        size_t size = strcspn(list, ", \t");
        (void)snprintf(role, sizeof(role), "%.*s", (int)(size < 255 ? size : 255), list);
        if (strcmp(role, "!") == 0) {
            return false; /* whatever else the list names, as in Glance */
        }
        holds = holds || strcmp(role, "@") == 0 || rule_role(caller, role);
        list += size;
    }
    return holds;
}

static bool list_strange(const char *list, char role_out[256])
{
    while (*list != '\0') {
        list += strspn(list, ", \t");
        size_t size = strcspn(list, ", \t");
        (void)snprintf(role_out, 256, "%.*s", (int)(size < 255 ? size : 255), list);
        if (size > 0 && strcmp(role_out, "@") != 0 && strcmp(role_out, "!") != 0 &&
            !rule_role_known(role_out)) {
            return true;
        }
        list += size;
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

static void line_doubts(const struct property_rules *rules, const struct section *s, int act,
                        rules_doubt_cb tell, void *arg)
{
    const struct rule_tree *tree = &s->rule[act];
    char name[80], text[RULE_DOUBT_SIZE];
    (void)snprintf(name, sizeof(name), "[%.60s] %s", s->text, act_names[act]);
    rule_doubts(tree, name, tell, arg);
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

/* Only a # behind a closing bracket and a blank begins a comment, since expressions may have one.
 */
static void cut_comment(char *line)
{
    for (char *at = strchr(line, ']'); at != NULL; at = strchr(at + 1, ']')) {
        size_t blanks = strspn(at + 1, " \t");
        if (blanks > 0 && at[1 + blanks] == '#') {
            at[1] = '\0';
        }
    }
}

static int section_begin(struct property_rules *r, char *line, struct err *err)
{
    cut_comment(line);
    size_t n = strlen(line);
    if (n < 3 || line[n - 1] != ']' || r->count == SECTIONS_MAX) {
        return err_set(err, TSR_EINVAL,
                       r->count == SECTIONS_MAX ? "too many sections" : "[expression] is expected");
    }
    line[n - 1] = '\0';
    struct section *s = &r->items[r->count++];
    struct err why = {0};
    int rv = pattern_compile(line + 1, &s->expression, &why);
    if (rv != 0) {
        return err_set(err, rv, "%.80s: %.120s", line + 1, why.msg);
    }
    s->text = strdup(line + 1);
    return s->text != NULL ? 0 : err_set(err, TSR_ENOMEM, "out of memory");
}

static int act_of(const char *name, size_t size)
{
    for (int i = 0; i < PROPERTY_ACTS; i++) {
        if (strlen(act_names[i]) == size && memcmp(act_names[i], name, size) == 0) {
            return i;
        }
    }
    return -1;
}

static int section_line(struct property_rules *r, char *line, struct err *err)
{
    size_t size = strcspn(line, " \t=:");
    char *value = line + size + strspn(line + size, " \t");
    int act = act_of(line, size);
    struct err why = {0};
    if (r->count == 0 || act < 0 || (*value != '=' && *value != ':')) {
        return err_set(err, TSR_EINVAL, "create, read, update or delete = WHO is expected");
    }
    struct section *s = &r->items[r->count - 1];
    value++;
    value += strspn(value, " \t");
    if (s->who[act] != NULL) {
        return err_set(err, TSR_EINVAL, "%s is there twice", act_names[act]);
    }
    int rv = r->policies ? text_value(value, "#", &why) : text_list(value, "#", &why);
    if (rv != 0) {
        return err_set(err, rv, "%s: %.200s", act_names[act], why.msg);
    }
    s->who[act] = strdup(value);
    if (s->who[act] == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    if (!r->policies) {
        return 0;
    }
    /* The name of a rule of the policy file, or a rule itself. */
    char text[LINE_SIZE + 8];
    bool bare = value[0] != '\0' && strpbrk(value, ":@! ()") == NULL;
    (void)snprintf(text, sizeof(text), "%s%s", bare ? "rule:" : "", value);
    rv = rule_parse(text, &s->rule[act], &why);
    return rv == 0 ? 0 : err_set(err, rv, "%.200s", why.msg);
}

static int section_check(const struct property_rules *r, struct err *err)
{
    for (int act = 0; r->count > 0 && act < PROPERTY_ACTS; act++) {
        if (r->items[r->count - 1].who[act] == NULL) {
            return err_set(err, TSR_EINVAL, "the section has no rule for %s", act_names[act]);
        }
    }
    return 0;
}

static int read_line(struct property_rules *r, char *line, struct err *err)
{
    if (line[0] == '\0' || line[0] == '#' || line[0] == ';') {
        return 0;
    }
    if (line[0] != '[') {
        return section_line(r, line, err);
    }
    int rv = section_check(r, err);
    return rv != 0 ? rv : section_begin(r, line, err);
}

int property_rules_parse(const char *text, size_t size, bool policies,
                         const struct policy_rules *rules, struct property_rules **out,
                         struct err *err)
{
    struct property_rules *r = calloc(1, sizeof(*r));
    char_auto_t *copy = calloc(1, size + 1);
    char *at = copy, line[LINE_SIZE];
    struct err why = {0};
    if (r == NULL || copy == NULL) {
        free(r);
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    memcpy(copy, text, size);
    r->policies = policies;
    r->rules = rules;
    int rv = text_clean(copy, size, TEXT_LINES, err);
    for (unsigned number = 1; rv == 0 && *at != '\0'; number++) {
        size_t n = strcspn(at, "\n");
        if (n >= sizeof(line)) {
            rv = err_set(err, TSR_EINVAL, "line %u: too long", number);
            break;
        }
        memcpy(line, at, n);
        while (n > 0 && isspace((unsigned char)line[n - 1])) {
            n--;
        }
        line[n] = '\0';
        at += strcspn(at, "\n");
        at += *at == '\n';
        rv = read_line(r, line + strspn(line, " \t"), &why);
        if (rv != 0) {
            (void)err_set(err, rv, "line %u: %.220s", number, why.msg);
        }
    }
    if (rv == 0) {
        rv = section_check(r, err);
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
    free(r);
}
