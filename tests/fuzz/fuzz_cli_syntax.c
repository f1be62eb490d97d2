/* The input is a command line whose words are separated by spaces. If the check finds no mistake,
 * taking the declared options leaves only operands. No command is run. */
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "cli/options.h"
#include "cli/syntax.h"
#include "tessera/base/scoped.h"

enum { WORDS_MAX = 24 };

static void take_declared(struct cli *cli, const struct cli_command *c)
{
    for (size_t i = 0; i < cli_option_count(c); i++) {
        const struct cli_option *o = &c->options[i];
        unsigned times = 0;
        while (o->value != NULL ? cli_option(cli, o->name) != NULL : cli_flag(cli, o->name)) {
            times++;
        }
        fuzz_check(times <= 1 || o->times == CLI_ANY_NUMBER);
        fuzz_check(times == 1 || o->times != CLI_EXACTLY_ONCE);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *words[WORDS_MAX];
    char_auto_t *text = calloc(size + 1, 1);
    fuzz_check(text != NULL);
    if (size > 0) {
        memcpy(text, data, size);
    }
    struct cli cli = {.argv = words};
    for (char *rest = text; rest != NULL && cli.argc < WORDS_MAX;) {
        words[cli.argc++] = strsep(&rest, " ");
    }
    options_take_globals(&cli);
    const struct cli_command *c = options_take_command(&cli);
    if (c == NULL) {
        return 0;
    }
    struct syntax found = syntax_check(&cli, c);
    if (found.fatal.kind != SYNTAX_GOOD || found.tolerated.kind != SYNTAX_GOOD) {
        return 0;
    }
    take_declared(&cli, c);
    for (int i = 0; i < cli.argc - cli.plain; i++) {
        fuzz_check(strncmp(cli.argv[i], "--", 2) != 0);
    }
    return 0;
}
