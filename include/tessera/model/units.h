/* When a time or a size that is set for the cluster needs its unit.
 *
 * A number without a unit counts the smallest one. Whoever types 7 for a setting that is shown as
 * "1d" means days, and would get milliseconds. So such a number must be 0, or have at least four
 * digits, as the numbers of scripts and Glance's sizes do. Three digits are enough if the name ends
 * in _ms, which states the unit. The rule is only for new values: settings files and stored values
 * are read without it. Thread: any. */
#ifndef TESSERA_MODEL_UNITS_H
#define TESSERA_MODEL_UNITS_H

#include "tessera/base/buf.h"
#include "tessera/base/json.h"
#include "tessera/model/config.h"

/* Refuses @value, a JSON string or number, with TSR_EINVAL if it needs a unit and has none. Any
 * other value gets 0, even if it is not valid. */
int units_check(const struct config_setting *s, const json_t *value, struct err *err);
/* A value that is in use, in a form that units_check accepts. Returns a new reference. */
json_t *units_complete(const struct config_setting *s, json_t *value);
/* Appends @bytes in the largest unit that divides them. Returns 0 or TSR_ENOMEM. */
int units_print_size(struct buf *out, int64_t bytes);

#endif
