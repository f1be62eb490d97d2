/* The commands of this folder; commands.c describes them. */
#ifndef CLI_IDENTITY_COMMANDS_H
#define CLI_IDENTITY_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_identity_commands[];

int cmd_project_list(struct cli *cli);
int cmd_project_show(struct cli *cli);
int cmd_project_create(struct cli *cli);
int cmd_project_delete(struct cli *cli);
int cmd_user_list(struct cli *cli);
int cmd_user_create(struct cli *cli);
int cmd_user_delete(struct cli *cli);
int cmd_user_disable(struct cli *cli);
int cmd_user_enable(struct cli *cli);
int cmd_user_grant(struct cli *cli);
int cmd_user_revoke(struct cli *cli);
int cmd_password(struct cli *cli);
int cmd_quota_show(struct cli *cli);
int cmd_quota_set(struct cli *cli);
int cmd_keystone_register(struct cli *cli);

#endif
