#include "tessera/base/quote.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/err.h"

size_t text_control_size(const char *p)
{
    const unsigned char *c = (const unsigned char *)p;
    if (c[0] < 0x20 || c[0] == 0x7f) {
        return c[0] != 0 ? 1 : 0;
    }
    return c[0] == 0xc2 && c[1] >= 0x80 && c[1] < 0xa0 ? 2 : 0;
}

bool text_has_control(const char *text)
{
    for (; *text != '\0'; text++) {
        if (text_control_size(text) > 0) {
            return true;
        }
    }
    return false;
}

char *text_replace_controls(char *text, char with)
{
    char *out = text;
    for (const char *p = text; *p != '\0';) {
        size_t control = text_control_size(p);
        *out++ = (char)(control > 0 ? with : *p);
        p += control > 0 ? control : 1;
    }
    *out = '\0';
    return text;
}

const char *quote_log(const char *text, char *out, size_t size)
{
    size_t used = 0;
    while (*text != '\0') {
        char piece[12];
        size_t control = text_control_size(text), took = control > 0 ? control : 1;
        int n = control == 2   ? snprintf(piece, sizeof(piece), "\\x%02x\\x%02x",
                                          (unsigned char)text[0], (unsigned char)text[1])
                : control == 1 ? snprintf(piece, sizeof(piece), "\\x%02x", (unsigned char)text[0])
                               : snprintf(piece, sizeof(piece), "%s%c",
                                          *text == '"' || *text == '\\' ? "\\" : "", *text);
        if (used + (size_t)n >= size) {
            break;
        }
        memcpy(out + used, piece, (size_t)n);
        used += (size_t)n;
        text += took;
    }
    out[used] = '\0';
    return out;
}

/* Writes the text inside single quotes, where only a single quote has a meaning. */
static void put_single(struct buf *out, const char *text)
{
    for (; *text != '\0'; text++) {
        if (*text == '\'') {
            (void)buf_append_str(out, "'\\''");
        } else {
            (void)buf_append(out, text, 1);
        }
    }
}

/* Writes the text as a format for printf, which produces the control characters again. */
static void put_format(struct buf *out, const char *text)
{
    while (*text != '\0') {
        size_t control = text_control_size(text);
        if (control == 0) {
            char plain[2] = {*text++, '\0'};
            (void)buf_append_str(out, plain[0] == '%' ? "%" : plain[0] == '\\' ? "\\" : "");
            put_single(out, plain);
        }
        for (; control > 0; control--) {
            (void)buf_printf(out, "\\%03o", (unsigned char)*text++);
        }
    }
}

int quote_word(struct buf *out, const char *value)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    const char *mark = value[0] != '\0' && value[strspn(value, plain)] == '\0' ? "" : "'";
    (void)buf_append_str(out, mark);
    put_single(out, value);
    (void)buf_append_str(out, mark);
    return out->failed ? TSR_ENOMEM : 0;
}

int quote_export(struct buf *out, const char *name, const char *value)
{
    (void)buf_printf(out, "export %s=", name);
    if (!text_has_control(value)) {
        (void)buf_append_str(out, "'");
        put_single(out, value);
        (void)buf_append_str(out, "'\n");
    } else {
        /* A shell removes line feeds from the end of a command's output. The full stop protects
         * them, and is removed afterwards. */
        (void)buf_append_str(out, "\"$(printf '");
        put_format(out, value);
        (void)buf_printf(out, ".')\"; %s=\"${%s%%.}\"\n", name, name);
    }
    return out->failed ? TSR_ENOMEM : 0;
}
