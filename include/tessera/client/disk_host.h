/* What the disk and volume commands ask the host of this machine. */
#ifndef TESSERA_CLIENT_DISK_HOST_H
#define TESSERA_CLIENT_DISK_HOST_H

#include "tessera/client/connection.h"

/* The disk at @path in a host's answer or report, or NULL. */
const json_t *disk_host_find(const json_t *host, const char *path);
/* Waits a while until the cluster counts the disk's room, so that an upload can follow at once. */
void disk_host_await_report(struct connection *conn, int64_t host_id, const char *path);

#endif
