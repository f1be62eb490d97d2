/* After joining, a host tells the others where it is until one of them has connected (arrive.c). */
#ifndef TESSERA_HOST_ARRIVE_H
#define TESSERA_HOST_ARRIVE_H

#include "tessera/host.h"

void arrive_prepare(struct local_host *h); /* before other threads start */
void arrive_start(struct local_host *h);
void arrive_free(struct local_host *h);
/* The address of another host, from the reply to the request to join. Any thread. */
bool arrive_address(const struct local_host *h, uint64_t host_id, char *out, size_t size);
bool arrive_unheard(const struct local_host *h); /* nobody has connected for some time */

#endif
