#include "cli/syntax.h"

#include <ctype.h>
#include <string.h>

#include "cli/options.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { OPTIONS_MAX = 64 };

struct scan {
    const struct cli_command *command;
    bool seen[OPTIONS_MAX]; /* by the option's place in the declaration */
    int operands;           /* so far */
    struct syntax found;
};

static void note(struct syntax_mistake *first, enum syntax_kind kind,
                 const struct cli_option *option, const char *word)
{
    if (first->kind == SYNTAX_GOOD) {
        *first = (struct syntax_mistake){.kind = kind, .option = option, .word = word};
    }
}

/* @next is the word after @word, or NULL if the options end there. */
static enum syntax_kind judge_option(const struct cli_option *option, const char *word,
                                     const char *next, bool seen)
{
    if (option->value == NULL && strchr(word, '=') != NULL) {
        return SYNTAX_UNWANTED_VALUE;
    }
    if (options_value_follows(option, word) && next == NULL) {
        return SYNTAX_NO_VALUE;
    }
    return seen && option->times != CLI_ANY_NUMBER ? SYNTAX_REPEATED : SYNTAX_GOOD;
}

/* Returns the number of words that the option has. */
static int scan_option(struct scan *s, const struct cli_option *option, const char *word,
                       const char *next)
{
    bool *seen = &s->seen[option - s->command->options];
    note(&s->found.tolerated, judge_option(option, word, next, *seen), option, word);
    *seen = true;
    if (next == NULL || !options_value_follows(option, word)) {
        return 1;
    }
    if (cli_option_find(s->command, next) != NULL) {
        note(&s->found.tolerated, SYNTAX_OPTION_AS_VALUE, option, next);
    }
    return 2;
}

/* In `mirror --from a --spool --adopt DIR`, the last word is the value of --spool. Among the
 * commands without operands, released versions allow this to those that have a required option. */
static bool allows_operand(const struct cli_command *c)
{
    for (size_t i = 0; i < cli_option_count(c); i++) {
        if (c->options[i].times == CLI_EXACTLY_ONCE) {
            return true;
        }
    }
    return c->operands != NULL;
}

/* An empty word names nothing. But a setting may be given an empty value, and another program an
 * empty argument. */
static bool may_be_empty(const struct cli_command *c, int position)
{
    const char *last = c->operands != NULL ? strrchr(c->operands, ' ') : NULL;
    return last != NULL && ((position == 1 && strcmp(last, " [VALUE]") == 0) ||
                            (position > 1 && strcmp(last, " COMMAND...") == 0));
}

static void scan_operand(struct scan *s, const char *word)
{
    if (word[0] == '\0' && !may_be_empty(s->command, s->operands)) {
        note(&s->found.fatal, SYNTAX_EMPTY, NULL, word);
    }
    s->operands++;
}

/* @word stands before "--", and is no option of the command. */
static void scan_other(struct scan *s, const char *word, const char *next)
{
    const struct cli_global *global = options_find_global(word);
    bool is_operand = !str_starts(word, "--") && allows_operand(s->command);
    if (global == NULL && (is_operand || word[0] == '\0')) {
        scan_operand(s, word);
    }
    if (global != NULL) { /* its first correct use has been taken */
        note(is_operand ? &s->found.tolerated : &s->found.fatal,
             judge_option(&global->option, word, next, true), &global->option, word);
    } else if (!is_operand) {
        note(&s->found.fatal, SYNTAX_UNKNOWN, NULL, word);
    } else if (word[0] == '-' && isalpha((unsigned char)word[1]) && word[2] == '\0') {
        s->found.like_option = word;
    }
}

static bool is_path(const char *placeholder)
{
    return placeholder != NULL &&
           (strstr(placeholder, "FILE") != NULL || strstr(placeholder, "DIRECTORY") != NULL);
}

/* Names are UTF-8. Paths may have any bytes, so commands that take one check their names
 * themselves. */
static const char *find_not_text(const struct cli *cli, const struct cli_command *c)
{
    bool paths = is_path(c->operands);
    for (size_t i = 0; i < cli_option_count(c); i++) {
        paths = paths || is_path(c->options[i].value);
    }
    for (int i = 0; i < cli->argc && !paths; i++) {
        if (!utf8_valid(cli->argv[i], strlen(cli->argv[i]))) {
            return cli->argv[i];
        }
    }
    return NULL;
}

struct syntax syntax_check(const struct cli *cli, const struct cli_command *command)
{
    struct scan s = {.command = command, .found.not_text = find_not_text(cli, command)};
    size_t count = cli_option_count(command);
    int at = 0, end = cli->argc - cli->plain;
    tsr_assert(count <= OPTIONS_MAX);
    while (at < end) {
        const char *word = cli->argv[at], *next = at + 1 < end ? cli->argv[at + 1] : NULL;
        const struct cli_option *option = cli_option_find(command, word);
        if (option != NULL) {
            at += scan_option(&s, option, word, next);
        } else {
            scan_other(&s, word, next);
            at++;
        }
    }
    for (int i = at; i < cli->argc; i++) {
        scan_operand(&s, cli->argv[i]);
    }
    if (at < cli->argc && !allows_operand(command)) {
        note(&s.found.fatal, SYNTAX_UNKNOWN, NULL, cli->argv[at]);
    }
    for (size_t i = 0; i < count && s.found.fatal.kind == SYNTAX_GOOD; i++) {
        if (command->options[i].times == CLI_EXACTLY_ONCE && !s.seen[i]) {
            note(&s.found.tolerated, SYNTAX_ABSENT, &command->options[i], NULL);
        }
    }
    return s.found;
}
