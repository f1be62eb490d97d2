/* The operator's own rules: who may do what (policy_file), and who may see and change which
 * property (property_protection_file). A file is accepted or refused as a whole. A loaded object
 * never changes, so all threads can use it. Names that are not in the file keep their built-in
 * rules.
 *
 * A rule is "@" (everybody), "!" (nobody), role:NAME, rule:NAME, is_admin:True or KEY:VALUE, joined
 * by and, or, not and parentheses. KEY is a field of the caller (user_id, project_id, domain_id,
 * user_domain_id, project_domain_id, system_scope) or a 'text' in quotes. VALUE is a text, or
 * %(KEY)s for a field of the image: id, owner (project_id, tenant), visibility, status, member_id,
 * or any other field or property. A missing value is equal to nothing. */
#ifndef TESSERA_IDENTITY_RULES_H
#define TESSERA_IDENTITY_RULES_H

#include "tessera/identity.h"

/* --- rules by name */

struct policy_rules;
/* @text is JSON {"name": "rule", ...}, or the same mapping in YAML. TSR_EINVAL with the
 * line or name in @err: the text is neither, a rule cannot be read, or a rule refers to itself or
 * to an unknown one. */
int policy_rules_parse(const char *text, size_t size, struct policy_rules **out, struct err *err);
void policy_rules_free(struct policy_rules *rules);
/* 1: allowed; 0: refused; -1: the file has no rule of that name, or @rules is NULL. @image may be
 * NULL. */
int policy_rules_ask(const struct policy_rules *rules, const char *name,
                     const struct caller *caller, const json_t *image);
/* Whether policy_image allows @action for an image of which only the fields in @known are left,
 * whatever its other fields were. */
bool policy_image_certain(const struct caller *caller, enum image_action action,
                          const json_t *known);

/* --- protected properties */

enum property_act {
    PROPERTY_CREATE,
    PROPERTY_READ,
    PROPERTY_UPDATE,
    PROPERTY_DELETE,
    PROPERTY_ACTS
};
struct property_rules;
/* @text has sections [regular expression] with the lines create, read, update, delete = WHO. WHO is
 * a list of roles with commas, "@" or "!"; with @policies it is one rule (a name in @rules, or a
 * rule as above). The first section whose expression is found in a property's name decides
 * (base/pattern.h). A property that matches no section, or for which a search gives up, is closed
 * to everybody. @rules is borrowed for the life of the result. */
int property_rules_parse(const char *text, size_t size, bool policies,
                         const struct policy_rules *rules, struct property_rules **out,
                         struct err *err);
void property_rules_free(struct property_rules *rules);
/* @rules NULL: everything is allowed. */
bool property_allowed(const struct property_rules *rules, enum property_act act, const char *name,
                      const struct caller *caller, const json_t *image);

/* --- rules that do something else than in Glance */

/* Calls @tell with a sentence for each of them. Such rules are accepted, as the first release did.
 * @rules may be NULL. */
typedef void (*rules_doubt_cb)(void *arg, const char *sentence);
void policy_rules_doubts(const struct policy_rules *rules, rules_doubt_cb tell, void *arg);
void property_rules_doubts(const struct property_rules *rules, rules_doubt_cb tell, void *arg);
/* A new array with a sentence for each rule that reaches other projects' images. @rules may be
 * NULL. */
json_t *policy_rules_reach(const struct policy_rules *rules);

/* --- roles that nobody can have */

/* Finds a role in the rules that the cluster's own identity does not have, so that it never
 * matches.
 * @rules may be NULL. */
bool policy_rules_strange(const struct policy_rules *rules, char role_out[256]);
/* Whether a rule depends on a service's token beside the user's. @rules may be NULL. */
bool policy_rules_name_services(const struct policy_rules *rules);
bool property_rules_strange(const struct property_rules *rules, char role_out[256]);

/* --- names that are misspelt */

/* Finds the next rule, from *@at on, that has no effect: no action here or in Glance has its name,
 * and no other rule and none of @properties (may be NULL) refers to it. NULL: there are no more. */
const char *policy_rules_unused(const struct policy_rules *rules,
                                const struct property_rules *properties, size_t *at);

#endif
