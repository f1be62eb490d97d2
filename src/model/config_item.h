/* Items of the lists in the settings: each kind, named by the setting's unit, with its check.
 * Private to base/. */
#ifndef MODEL_CONFIG_ITEM_H
#define MODEL_CONFIG_ITEM_H

#include <stdbool.h>

struct config_list;

enum { CONFIG_SHOWN_SIZE = 81 }; /* of a value in a message */

/* NULL: @item can mean something in a list of @unit; else what it should be, for a message. An item
 * that could never match anything is refused, as it would silently allow or deny nothing. */
const char *config_item_wanted(const char *unit, const char *item);
/* Whatever its case. */
bool config_item_listed(const struct config_list *list, const char *item);

#endif
