/* Notes in a command who asked for it, for events (meta/events.h).
 *
 * The command contains it as "who", which does not change what `apply` stores. Hosts of the first
 * release ignore it. Thread: any. */
#ifndef TESSERA_IDENTITY_ASKER_H
#define TESSERA_IDENTITY_ASKER_H

#include "tessera/identity.h"

/* Returns {user, user_id, user_domain, project, project_id, request_id, host}, as far as they are
 * known. The default domain is left out. NULL: there is no memory, or nothing is known. */
json_t *asker_of(const struct caller *caller);
/* Copies what is known of the asker into @caller, for a part of the request that runs later. */
void asker_read(const json_t *who, struct caller *caller);
/* Sets "who" in @command, which may be NULL. */
void asker_sign(const struct caller *caller, json_t *command);

#endif
