/* The checklist of a safe setup, which is the member `setup` of a status. */
#ifndef CLI_HEALTH_CHECKLIST_H
#define CLI_HEALTH_CHECKLIST_H

#include "tessera/base/json.h"

/* Prints nothing for a cache, which has no such list. */
void checklist_print(const json_t *status);
/* Prints only the items that are set up, but wait for a host that is down. */
void checklist_print_interrupted(const json_t *status);

#endif
