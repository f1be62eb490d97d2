/* Which rules of a policy file can let a caller act in another project's place.
 *
 * Glance checks in its code that a change comes from the image's owner or an administrator, so
 * files that were written for it leave that out, and may have `"delete_image": ""`. A host
 * therefore asks such a rule a second time, for an ordinary tenant (identity/policy.c). If it
 * admits that tenant too, the built-in rule must also agree. A rule that singles somebody out, such
 * as `role:curator`, still reaches other projects' images. */
#ifndef TESSERA_MODEL_RULE_REACH_H
#define TESSERA_MODEL_RULE_REACH_H

#include "tessera/base/json.h"

/* When an action is taken in another project's place. */
enum rule_reach {
    RULE_REACH_NONE,           /* never */
    RULE_REACH_CHANGE,         /* if the image belongs to another project */
    RULE_REACH_ADD_LOCATION,   /* the same, but services may */
    RULE_REACH_READ_LOCATIONS, /* if the caller does not see the image; services may */
    RULE_REACH_MEMBER_STATUS,  /* if the caller's project is not the member */
};
/* @name: of the action's rule. */
enum rule_reach rule_reach_of(const char *name);

/* The roles that every tenant of a cloud may have. */
enum { RULE_REACH_ORDINARY_ROLES = 4 };
extern const char *const rule_reach_ordinary_roles[RULE_REACH_ORDINARY_ROLES];

/* The text of a file's rule with that @name, or NULL. */
typedef const char *(*rule_reach_text_fn)(const void *file, const char *name);
/* A new array with a sentence for each rule of @file that reaches other projects' images, as Glance
 * did not allow. It misses none. It may name one whose checks contradict each other, such as
 * `role:a and not role:a`. A rule that cannot be read counts as one that admits nobody. */
json_t *rule_reach_sentences(rule_reach_text_fn text_of, const void *file);

#endif
