/* The parts of cert_use.c that others need by themselves. Thread: control. */
#ifndef DAEMON_CERTS_CERT_USE_H
#define DAEMON_CERTS_CERT_USE_H

#include "daemon/daemon.h"

/* Reads a file with certificates or a key, for tls_new and the like. The caller frees *out. */
int cert_use_read_pem(const char *path, char **out, struct err *err);
/* The part of cert_uses_load that adds the files of authorities. */
void cert_uses_add_trusted(const struct config *cfg, struct cert_uses *out);

#endif
