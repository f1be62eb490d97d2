/* The rules that Glance has in its code. A site's files have only what the site has changed, and
 * may refer to these. They never decide an action by themselves. Pure. */
#ifndef TESSERA_MODEL_RULE_BUILT_IN_H
#define TESSERA_MODEL_RULE_BUILT_IN_H

enum { RULE_BUILT_IN_COUNT = 15 };

/* The number of the rule that Glance has under @name, or -1. Many names have the same rule. */
int rule_built_in_find(const char *name);
const char *rule_built_in_text(int number);

#endif
