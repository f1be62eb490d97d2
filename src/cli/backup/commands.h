/* The commands of this folder; commands.c describes them. */
#ifndef CLI_BACKUP_COMMANDS_H
#define CLI_BACKUP_COMMANDS_H

#include "agents/backup/backup_dir.h"
#include "cli/cli.h"

extern const struct cli_command cli_backup_commands[];

int cmd_backup_create(struct cli *cli);
int cmd_backup_schedule(struct cli *cli);
int cmd_backup_show(struct cli *cli);
int cmd_backup_show_directory(struct cli *cli);
int cmd_backup_show_image(struct cli *cli, const char *id);
int cmd_backup_images(struct cli *cli);
int cmd_backup_verify(struct cli *cli);
/* Fails if a copy of the open directory could replace a good file with a bad one, or drop data of
 * the newest backup. It prints all faults. *lacking_out: the images that this backup never had. */
int cmd_backup_verify_for_copy(const struct cli *cli, const struct backup_dir *dir,
                               int64_t *lacking_out, struct err *err);
int cmd_backup_offsite(struct cli *cli);
int cmd_backup_extract(struct cli *cli);
int cmd_backup_prune(struct cli *cli);
/* Takes --keep and its relatives out of the words. False: one is wrong, and that was printed. */
struct backup_prune;
bool cmd_backup_take_rules(struct cli *cli, struct backup_prune *prune);
int cmd_backup_fill(struct cli *cli);
/* Runs fill_run after cli_connect, and prints its result for people. CLI_OK: all images can be
 * served. *json_out: {images, bytes, unserved}, or NULL if the cluster stopped answering. */
int cmd_backup_fill_from(struct cli *cli, const struct backup_dir *dir, bool quick,
                         json_t **json_out);
int cmd_restore(struct cli *cli);

#endif
