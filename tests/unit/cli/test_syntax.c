/* Command lines for all commands, made from their declarations. No command is run. */
#include <stdlib.h>
#include <string.h>

#include "cli/help/usage.h"
#include "cli/options.h"
#include "cli/syntax.h"
#include "tessera/base/scoped.h"
#include "test.h"

enum { SEEDS = 8, WORDS = 128, WORD = 64 };

struct line {
    char text[WORDS][WORD], *argv[WORDS];
    struct cli cli;
    unsigned seed;
    /* What it means. */
    const char *values[WORDS]; /* by option; NULL: it is not given */
    int operands;
    bool json;
};

static size_t below(struct line *l, size_t limit)
{
    return (size_t)rand_r(&l->seed) % limit;
}

/* Adds @word, or "@word=@value". */
static void add(struct line *l, const char *word, const char *value)
{
    int at = l->cli.argc++;
    check(at < WORDS);
    (void)snprintf(l->text[at], WORD, "%s%s%s", word, value != NULL ? "=" : "",
                   value != NULL ? value : "");
    l->argv[at] = l->text[at];
}

static void begin(struct line *l, const char *words, unsigned seed)
{
    char_auto_t *copy = strdup(words);
    *l = (struct line){.cli.argv = l->argv, .seed = seed};
    for (char *rest = copy; rest != NULL;) {
        add(l, strsep(&rest, " "), NULL);
    }
}

static const char *add_option(struct line *l, const struct cli_option *option)
{
    static const char *const values[] = {"1",  "",   "a=b",    "two words", "-",
                                         "--", "-y", "--json", "--unknown"};
    const char *value = values[below(l, array_len(values))];
    bool joined = option->value != NULL && below(l, 2) == 0;
    add(l, option->name, joined ? value : NULL);
    if (option->value != NULL && !joined) {
        add(l, value, NULL);
    }
    return value;
}

/* Makes a correct line, except that it lacks the option @without. */
static void make(struct line *l, const struct cli_command *c, unsigned seed,
                 const struct cli_option *without)
{
    begin(l, c->name, seed);
    for (size_t n = 0, count = cli_option_count(c), first = below(l, WORDS); n < count; n++) {
        size_t i = (first + n) % count;
        if (&c->options[i] != without &&
            (c->options[i].times == CLI_EXACTLY_ONCE || below(l, 2) == 0)) {
            l->values[i] = add_option(l, &c->options[i]);
        }
        if (c->operands != NULL && below(l, 4) == 0) {
            add(l, "operand", NULL);
            l->operands++;
        }
        if (below(l, 8) == 0) {
            add(l, "--json", NULL);
            l->json = true;
        }
    }
}

static struct syntax parse(struct line *l)
{
    options_take_globals(&l->cli);
    const struct cli_command *c = options_take_command(&l->cli);
    check(c != NULL);
    return syntax_check(&l->cli, c);
}

static void check_meaning(struct line *l, const struct cli_command *c)
{
    struct syntax found = parse(l);
    check_int(found.fatal.kind, SYNTAX_GOOD);
    check_int(found.tolerated.kind, SYNTAX_GOOD);
    check_int(l->cli.json, l->json);
    for (size_t i = 0; i < cli_option_count(c); i++) {
        const struct cli_option *option = &c->options[i];
        if (option->value == NULL) {
            check_int(cli_flag(&l->cli, option->name), l->values[i] != NULL);
        } else if (l->values[i] == NULL) {
            check(cli_option(&l->cli, option->name) == NULL);
        } else {
            check_str(cli_option(&l->cli, option->name), l->values[i]);
        }
    }
    check_int(l->cli.argc, l->operands);
}

static void a_correct_line_means_what_it_was_made_from(void **state)
{
    (void)state;
    struct line l;
    const struct cli_command *c;
    for (unsigned seed = 0; (c = cli_command_at(seed / SEEDS)) != NULL; seed++) {
        make(&l, c, seed, NULL);
        if (c->operands != NULL && c->options != NULL && below(&l, 2) == 0) {
            add(&l, "operand", NULL);
            add(&l, "--", NULL);
            add(&l, c->options[0].name, NULL);
            l.operands += 2;
        }
        check_meaning(&l, c);
    }
}

