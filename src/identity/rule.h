/* One rule of a policy file: its result for a caller and an image. Private to identity/. */
#ifndef IDENTITY_RULE_H
#define IDENTITY_RULE_H

#include "tessera/identity/rules.h"
#include "tessera/model/rule.h"

enum { RULE_DOUBT_SIZE = 512 };

/* @named: the result of rule:NAME; 1 or 0. */
typedef bool (*rule_named_fn)(const void *arg, const char *name, const struct caller *caller,
                              const json_t *image);
bool rule_ask(const struct rule_tree *tree, rule_named_fn named, const void *arg,
              const struct caller *caller, const json_t *image);
/* Whether the rule has that @result whatever the fields are that @known lacks. */
bool rule_certain(const struct rule_tree *tree, bool result, const struct policy_rules *rules,
                  const struct caller *caller, const json_t *known);
bool rule_role_known(const char *role); /* by the cluster's own identity */
bool rule_role(const struct caller *caller, const char *role);
/* Whether the rule contains rule:@name. */
bool rule_refers(const struct rule_tree *tree, const char *name);
/* What %(KEY)s refers to in a rule about the caller alone, as in Glance: the caller's own fields.
 * Returns a new reference. */
json_t *rule_target_of(const struct caller *caller);
/* The side of a check in such a rule that names a field which callers lack, or NULL. */
const char *rule_unknown_key(const struct rule_node *check);
/* Tells of each check that never holds. @name: of the rule, for the sentence. */
void rule_doubts(const struct rule_tree *tree, const char *name, rules_doubt_cb tell, void *arg);
/* policy_rules.c: a rule_named_fn for policy_rules, which may be NULL. The usual names for
 * administrators need no rule. */
bool policy_rules_named(const void *rules, const char *name, const struct caller *caller,
                        const json_t *image);
/* rule_certain for rule:@name. */
bool policy_rules_certain(const struct policy_rules *rules, const char *name, bool result,
                          const struct caller *caller, const json_t *known);
/* What rule:@name refers to. NULL: nothing, or @rules is NULL. */
const struct rule_tree *policy_rules_tree(const struct policy_rules *rules, const char *name);
/* Whether rule:@name means something. */
bool policy_rules_know(const struct policy_rules *rules, const char *name);
bool property_rules_refer(const struct property_rules *rules, const char *name);
/* policy.c: whether the image service uses a rule with this name. */
bool policy_asks(const char *name);

#endif
