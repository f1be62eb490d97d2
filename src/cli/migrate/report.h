/* Prints the plan of a migration, and its result. */
#ifndef CLI_MIGRATE_REPORT_H
#define CLI_MIGRATE_REPORT_H

#include "agents/copy/migrate/migration.h"
#include "cli/cli.h"

/* Glance's images are listed. */
void report_begin(const struct migration *m);
/* @rate: how many bytes a second Glance sends; 0: not measured. @room: how much data Tessera can
 * take; -1: unknown. */
void report_plan(const struct cli *cli, const struct migration *m, int64_t rate, int64_t room);
/* Call this after a run, or after a comparison (@dry_run). */
void report_end(const struct cli *cli, const struct migration *m, bool dry_run);
int64_t report_bytes_to_copy(const struct migration *m);
/* How many images and definitions in Tessera differ from those in Glance. */
size_t report_left_out(const struct migration *m);
/* Says on standard error if Glance is still in use after `keystone register`. */
void report_late(const struct migration *m);

#endif
