/* Decides whether a service that is busy is asked again, and when. */
#ifndef TESSERA_CLIENT_RETRY_H
#define TESSERA_CLIENT_RETRY_H

#include "tessera/sys/http_client.h"

/* Whether this HTTP status means that the service, or a proxy before it, may answer later. */
bool retry_is_busy(int status);
/* Returns the milliseconds to wait after @reply, or -1 if the request should not be repeated.
 * @repeated: how often it has been repeated already. */
int64_t retry_wait_ms(const struct http_client_reply *reply, unsigned repeated);
void retry_pause(int64_t ms);

#endif
