/* The regular expressions of protected properties, which mean what they mean in Glance: they have
 * Python's syntax, know the letters of Unicode, and are found anywhere in a text. A compiled
 * pattern never changes. Thread: any. */
#ifndef TESSERA_BASE_PATTERN_H
#define TESSERA_BASE_PATTERN_H

#include <stdbool.h>

#include "tessera/base/err.h"

struct pattern;

enum pattern_result {
    PATTERN_ABSENT,
    PATTERN_FOUND,
    PATTERN_UNDECIDED, /* the search took too many steps or memory, or the text is not UTF-8 */
};

/* TSR_EINVAL with the reason, or TSR_ENOMEM. */
int pattern_compile(const char *expression, struct pattern **out, struct err *err);
void pattern_free(struct pattern *pattern);
enum pattern_result pattern_search(const struct pattern *pattern, const char *text);
/* Whether it may be found in a text that does not begin with a match. */
bool pattern_floats(const struct pattern *pattern);

#endif
