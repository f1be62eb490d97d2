/* Prints single texts and values. See table.h and cli.h. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cli/terminal/table.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/width.h"

/* Names are the text of other people: no character of them may break lines, or move the cursor. */
char *print_safe(const char *cell)
{
    char *text = tsr_need(strdup(cell != NULL ? cell : "-"));
    for (unsigned char *p = (unsigned char *)text; *p != '\0'; p++) {
        if (*p == '\n' || *p == '\t') {
            *p = ' ';
        } else if (*p < ' ' || *p == 127) {
            *p = '?';
        } else if (p[0] == 0xc2 && p[1] >= 0x80 && p[1] < 0xa0) { /* U+0080 to U+009F */
            p[0] = p[1] = '?';
        }
    }
    return text;
}

char *print_safe_json(const json_t *value, size_t layout)
{
    char_auto_t *text = json_dumps(value, layout | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    struct buf safe = {0};
    (void)buf_append_str(&safe, "");
    for (const char *p = text != NULL ? text : ""; *p != '\0';) {
        size_t plain = strcspn(p, "\x7f\xc2"), control = text_control_size(p + plain);
        plain += control == 0 && p[plain] != '\0';
        (void)buf_append(&safe, p, plain);
        p += plain + control;
        if (control > 0) {
            (void)buf_printf(&safe, "\\u%04X", (unsigned char)p[-1]);
        }
    }
    return tsr_need(safe.failed ? NULL : safe.data);
}

void print_text(const char *text)
{
    char_auto_t *shown = print_safe(text);
    (void)fputs(shown, stdout);
}

void print_column(const char *text, size_t width)
{
    char_auto_t *shown = print_safe(text);
    text_cut(shown, width);
    (void)printf("%s%*s", shown, (int)(width - text_width(shown)), "");
}

void print_fact(const char *label, const char *text)
{
    enum { LABEL_WIDTH = 14 };
    if (text != NULL && text[0] != '\0') {
        (void)printf("%-*s ", LABEL_WIDTH, label);
        print_text(text);
        (void)putchar('\n');
    }
}

void print_fact_format(const char *label, const char *format, ...)
{
    char_auto_t *text = NULL;
    va_list args;
    va_start(args, format);
    int size = vasprintf(&text, format, args);
    va_end(args);
    print_fact(label, tsr_need(size >= 0 ? text : NULL));
}

void print_json(const json_t *value)
{
    char_auto_t *text = print_safe_json(value, JSON_INDENT(2));
    (void)puts(text);
}
