/* Brings the result of `backup create --data` to the user and to the status. */
#ifndef CLI_BACKUP_DATA_REPORT_H
#define CLI_BACKUP_DATA_REPORT_H

#include "agents/backup/backup_data.h"
#include "cli/cli.h"

/* For a backup that is durable. */
void data_report_print(const struct cli *cli, const struct backup_data *r);
/* @code: what backup_data_create has returned. */
void data_report_end(struct cli *cli, const struct backup_data *r, struct run_report *run,
                     int code);

#endif
