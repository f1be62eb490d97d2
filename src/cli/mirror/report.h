/* Prints what a run of a mirror is about to do, and what it has done. */
#ifndef CLI_MIRROR_REPORT_H
#define CLI_MIRROR_REPORT_H

#include "agents/copy/mirror/mirror.h"
#include "cli/cli.h"

/* Says that a run without --tag copies only some images. */
void mirror_report_recalled_tags(const struct mirror *mi);
/* Prints what the way back takes over, before it does. */
void mirror_report_scope(const struct cli *cli, const struct mirror *mi);
/* Warns that the run takes the promotion of these @images back. */
void mirror_report_taken_back(const struct mirror *mi, const json_t *images);
/* @result is that of mirror_summary. */
void mirror_report_result(const struct cli *cli, const struct mirror *mi, json_t *result);

#endif
