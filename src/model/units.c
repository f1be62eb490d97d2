#include "tessera/model/units.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/err.h"
#include "tessera/base/str.h"

/* Returns the number that @value is, if that needs a unit. Otherwise 0. */
static long long ambiguous_number(const struct config_setting *s, const json_t *value)
{
    int64_t number = json_integer_value(value);
    const char *last_word = strrchr(s->name, '_');
    int64_t least = last_word != NULL && strcmp(last_word, "_ms") == 0 ? 100 : 1000;
    if ((s->type != CONFIG_DURATION && s->type != CONFIG_SIZE) ||
        (json_is_string(value) && str_to_i64(json_string_value(value), 0, least, &number) != 0)) {
        return 0;
    }
    return number > 0 && number < least ? number : 0;
}

static const char *smallest_unit(const struct config_setting *s)
{
    if (s->type == CONFIG_SIZE) {
        return "B";
    }
    return strcmp(s->unit, "seconds") == 0 ? "s" : "ms";
}

int units_check(const struct config_setting *s, const json_t *value, struct err *err)
{
    long long n = ambiguous_number(s, value);
    if (n == 0) {
        return 0;
    }
    if (s->type == CONFIG_SIZE) {
        return err_set(err, TSR_EINVAL,
                       "%s needs a unit: write %lldTiB, %lldGiB, %lldMiB, %lldKiB or %lldB",
                       s->name, n, n, n, n, n);
    }
    return err_set(err, TSR_EINVAL,
                   "%s needs a unit: write %lldd for days, %lldh for hours, %lldm for minutes or "
                   "%llds for seconds",
                   s->name, n, n, n, n);
}

json_t *units_complete(const struct config_setting *s, json_t *value)
{
    long long n = ambiguous_number(s, value);
    return n != 0 ? json_sprintf("%lld%s", n, smallest_unit(s)) : json_incref(value);
}

int units_print_size(struct buf *out, int64_t bytes)
{
    static const char *const units[] = {"", "KiB", "MiB", "GiB", "TiB"};
    size_t u = 0;
    while (bytes != 0 && bytes % 1024 == 0 && u + 1 < array_len(units)) {
        bytes /= 1024;
        u++;
    }
    return buf_printf(out, "%lld%s", (long long)bytes, units[u]);
}