static void check_mistake(struct line *l, enum syntax_kind kind, const struct cli_option *option)
{
    struct syntax found = parse(l);
    check_int(found.fatal.kind, SYNTAX_GOOD);
    check_int(found.tolerated.kind, kind);
    check(kind == SYNTAX_GOOD || found.tolerated.option == option);
}

static void each_mistake_is_blamed_on_its_option(void **state)
{
    (void)state;
    struct line l;
    unsigned seed = 0;
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        for (size_t i = 0; i < cli_option_count(c); i++) {
            const struct cli_option *o = &c->options[i];
            make(&l, c, seed++, o);
            check_mistake(&l, o->times == CLI_EXACTLY_ONCE ? SYNTAX_ABSENT : SYNTAX_GOOD, o);

            make(&l, c, seed++, o);
            add(&l, o->name, o->value == NULL ? "yes" : NULL);
            check_mistake(&l, o->value == NULL ? SYNTAX_UNWANTED_VALUE : SYNTAX_NO_VALUE, o);

            make(&l, c, seed++, o);
            (void)add_option(&l, o);
            (void)add_option(&l, o);
            check_mistake(&l, o->times == CLI_ANY_NUMBER ? SYNTAX_GOOD : SYNTAX_REPEATED, o);
        }
    }
}

static void odd_lines_are_refused_only_if_released_versions_refuse_them(void **state)
{
    (void)state;
    static const struct {
        const char *words;
        enum syntax_kind fatal, tolerated;
    } rows[] = {
        {"backup prune dir --keep --dry-run 1", SYNTAX_GOOD, SYNTAX_OPTION_AS_VALUE},
        {"mirror --from a --spool --adopt dir", SYNTAX_GOOD, SYNTAX_OPTION_AS_VALUE},
        {"rebalance --plan --yes 1", SYNTAX_UNKNOWN, SYNTAX_OPTION_AS_VALUE},
        {"image list --name --quiet debian", SYNTAX_GOOD, SYNTAX_GOOD},
        {"image create --file disk debian", SYNTAX_GOOD, SYNTAX_GOOD},
        {"image delete -o json -o json", SYNTAX_GOOD, SYNTAX_REPEATED},
        {"image list -o json -o json", SYNTAX_REPEATED, SYNTAX_GOOD},
        {"image show debian --socket", SYNTAX_NO_VALUE, SYNTAX_GOOD},
        {"image list --lim 1", SYNTAX_UNKNOWN, SYNTAX_GOOD},
        {"image list -- --all", SYNTAX_UNKNOWN, SYNTAX_GOOD},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct line l;
        begin(&l, rows[i].words, 0);
        struct syntax found = parse(&l);
        if (found.fatal.kind != rows[i].fatal || found.tolerated.kind != rows[i].tolerated) {
            fail_msg("%s: %d, %d", rows[i].words, (int)found.fatal.kind, (int)found.tolerated.kind);
        }
    }
}

static void each_option_is_declared_once_and_shown_in_the_usage(void **state)
{
    (void)state;
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        char_auto_t *usage = usage_of_command(c);
        for (size_t i = 0; i < cli_option_count(c); i++) {
            char_auto_t *term = usage_of_option(&c->options[i]);
            check(strstr(usage, term) != NULL);
            check(cli_option_find(c, c->options[i].name) == &c->options[i]);
            check(options_find_global(c->options[i].name) == NULL);
        }
    }
}

TEST_MAIN(cmocka_unit_test(a_correct_line_means_what_it_was_made_from),
          cmocka_unit_test(each_mistake_is_blamed_on_its_option),
          cmocka_unit_test(odd_lines_are_refused_only_if_released_versions_refuse_them),
          cmocka_unit_test(each_option_is_declared_once_and_shown_in_the_usage))
