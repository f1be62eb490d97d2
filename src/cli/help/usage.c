#include "cli/help/usage.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

static const char name_letters[] = "-abcdefghijklmnopqrstuvwxyz0123456789";

static void put_option(FILE *out, const struct cli_option *option)
{
    (void)fputs(option->name, out);
    if (option->value != NULL) {
        (void)fprintf(out, " %s", option->value);
    }
}

static bool is_named_in(const char *layout, const char *name)
{
    for (const char *at = strstr(layout, name); at != NULL; at = strstr(at + 1, name)) {
        if (strspn(at, name_letters) == strlen(name)) {
            return true;
        }
    }
    return false;
}

/* Puts the options that @layout leaves out, with @gap before the first. */
static void put_others(FILE *out, const struct cli_command *c, const char *layout, const char *gap)
{
    for (size_t i = 0; i < cli_option_count(c); i++) {
        const struct cli_option *option = &c->options[i];
        bool required = option->times == CLI_EXACTLY_ONCE;
        if (!is_named_in(layout, option->name)) {
            (void)fprintf(out, "%s%s", gap, required ? "" : "[");
            put_option(out, option);
            (void)fputs(required ? "" : "]", out);
            gap = " ";
        }
    }
}

static void put_layout(FILE *out, const struct cli_command *c, const char *layout)
{
    for (const char *at = layout; *at != '\0';) {
        size_t size = strspn(at, name_letters);
        if (size > 2 && strncmp(at, "--", 2) == 0) {
            char_auto_t *name = tsr_need(strndup(at, size));
            const struct cli_option *option = cli_option_find(c, name);
            tsr_assert(option != NULL);
            put_option(out, option);
            at += size;
        } else if (*at == '*') {
            put_others(out, c, layout, "");
            at++;
        } else {
            (void)fputc(*at++, out);
        }
    }
    if (strchr(layout, '*') == NULL) {
        put_others(out, c, layout, layout[0] != '\0' ? " " : "");
    }
}

char *usage_of_option(const struct cli_option *option)
{
    char *text = NULL;
    size_t size;
    FILE *out = tsr_need(open_memstream(&text, &size));
    put_option(out, option);
    (void)fclose(out);
    return tsr_need(text);
}

char *usage_of_command(const struct cli_command *command)
{
    const char *layout = command->layout != NULL ? command->layout : command->operands;
    char *text = NULL;
    size_t size;
    FILE *out = tsr_need(open_memstream(&text, &size));
    put_layout(out, command, layout != NULL ? layout : "");
    (void)fclose(out);
    return tsr_need(text);
}
