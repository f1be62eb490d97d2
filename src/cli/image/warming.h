/* An order to warm caches follows one owner's name, so it has to go along to a new owner. */
#ifndef CLI_IMAGE_WARMING_H
#define CLI_IMAGE_WARMING_H

#include "cli/cli.h"

/* A new array with the orders that cover @image by its name. Only administrators see any. */
json_t *warming_orders_of(struct cli *cli, const json_t *image);
/* Replaces each of those @orders with one for the name and the owner that the image @id has now.
 * Returns an exit code, and prints the reason for a failure. */
int warming_hand_over(struct cli *cli, const json_t *orders, const char *id);

#endif
