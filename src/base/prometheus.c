#include "tessera/base/prometheus.h"

#include <stdarg.h>
#include <stdio.h>

#include "tessera/base/buf.h"
#include "tessera/base/err.h"

static void append_escaped(struct buf *out, const char *value)
{
    for (const char *at = value; *at != '\0'; at++) {
        if (*at == '"' || *at == '\\' || *at == '\n') {
            (void)buf_append_str(out, "\\");
        }
        (void)buf_append(out, *at == '\n' ? "n" : at, 1);
    }
}

int prometheus_sample(struct buf *out, const char *name, const struct prometheus_label *labels,
                      const char *fmt, ...)
{
    char number[48];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(number, sizeof(number), fmt, args);
    va_end(args);
    (void)buf_append_str(out, name);
    size_t count = 0;
    for (; labels != NULL && labels[count].name != NULL; count++) {
        (void)buf_printf(out, "%c%s=\"", count == 0 ? '{' : ',', labels[count].name);
        append_escaped(out, labels[count].value);
        (void)buf_append_str(out, "\"");
    }
    (void)buf_printf(out, "%s %s\n", count > 0 ? "}" : "", number);
    return out->failed ? TSR_ENOMEM : 0;
}
