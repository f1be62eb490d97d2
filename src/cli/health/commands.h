/* The commands of this folder; commands.c describes them. */
#ifndef CLI_HEALTH_COMMANDS_H
#define CLI_HEALTH_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_health_commands[];

int cmd_status(struct cli *cli);
int cmd_doctor(struct cli *cli);
int cmd_event_list(struct cli *cli);
int cmd_job_list(struct cli *cli);
int cmd_job_show(struct cli *cli);
int cmd_job_pause(struct cli *cli);
int cmd_job_resume(struct cli *cli);
int cmd_job_cancel(struct cli *cli);
int cmd_run_forget(struct cli *cli);

/* The members of a status's `service`, which caches lack. */
enum { STATUS_ACTIONS = 4 };
extern const struct status_action {
    const char *key, *title;
} status_actions[STATUS_ACTIONS];

/* Whether a cache has given this answer to GET /v1/status. */
bool cmd_status_is_cache(const json_t *status);

#endif
