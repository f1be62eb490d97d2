/* What the commands about single hosts have in common. */
#ifndef CLI_HOST_HOSTS_H
#define CLI_HOST_HOSTS_H

#include "cli/cli.h"

/* Returns "/v1/hosts/NAME" and @more. The caller frees it. */
char *host_path(const char *host, const char *more);
/* Sends a PATCH with one flag. */
int host_set_flag(struct cli *cli, const char *host, const char *flag, bool value);
/* Prints each name of a list on a line of its own, and how many of @count it leaves out. */
void hosts_print_names(const json_t *names, int64_t count);
/* Prints what an answer of ok-to-stop or of a drain says about data that no record names, and that
 * no other host has. Returns whether there is any. */
bool hosts_print_unrecorded(const json_t *answer);
/* If the host has a failed disk according to @status, this warns on standard error of the images
 * whose only copy may be there. */
void host_warn_of_failed_disks(struct cli *cli, const json_t *status, const char *name);
/* Prints the entries of GET /v1/hosts as a table. */
void cmd_host_print_table(const json_t *hosts);

#endif
