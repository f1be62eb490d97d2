/* What a command gives up when it removes a host, or lowers the number of replicas. The answers
 * come from the cluster's records, and no host reads data for them. */
#ifndef CLI_REPLICA_REPLICA_LOSS_H
#define CLI_REPLICA_REPLICA_LOSS_H

#include "cli/cli.h"
#include "tessera/base/buf.h"

/* Adds id -> name to @lost for each image of which only @host has an undamaged replica, and to
 * @stranded if the other hosts that have one are down. Returns an exit code. */
int replica_loss_of_host(struct cli *cli, const char *host, json_t *lost, json_t *stranded);

/* Words the loss if the setting `replicas` becomes *@number, or with NULL what the files say.
 * @text stays empty if each image keeps as many hosts as before. Returns an exit code. */
int replica_loss_of_setting(struct cli *cli, const int64_t *number, struct buf *text);
/* The same for the number of one image, where NULL means that of the cluster. */
int replica_loss_of_image(struct cli *cli, const char *id, const int64_t *number, struct buf *text);

#endif
