/* Carries out the takeover that the cluster service has decided. */
#ifndef HOST_TAKEOVER_H
#define HOST_TAKEOVER_H

#include "tessera/host.h"

int takeover_open(struct local_host *h, struct err *err); /* after cluster_new */
/* Before cluster_close, because consensus still gets messages when the cluster service is gone. */
void takeover_close(struct local_host *h);
void takeover_free(struct local_host *h);

#endif
