/* tessera cache ...: the caches on hypervisors, and the orders to warm them. Private to cli/. */
#ifndef CLI_CACHE_COMMANDS_H
#define CLI_CACHE_COMMANDS_H

#include "cli/cli.h"

extern const struct cli_command cli_cache_commands[];

int cmd_cache_list(struct cli *cli);
int cmd_cache_remove(struct cli *cli);
int cmd_cache_warm(struct cli *cli);
int cmd_cache_orders(struct cli *cli);
int cmd_cache_cancel(struct cli *cli);

/* As cli_call for a GET. The path is @prefix followed by the user's @word, encoded. */
int cache_get(struct cli *cli, const char *prefix, const char *word, json_t **out);
/* Deletes what the first operand names below @prefix. @kind and @done are as in a change_request.
 */
int cache_delete(struct cli *cli, const char *prefix, const char *kind, const char *done);
/* Prints how far an order is: a row for each cache if @each, and the totals. */
void cache_print_order(const json_t *order, bool each);
/* Returns whether more images have the order's tag than it covers. */
bool cache_warn_if_truncated(const json_t *order);

#endif
