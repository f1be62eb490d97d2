/* Who is an administrator. If the policy file has the rule context_is_admin, a caller needs the
 * role admin and must pass that rule. So the rule only narrows, and it never excludes the local
 * socket. In both functions, @rules may be NULL. Thread: any. */
#ifndef TESSERA_IDENTITY_ADMINISTRATORS_H
#define TESSERA_IDENTITY_ADMINISTRATORS_H

#include "tessera/identity.h"

/* Sets caller->admin_excluded, which caller_is_admin reads. */
void administrators_judge(const struct policy_rules *rules, struct caller *caller);
/* TSR_EINVAL: the rule depends on a field that callers lack here. */
int administrators_check_rule(const struct policy_rules *rules, struct err *err);

#endif
