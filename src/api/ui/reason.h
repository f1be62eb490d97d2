/* Why an import failed, for somebody who may not know where it came from. */
#ifndef API_UI_REASON_H
#define API_UI_REASON_H

#include "tessera/base/json.h"

/* The message of @task, which is in API form. Only plain words and small numbers remain, so that
 * URLs, addresses and file names are hidden in any wording. A new string; NULL: out of memory. */
json_t *reason_without_source(const json_t *task);

#endif
