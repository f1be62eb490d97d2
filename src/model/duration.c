#include "tessera/model/duration.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/err.h"
#include "tessera/base/str.h"

static const struct {
    const char *name;
    int64_t ms;
} duration_units[] = {
    {"d", CONFIG_DAY},
    {"h", CONFIG_HOUR},
    {"min", CONFIG_MINUTE},
    {"m", CONFIG_MINUTE},
    {"s", CONFIG_SECOND},
    {"ms", 1},
    {"", 1},
};

int duration_parse(const char *text, int64_t *out)
{
    char digits[24];
    size_t n = strspn(text, "0123456789");
    if (n == 0 || n >= sizeof(digits)) {
        return TSR_EINVAL;
    }
    memcpy(digits, text, n);
    digits[n] = 0;
    int64_t v;
    if (str_to_i64(digits, 0, INT64_MAX, &v) != 0) {
        return TSR_EINVAL;
    }
    const char *unit = text + n;
    unit += *unit == ' ' && unit[1] != 0 ? 1 : 0;
    for (size_t i = 0; i < array_len(duration_units); i++) {
        if (strcmp(unit, duration_units[i].name) == 0) {
            if (v > INT64_MAX / duration_units[i].ms) {
                return TSR_EINVAL;
            }
            *out = v * duration_units[i].ms;
            return 0;
        }
    }
    return TSR_EINVAL;
}

int duration_print(struct buf *out, int64_t v)
{
    for (size_t i = 0; v != 0 && i < array_len(duration_units); i++) {
        if (v % duration_units[i].ms == 0) {
            return buf_printf(out, "%lld%s", (long long)(v / duration_units[i].ms),
                              duration_units[i].name);
        }
    }
    return buf_append_str(out, "0");
}
