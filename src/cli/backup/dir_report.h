/* Brings the result of a verification or an off-site copy to the status. A run under a timer always
 * reports. A run by hand reports a failure with the cluster's own directory, and its end. */
#ifndef CLI_BACKUP_DIR_REPORT_H
#define CLI_BACKUP_DIR_REPORT_H

#include "cli/cli.h"
#include "tessera/client/run_report.h"

struct dir_report {
    struct cli *cli;
    struct run_report run; /* the caller sets its kind, its interval and its counts */
    /* private */
    char dir[USER_FILE_ROOM], subject[USER_FILE_ROOM + 80];
    bool connected;
};

/* Whether the status knows a good backup into @dir, which is as run_report_path returns it. */
bool dir_report_had_backup(const struct cli *cli, const char *dir);
/* Whether the last scheduled backup into @path has reported @fact as true. */
bool dir_report_has_fact(const struct cli *cli, const char *path, const char *fact);
/* @name tells runs of one kind and directory apart, and may be NULL. */
void dir_report_begin(struct dir_report *r, const char *dir, const char *name);
/* As run_report_end, but it borrows @facts. */
void dir_report_end(const struct dir_report *r, const char *error, json_t *facts);

#endif
