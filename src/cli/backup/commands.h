/* The commands of this folder; commands.c describes them. */
#ifndef CLI_BACKUP_COMMANDS_H
#define CLI_BACKUP_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_backup_commands[];

int cmd_backup_create(struct cli *cli);
int cmd_backup_show(struct cli *cli);
int cmd_backup_show_directory(struct cli *cli);
int cmd_backup_images(struct cli *cli);
int cmd_backup_verify(struct cli *cli);
int cmd_backup_extract(struct cli *cli);
int cmd_backup_prune(struct cli *cli);
int cmd_backup_fill(struct cli *cli);
int cmd_restore(struct cli *cli);

#endif
