/* tessera ceph: the copies of images in a Ceph pool, from which Nova and Cinder clone. */
#ifndef CLI_CEPH_COMMANDS_H
#define CLI_CEPH_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_ceph_commands[];

int cmd_ceph_sync(struct cli *cli);
int cmd_ceph_list(struct cli *cli);
int cmd_ceph_check(struct cli *cli);

/* Adds the findings of `tessera ceph check`, with the options of the service. */
struct doctor;
void ceph_check_for_doctor(struct doctor *d);

#endif
