/* Messages without fields: the parts of a text add up to it, and whatever is taken for an id is
 * one. */
#include "fuzz.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/old_text.h"

static void check_parts(const char *text)
{
    json_auto_t *parts = old_text_parts(text);
    fuzz_check((parts != NULL) == utf8_valid(text, strlen(text)));
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i);
        const char *image = json_str(part, "image");
        const char *words = image != NULL ? json_str(part, "text") : json_string_value(part);
        fuzz_check(image == NULL || (uuid_valid(image) && str_starts(words, image)));
        fuzz_check(str_starts(text, words));
        text += strlen(words);
    }
    fuzz_check(parts == NULL || *text == '\0');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char_auto_t *text = fuzz_text((struct fuzz_in){data, size});
    check_parts(text);
    json_auto_t *changed = old_text_changed(text);
    fuzz_check(changed == NULL || (json_array_size(changed) > 0 && text[strlen(text) - 1] == '.'));
    fuzz_check(old_text_reason(413, text) != REASON_NONE);
    (void)old_text_reason(415, text);
    (void)old_text_reason(503, text);
    (void)old_text_import_canceled(text);
    (void)old_text_log_is_error(text);
    (void)old_text_is_vague(text, TSR_EIO);
    (void)old_text_curl_says(text, CAUSE_CERTIFICATE_TIME);
    return 0;
}
