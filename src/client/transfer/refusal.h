/* What helps when the service refuses an upload. */
#ifndef CLIENT_TRANSFER_REFUSAL_H
#define CLIENT_TRANSFER_REFUSAL_H

#include "tessera/base/json.h"

/* Whether the disks of the hosts are full: that can pass. Limits have the same status. */
bool upload_lacks_room(int status, const json_t *answer);
/* Tells the service's reason, and what helps. Returns as connection_refused. */
int upload_refused(int status, const json_t *answer);

#endif
