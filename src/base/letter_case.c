#include "tessera/base/letter_case.h"

#include <stdlib.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

#include "base/unicode_locale.h"
#include "tessera/base/need.h"

/* The characters of @text in one case, or NULL if it is not UTF-8. The way through the capitals
 * joins letters that have two small forms, such as the Greek sigma. */
static wchar_t *folded(const char *text)
{
    size_t capacity = strlen(text) + 1;
    wchar_t *wide = tsr_need(calloc(capacity, sizeof(*wide)));
    mbstate_t state = {0};
    if (mbsrtowcs(wide, &text, capacity, &state) == (size_t)-1) {
        free(wide);
        return NULL;
    }
    for (wchar_t *c = wide; *c != 0; c++) {
        *c = (wchar_t)towlower(towupper((wint_t)*c));
    }
    return wide;
}

bool letter_case_contains(const char *text, const char *part)
{
    if (strcasestr(text, part) != NULL) {
        return true;
    }
    locale_t unicode = unicode_locale();
    if (unicode == (locale_t)0) {
        return false;
    }
    locale_t before = uselocale(unicode);
    wchar_t *wide_text = folded(text), *wide_part = folded(part);
    (void)uselocale(before);
    bool found = wide_text != NULL && wide_part != NULL && wcsstr(wide_text, wide_part) != NULL;
    free(wide_text);
    free(wide_part);
    return found;
}
