/* The names of days and months are those of the C locale, whose LC_TIME no program changes. */
#include "tessera/http/date.h"

#include <time.h>

#include "tessera/base/assert.h"

#define USUAL_FORM "%a, %d %b %Y %H:%M:%S GMT"
#define LAST_SECOND INT64_C(253402300799)

void http_date_format(int64_t seconds, char out[HTTP_DATE_TEXT])
{
    struct tm tm;
    time_t time = (time_t)(seconds < 0 ? 0 : seconds > LAST_SECOND ? LAST_SECOND : seconds);
    (void)gmtime_r(&time, &tm);
    size_t size = strftime(out, HTTP_DATE_TEXT, USUAL_FORM, &tm);
    tsr_assert(size == HTTP_DATE_TEXT - 1);
}

bool http_date_parse(const char *text, int64_t *seconds_out)
{
    static const char *const forms[] = {USUAL_FORM, "%a, %d-%b-%y %H:%M:%S GMT",
                                        "%a %b %d %H:%M:%S %Y"};
    for (size_t n = 0; n < array_len(forms); n++) {
        struct tm tm = {0};
        const char *end = strptime(text, forms[n], &tm);
        if (end != NULL && *end == '\0') {
            *seconds_out = timegm(&tm);
            return true;
        }
    }
    return false;
}
