/* The text of one rule of a policy file, as a tree. tessera/identity/rules.h has the language. */
#ifndef TESSERA_MODEL_RULE_H
#define TESSERA_MODEL_RULE_H

#include "tessera/base/err.h"

enum rule_kind {
    RULE_TRUE,
    RULE_FALSE,
    RULE_ROLE,
    RULE_NAMED,
    RULE_CHECK,
    RULE_NOT,
    RULE_AND,
    RULE_OR
};
enum { RULE_NODES_MAX = 256, RULE_DEPTH_MAX = 64, RULE_TEXT_MAX = 8192 };

/* The key of the check for a service's token beside the user's. */
#define RULE_SERVICE_KEY "service_roles"

struct rule_node {
    enum rule_kind kind;
    int left, right;   /* nodes of not, and, or */
    char *key, *value; /* role, named: value; check: both */
};
struct rule_tree {
    struct rule_node *nodes; /* each comes after those that it joins */
    int count, root;
};

/* TSR_EINVAL: not a rule. */
int rule_parse(const char *text, struct rule_tree *out, struct err *err);
void rule_free(struct rule_tree *tree);

#endif
