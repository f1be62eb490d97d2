/* The commands of this folder; commands.c describes them. */
#ifndef CLI_IMAGE_COMMANDS_H
#define CLI_IMAGE_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_image_commands[];

int cmd_image_list(struct cli *cli);
int cmd_image_show(struct cli *cli);
int cmd_image_servers(struct cli *cli);
int cmd_image_upload(struct cli *cli);
int cmd_image_copy(struct cli *cli);
int cmd_image_download(struct cli *cli);
int cmd_image_set(struct cli *cli);
/* `image set` with --replace, and with these @fields from its other options. */
int cmd_image_set_replacing(struct cli *cli, const json_t *fields);
int cmd_image_versions(struct cli *cli);
int cmd_image_rollback(struct cli *cli);
int cmd_image_unset(struct cli *cli);
int cmd_image_delete(struct cli *cli);
int cmd_image_undelete(struct cli *cli);
int cmd_image_purge(struct cli *cli);
int cmd_usage(struct cli *cli);
int cmd_image_deactivate(struct cli *cli);
int cmd_image_reactivate(struct cli *cli);
int cmd_image_share(struct cli *cli);
int cmd_image_unshare(struct cli *cli);
int cmd_image_accept(struct cli *cli);
int cmd_image_reject(struct cli *cli);
int cmd_image_link(struct cli *cli);
int cmd_image_links(struct cli *cli);
int cmd_image_unlink(struct cli *cli);
int cmd_image_inspect(struct cli *cli);
int cmd_image_export(struct cli *cli);
int cmd_image_import(struct cli *cli);
int wrong_format_correct(struct cli *cli);
int cmd_metadef_load(struct cli *cli);

#endif
