/* Brings the result of a verification to the status. A run under a timer always reports. A run by
 * hand reports a failure of the cluster's own directory, and the end of that failure. */
#ifndef CLI_BACKUP_VERIFY_REPORT_H
#define CLI_BACKUP_VERIFY_REPORT_H

#include "cli/health/run_report.h"

struct verify_report {
    struct cli *cli;
    struct run_report run; /* the caller sets its interval and its counts */
    /* private */
    char subject[USER_FILE_ROOM];
    bool connected;
};

void verify_report_begin(struct verify_report *r, const char *dir);
/* As run_report_end, but it borrows @facts. */
void verify_report_end(const struct verify_report *r, const char *error, json_t *facts);

#endif
