/* The commands of this folder; commands.c describes them. */
#ifndef CLI_BACKUP_COMMANDS_H
#define CLI_BACKUP_COMMANDS_H

#include "cli/backup/backup_dir.h"
#include "cli/cli.h"

extern const struct cli_command cli_backup_commands[];

int cmd_backup_create(struct cli *cli);
int cmd_backup_schedule(struct cli *cli);
int cmd_backup_show(struct cli *cli);
int cmd_backup_show_directory(struct cli *cli);
int cmd_backup_images(struct cli *cli);
int cmd_backup_verify(struct cli *cli);
/* As `backup verify --quick`, for a directory that is open. It prints only the faults. */
int cmd_backup_verify_quickly(const struct cli *cli, const struct backup_dir *dir, struct err *err);
int cmd_backup_offsite(struct cli *cli);
int cmd_backup_extract(struct cli *cli);
int cmd_backup_prune(struct cli *cli);
int cmd_backup_fill(struct cli *cli);
int cmd_restore(struct cli *cli);

#endif
