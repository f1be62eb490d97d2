/* Gives the warnings of a status the severity and the remedy of their codes. */
#ifndef CLUSTER_STATUS_WARNING_ADVICE_H
#define CLUSTER_STATUS_WARNING_ADVICE_H

#include "tessera/cluster/host.h"
#include "tessera/model/warning_codes.h"

enum warning_severity { SEVERITY_OK, SEVERITY_WARNING, SEVERITY_ERROR };

/* Adds `severity` and `remedy` to each {code, text} of @warnings, also to those that other folders
 * added; a code of another version counts as a warning. Returns the worst severity. */
enum warning_severity warning_explain(json_t *warnings);
/* Tells a running host without a vote only what applies to it. @hosts are those of the status. */
void warning_advice_one_voter(json_t *warnings, const struct hosts *hosts);
/* For a status without a quorum: replaces the remedies that would be refused. */
void warning_advice_defer(json_t *warnings);

#endif
