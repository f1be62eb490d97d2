#include "tessera/model/warning.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/str.h"

/* JSON takes only valid UTF-8, and the text may have been cut within a character. */
static json_t *valid_start(const char *text)
{
    if (text == NULL) {
        return NULL;
    }
    size_t size = strlen(text);
    while (!utf8_valid(text, size)) {
        size--;
    }
    return json_stringn(text, size);
}

static json_t *append(json_t *list, struct warning w, const char *text)
{
    json_t *warning =
        json_pack("{s:s,s:o,s:o*,s:o*,s:s*,s:o*}", "code", w.code, "text", valid_start(text),
                  "host", valid_start(w.host), "disk", valid_start(w.disk), "reason", w.reason,
                  "detail", valid_start(w.detail));
    return json_array_append_new(list, warning) == 0 ? warning : NULL;
}

json_t *warning_add(json_t *list, struct warning w, const char *fmt, ...)
{
    char *text = NULL;
    va_list args;
    va_start(args, fmt);
    int size = vasprintf(&text, fmt, args);
    va_end(args);
    if (size < 0) {
        return NULL;
    }
    json_t *warning = append(list, w, text);
    free(text);
    return warning;
}

json_t *warning_add_detail(json_t *list, struct warning w)
{
    return warning_add(list, w, "host %s: %s", w.host, w.detail);
}

json_t *warning_add_parts(json_t *list, struct warning w, json_t *parts)
{
    json_t *warning = append(list, w, "");
    (void)warning_join(warning, parts); /* without memory, the code still tells the truth */
    (void)json_object_set_new(warning, "parts", parts);
    return warning;
}

json_t *warning_image_part(const char *id, const char *name)
{
    return json_pack("{s:s,s:s+++}", "image", id, "text", id, " (", name, ")");
}

int warning_join(json_t *object, const json_t *parts)
{
    struct buf joined = {0};
    json_t *images = json_array();
    int failed = 0;
    for (size_t i = 0; i < json_array_size(parts); i++) {
        const json_t *part = json_array_get(parts, i);
        const char *image = json_str(part, "image");
        failed |= buf_append_str(&joined, json_is_string(part) ? json_string_value(part)
                                                               : json_str_or(part, "text", ""));
        if (image != NULL) {
            failed |= json_array_append_new(images, json_string(image));
        }
    }
    failed |= json_object_set_new(object, "text",
                                  json_stringn(joined.size > 0 ? joined.data : "", joined.size));
    failed |= json_object_set_new(object, "images", images);
    buf_free(&joined);
    return failed == 0 ? 0 : TSR_ENOMEM;
}
