/* tessera volume: this host's volumes of the block storage service. Begin reading at host.h. */
#ifndef CLI_VOLUME_COMMANDS_H
#define CLI_VOLUME_COMMANDS_H

#include "cli/cli.h"

struct doctor;
struct volume_host;

extern const struct cli_command cli_volume_commands[];

int cmd_volume_sync(struct cli *cli);
int cmd_volume_list(struct cli *cli);
int cmd_volume_grow(struct cli *cli);
int cmd_volume_retire(struct cli *cli);
int cmd_volume_adopt(struct cli *cli);

/* As host_open, for a user who may do that. */
int volumes_open(struct volume_host *h, struct cli *cli, const char *config, bool lock,
                 struct err *err);
/* Prints the cause in one line, and returns the exit code. */
int volumes_fail(struct err *err);
/* With -o json, prints this host's volumes as the result of a command. */
void volumes_print_result(const struct cli *cli, const struct volume_host *h);
/* A signal ends these commands at once, because the next sync finishes any step. With -o json, it
 * prints the volumes as they are at this call. */
void volumes_note_result(const struct cli *cli, const struct volume_host *h);
/* Checks the volumes.conf beside the daemon's settings, and its connector. */
void doctor_volumes(struct doctor *d);

#endif
