#include "tessera/identity/administrators.h"

#include "identity/rule.h"

static const char admin_rule[] = "context_is_admin";

/* Finds a key that callers lack, from the node @at on and through the rules that it refers to.
 * @negated: an odd number of `not` stands before that node. */
static const char *unknown_key(const struct policy_rules *r, const struct rule_tree *tree, int at,
                               bool negated, bool only_negated)
{
    const struct rule_node *n = &tree->nodes[at];
    if (n->kind == RULE_CHECK) {
        return negated || !only_negated ? rule_unknown_key(n) : NULL;
    }
    if (n->kind == RULE_NOT) {
        return unknown_key(r, tree, n->left, !negated, only_negated);
    }
    if (n->kind == RULE_AND || n->kind == RULE_OR) {
        const char *key = unknown_key(r, tree, n->left, negated, only_negated);
        return key != NULL ? key : unknown_key(r, tree, n->right, negated, only_negated);
    }
    const struct rule_tree *other = n->kind == RULE_NAMED ? policy_rules_tree(r, n->value) : NULL;
    return other != NULL ? unknown_key(r, other, other->root, negated, only_negated) : NULL;
}

int administrators_check_rule(const struct policy_rules *rules, struct err *err)
{
    const struct rule_tree *rule = policy_rules_tree(rules, admin_rule);
    const char *key = rule != NULL ? unknown_key(rules, rule, rule->root, false, false) : NULL;
    return key == NULL
               ? 0
               : err_set(
                     err, TSR_EINVAL,
                     "context_is_admin uses %.60s, which Tessera does not know, so it may exclude "
                     "every administrator. Name them by project_id, project_domain_id or user_id",
                     key);
}

/* Nobody passes a check of an unknown key. After `not` everybody would, including those whom the
 * rule is meant to exclude, so such a rule admits nobody. */
void administrators_judge(const struct policy_rules *rules, struct caller *caller)
{
    caller->admin_excluded = false; /* so within the rule, is_admin means the role */
    if (rules == NULL || caller->local_admin || !caller_is_admin(caller)) {
        return;
    }
    const struct rule_tree *rule = policy_rules_tree(rules, admin_rule);
    if (rule != NULL) {
        json_auto_t *target = rule_target_of(caller);
        caller->admin_excluded = !rule_ask(rule, policy_rules_named, rules, caller, target) ||
                                 unknown_key(rules, rule, rule->root, false, true) != NULL;
    }
}
