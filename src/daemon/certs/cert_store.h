/* Makes certs/ follow the certificate, the key and the authorities that this host uses.
 * Lifetime: open before the first of them is replaced, and close after the pool `files` has ended.
 * Thread: control. */
#ifndef DAEMON_CERTS_CERT_STORE_H
#define DAEMON_CERTS_CERT_STORE_H

#include "daemon/daemon.h"

void cert_store_open(struct daemon *d);
void cert_store_close(struct daemon *d);

/* Whether the disk has what is in use. */
bool cert_store_is_current(const struct daemon *d);
/* Waits for the disk, so it is only for the start. Logs a failure. */
int cert_store_now(struct daemon *d);
/* Begins to write what has changed, unless a write has failed a moment ago. */
void cert_store_soon(struct daemon *d);
/* Begins at once, and ends @renewal when what is in use is durable, or a write has failed. */
void cert_store_for(struct daemon *d, struct cluster_renewal *renewal);

#endif
