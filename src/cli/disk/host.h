/* What the disk and volume commands ask the host of this machine. Private to cli/. */
#ifndef CLI_DISK_HOST_H
#define CLI_DISK_HOST_H

#include "cli/cli.h"

/* Connects to the local socket, also if the environment has a login. Returns an exit code. */
int disk_host_connect(struct cli *cli);
/* The disk at @path in a host's answer or report, or NULL. */
const json_t *disk_host_find(const json_t *host, const char *path);
/* Waits a while until the cluster counts the disk's room, so that an upload can follow at once. */
void disk_host_await_report(struct cli *cli, int64_t host_id, const char *path);

#endif
