#include "tessera/model/rule_reach.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/rule.h"
#include "tessera/model/rule_built_in.h"

enum { REFERENCES_DEEP_MAX = 512 }; /* as many rules as a host accepts */

const char *const rule_reach_ordinary_roles[RULE_REACH_ORDINARY_ROLES] = {"member", "reader",
                                                                          "_member_", "manager"};

/* copy_image is not among them. It changes no image, and Glance lets its rule admit anybody. */
static const struct action {
    const char *name;
    enum rule_reach reach;
    const char *effect;
} actions[] = {
    {"modify_image", RULE_REACH_CHANGE, "change other projects' images"},
    {"delete_image", RULE_REACH_CHANGE, "delete other projects' images"},
    {"upload_image", RULE_REACH_CHANGE, "supply the data of other projects' images"},
    {"publicize_image", RULE_REACH_CHANGE, "make other projects' images public"},
    {"communitize_image", RULE_REACH_CHANGE, "make other projects' images community images"},
    {"deactivate", RULE_REACH_CHANGE, "deactivate other projects' images"},
    {"reactivate", RULE_REACH_CHANGE, "reactivate other projects' images"},
    {"change_owner", RULE_REACH_CHANGE, "change the owner of other projects' images"},
    {"add_member", RULE_REACH_CHANGE, "add members to other projects' images"},
    {"delete_member", RULE_REACH_CHANGE, "remove members from other projects' images"},
    {"modify_member", RULE_REACH_MEMBER_STATUS, "accept an image in another project's name"},
    {"set_image_location", RULE_REACH_CHANGE, "set the locations of other projects' images"},
    {"delete_image_location", RULE_REACH_CHANGE, "remove locations from other projects' images"},
    {"add_image_location", RULE_REACH_ADD_LOCATION, "add locations to other projects' images"},
    {"fetch_image_location", RULE_REACH_READ_LOCATIONS,
     "read the locations of other projects' private images"},
};

enum rule_reach rule_reach_of(const char *name)
{
    for (size_t i = 0; i < array_len(actions); i++) {
        if (strcmp(actions[i].name, name) == 0) {
            return actions[i].reach;
        }
    }
    return RULE_REACH_NONE;
}

/* --- whom a rule can admit -------------------------------------------------------------------- */

/* The caller in question is no administrator, has the role reader, and acts in another project's
 * place. Each part of a rule has a set of possible outcomes for that caller and for the ordinary
 * tenant. The number of an outcome's bit has 2 if it admits the caller, and 1 if the tenant. */
enum outcomes {
    NEITHER = 1 << 0,
    ONLY_CALLER = 1 << 2,
    BOTH = 1 << 3,
    OUTCOME_COUNT = 4,
    ALIKE = NEITHER | BOTH,
    SINGLES_OUT = NEITHER | ONLY_CALLER,
};

struct survey {
    rule_reach_text_fn text_of;
    const void *file;
    enum rule_reach reach;
    json_t *known; /* name -> outcomes */
    int depth;
};

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static unsigned of_service(const struct survey *s)
{
    bool expected = s->reach == RULE_REACH_ADD_LOCATION || s->reach == RULE_REACH_READ_LOCATIONS;
    return expected ? NEITHER : SINGLES_OUT;
}

static unsigned of_role(const struct survey *s, const char *role)
{
    for (size_t i = 0; i < RULE_REACH_ORDINARY_ROLES; i++) {
        if (str_ieq(role, rule_reach_ordinary_roles[i])) {
            return str_ieq(role, "reader") ? BOTH : ALIKE;
        }
    }
    return str_ieq(role, "admin")     ? NEITHER
           : str_ieq(role, "service") ? of_service(s)
                                      : SINGLES_OUT;
}

static unsigned of_check(const struct survey *s, const char *key, const char *value)
{
    bool project = is(key, "project_id") || is(key, "tenant") || is(key, "tenant_id");
    bool owner = is(value, "%(owner)s") || is(value, "%(project_id)s") || is(value, "%(tenant)s") ||
                 is(value, "%(tenant_id)s");
    if (is(value, "%(member_id)s")) {
        return project ? ALIKE : SINGLES_OUT;
    }
    if (project) {
        return owner && s->reach != RULE_REACH_MEMBER_STATUS ? NEITHER : SINGLES_OUT;
    }
    if (is(key, "is_admin") && (str_ieq(value, "True") || is(value, "1"))) {
        return NEITHER;
    }
    return is(key, RULE_SERVICE_KEY) ? of_service(s) : is(key, "user_id") ? SINGLES_OUT : ALIKE;
}

static unsigned combined(enum rule_kind kind, unsigned left, unsigned right)
{
    unsigned outcomes = 0;
    for (unsigned a = 0; a < OUTCOME_COUNT; a++) {
        for (unsigned b = 0; b < OUTCOME_COUNT; b++) {
            unsigned result = kind == RULE_NOT ? a ^ 3 : kind == RULE_AND ? a & b : a | b;
            outcomes |= ((left >> a) & (right >> b) & 1) << result;
        }
    }
    return outcomes;
}

static unsigned of_named(struct survey *s, const char *name);

static unsigned of_node(struct survey *s, const struct rule_node *n, const unsigned *earlier)
{
    switch (n->kind) {
    case RULE_TRUE:
        return BOTH;
    case RULE_FALSE:
        return NEITHER;
    case RULE_ROLE:
        return of_role(s, n->value);
    case RULE_NAMED:
        return of_named(s, n->value);
    case RULE_CHECK:
        return of_check(s, n->key, n->value);
    case RULE_NOT:
        return combined(n->kind, earlier[n->left], BOTH);
    case RULE_AND:
    case RULE_OR:
        return combined(n->kind, earlier[n->left], earlier[n->right]);
    }
    return NEITHER;
}

/* Glance's own rules count only where a rule of the file refers to them. */
static const char *text_of_named(const struct survey *s, const char *name)
{
    const char *text = s->text_of(s->file, name);
    int number = text == NULL && s->depth > 0 ? rule_built_in_find(name) : -1;
    return number < 0 ? text : rule_built_in_text(number);
}

/* The names for administrators, which need no rule in the file, admit neither. */
static unsigned of_named(struct survey *s, const char *name)
{
    const char *text = text_of_named(s, name);
    unsigned outcomes[RULE_NODES_MAX] = {0};
    struct rule_tree tree;
    struct err err = {0};
    if (json_object_get(s->known, name) != NULL || text == NULL ||
        s->depth == REFERENCES_DEEP_MAX || rule_parse(text, &tree, &err) != 0) {
        return (unsigned)json_int(s->known, name, NEITHER);
    }
    (void)json_set_int(s->known, name, NEITHER); /* in case it refers to itself */
    s->depth++;
    for (int i = 0; i < tree.count; i++) {
        outcomes[i] = of_node(s, &tree.nodes[i], outcomes);
    }
    s->depth--;
    unsigned result = outcomes[tree.root];
    rule_free(&tree);
    (void)json_set_int(s->known, name, result);
    return result;
}

json_t *rule_reach_sentences(rule_reach_text_fn text_of, const void *file)
{
    json_t *sentences = tsr_need(json_array());
    for (size_t i = 0; i < array_len(actions); i++) {
        json_auto_t *known = tsr_need(json_object());
        struct survey s = {text_of, file, actions[i].reach, known, 0};
        if ((of_named(&s, actions[i].name) & ONLY_CALLER) != 0) {
            json_array_append_new(
                sentences,
                json_sprintf("the rule %s lets users who are not administrators %s, which Glance "
                             "did not allow",
                             actions[i].name, actions[i].effect));
        }
    }
    return sentences;
}
