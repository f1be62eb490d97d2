/* Carries a statement of a generation to the API of a host (host/meet.c). */
#ifndef DAEMON_FORMING_MEET_CALL_H
#define DAEMON_FORMING_MEET_CALL_H

#include "daemon/daemon.h"

/* Returns the host's answer, or NULL. Blocks. */
json_t *meet_call(const char *api_url, const char *statement);
/* host_env_ops.ask_generation */
int meet_call_start(struct local_host *h, struct meet_request *req);

#endif
