#include "cli/help/help.h"

#include <string.h>

#include "cli/help/commands.h"
#include "cli/help/pages.h"
#include "cli/help/suggest.h"
#include "cli/help/usage.h"
#include "cli/options.h"
#include "cli/synonyms.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/version.h"

enum { WIDTH = 80, TERM_COLUMN = 2, TEXT_COLUMN = 26 };

static const char *const groups[CLI_GROUPS] = {
    [CLI_GROUP_IMAGES] = "Work with images",
    [CLI_GROUP_SHARING] = "Share images",
    [CLI_GROUP_ACCESS] = "Manage projects, users and logins",
    [CLI_GROUP_HEALTH] = "Watch the cluster",
    [CLI_GROUP_CLUSTER] = "Form and configure the cluster",
    [CLI_GROUP_HOSTS] = "Maintain hosts",
    [CLI_GROUP_STORAGE] = "Manage replicas and storage",
    [CLI_GROUP_BACKUP] = "Back up, restore and migrate",
    [CLI_GROUP_HELP] = "Get help",
};

/* The overview begins with these commands, and leaves them out of their groups. */
static const char *const everyday[] = {
    "status",       "doctor", "image list", "image upload", "image download",
    "image delete", "usage",  "event list", "ok-to-stop",   "backup create"};

static const char where[] =
    "On a host, the command uses the local socket and needs no login, unless you have loaded an RC "
    "file or pass --url or --os-cloud. For a login, the cloud that --os-cloud or OS_CLOUD names "
    "takes precedence over an RC file. The file name - stands for standard input or output. Where "
    "a command has --yes, -y is short for it. A name that looks like an option goes after --.";
static const char codes[] =
    "Exit codes: 0 success, 1 failure, 2 wrong usage, 3 refused, 4 service unavailable. Those of "
    "status --check are 0 OK, 1 warning, 2 error, 3 no host answers.";

/* --- layout --------------------------------------------------------------------------------- */

/* An option in brackets counts as one word, so that it stays on one line with its value. */
static size_t word_size(const char *word)
{
    size_t size = word[0] == '[' ? strcspn(word, "]|") : 0;
    return size + strcspn(word + size, " \n");
}

/* Prints @text from column @at on, and ends the line. Further lines begin at column @indent. */
static void print_wrapped(FILE *out, const char *text, size_t at, size_t indent)
{
    size_t screen = table_screen_width(), width = screen > 0 && screen < WIDTH ? screen : WIDTH;
    for (const char *word = text; *word != '\0';) {
        size_t size = word_size(word);
        if (word != text && (word[-1] == '\n' || at + 1 + size > width)) {
            (void)fprintf(out, "\n%*s", (int)indent, "");
            at = indent;
        } else if (word != text) {
            (void)fputc(' ', out);
            at++;
        }
        (void)fprintf(out, "%.*s", (int)size, word);
        at += size;
        word += size + (word[size] != '\0');
    }
    (void)fputc('\n', out);
}

static void print_paragraph(FILE *out, const char *text)
{
    (void)fputc('\n', out);
    print_wrapped(out, text, 0, 0);
}

static void print_entry(FILE *out, const char *term, const char *text)
{
    size_t at = TERM_COLUMN + strlen(term);
    (void)fprintf(out, "%*s%s", TERM_COLUMN, "", term);
    if (at + 2 > TEXT_COLUMN) {
        (void)fputc('\n', out);
        at = 0;
    }
    (void)fprintf(out, "%*s", (int)(TEXT_COLUMN - at), "");
    print_wrapped(out, text, TEXT_COLUMN, TEXT_COLUMN);
}

/* --- one command ---------------------------------------------------------------------------- */

static void print_usage(FILE *out, const struct cli_command *c)
{
    static const char lead[] = "usage: tessera ";
    char_auto_t *args = usage_of_command(c);
    (void)fprintf(out, "%s%s%s", lead, c->name, args[0] != '\0' ? " " : "");
    print_wrapped(out, args, strlen(lead) + strlen(c->name) + 1, strlen(lead));
}

static void print_command(FILE *out, const struct cli_command *c)
{
    (void)fprintf(out, "%s.\n\n", c->help);
    print_usage(out, c);
    if (c->details != NULL) {
        print_paragraph(out, c->details);
    }
    for (size_t i = 0; i < cli_option_count(c); i++) {
        char_auto_t *term = usage_of_option(&c->options[i]);
        (void)fputs(i == 0 ? "\nOptions:\n" : "", out);
        print_entry(out, term, c->options[i].help);
    }
    for (size_t i = 0; c->examples != NULL && c->examples[i] != NULL; i++) {
        (void)fprintf(out, "%s  %s\n", i == 0 ? "\nExamples:\n" : "", c->examples[i]);
    }
    print_paragraph(out, "`tessera help` lists the global options, such as --json.");
}

void help_usage(const struct cli_command *command)
{
    print_usage(stderr, command);
}

void help_mistake(const struct cli_command *command, const struct syntax_mistake *m, bool warning)
{
    const char *lead = warning ? "tessera: warning:" : "tessera:";
    const struct cli_option *o = m->option;
    char guess[SUGGESTION];
    switch (m->kind) {
    case SYNTAX_GOOD:
        return;
    case SYNTAX_UNKNOWN:
        (void)fprintf(stderr, "%s %s is not understood here", lead, m->word);
        if (suggest_option(command, m->word, guess)) {
            (void)fprintf(stderr, "; did you mean %s?", guess);
        }
        break;
    case SYNTAX_NO_VALUE:
        (void)fprintf(stderr, "%s %s needs a value (%s)", lead, o->name, o->value);
        break;
    case SYNTAX_OPTION_AS_VALUE:
        (void)fprintf(stderr, "%s %s needs a value (%s), but the option %s follows it", lead,
                      o->name, o->value, m->word);
        break;
    case SYNTAX_UNWANTED_VALUE:
        (void)fprintf(stderr, "%s %s takes no value", lead, o->name);
        break;
    case SYNTAX_REPEATED:
        (void)fprintf(stderr, "%s %s may be given only once", lead, o->name);
        break;
    case SYNTAX_EMPTY:
        (void)fprintf(stderr, "%s an operand is empty. Is a variable not set?", lead);
        break;
    case SYNTAX_ABSENT:
        (void)fprintf(stderr, "%s this command needs %s %s", lead, o->name, o->value);
        break;
    }
    if (warning && (m->kind == SYNTAX_NO_VALUE || m->kind == SYNTAX_UNWANTED_VALUE)) {
        (void)fprintf(stderr, ", so %s has counted as a name", m->word);
    }
    (void)fputc('\n', stderr);
}

/* --- lists of commands ---------------------------------------------------------------------- */

/* Are the first words of @name the same as @words? One may be longer than the other. */
static bool begins_alike(const char *name, int count, char *const *words)
{
    for (int i = 0; i < count && *name != '\0'; i++) {
        size_t len = strcspn(name, " ");
        if (!synonym_is_word(words[i], name, len)) {
            return false;
        }
        name += len + (name[len] == ' ');
    }
    return true;
}

static bool is_everyday(const struct cli_command *c)
{
    for (size_t i = 0; i < array_len(everyday); i++) {
        if (strcmp(c->name, everyday[i]) == 0) {
            return true;
        }
    }
    return false;
}

static void print_everyday(FILE *out)
{
    (void)fputs("\nEveryday commands:\n", out);
    for (size_t i = 0; i < array_len(everyday); i++) {
        const struct cli_command *c;
        for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
            if (strcmp(c->name, everyday[i]) == 0) {
                print_entry(out, c->name, c->help);
            }
        }
    }
}

static void print_list(FILE *out, int count, char *const *words)
{
    (void)fputs("usage: tessera COMMAND [OPTION]...\n", out);
    if (count == 0) {
        print_everyday(out);
    }
    for (enum cli_group group = CLI_GROUP_IMAGES; group < CLI_GROUPS; group++) {
        bool begun = false;
        const struct cli_command *c;
        for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
            if (c->group != group || !begins_alike(c->name, count, words) ||
                (count == 0 && is_everyday(c))) {
                continue;
            }
            if (!begun) {
                (void)fprintf(out, "\n%s:\n", groups[group]);
                begun = true;
            }
            print_entry(out, c->name, c->help);
        }
    }
}

static void print_hint(FILE *out)
{
    print_paragraph(out, "`tessera help COMMAND` shows a command's options and examples.");
}

void help_overview(FILE *out)
{
    print_list(out, 0, NULL);
    (void)fputs("\nGlobal options:\n", out);
    for (const struct cli_global *g = options_global; g->option.name != NULL; g++) {
        char term[WIDTH];
        (void)snprintf(term, sizeof(term), "%s %s", g->option.name,
                       g->option.value != NULL ? g->option.value : "");
        print_entry(out, term, g->option.help);
    }
    print_paragraph(out, where);
    print_paragraph(out, codes);
    print_hint(out);
    print_wrapped(out, "`tessera help docs/index.md` lists the pages of the manual.", 0, 0);
}

bool help_about(FILE *out, int count, char *const *words)
{
    int used = 0;
    const struct cli_command *c = cli_command_find(count, words, &used);
    if (c != NULL) {
        print_command(out, c);
        return true;
    }
    for (size_t n = 0; count > 0 && (c = cli_command_at(n)) != NULL; n++) {
        if (begins_alike(c->name, count, words)) {
            print_list(out, count, words);
            print_hint(out);
            return true;
        }
    }
    return false;
}

void help_unknown(int count, char *const *words)
{
    char guess[SUGGESTION];
    const char *subject = NULL; /* a command with the same first word, as for "image frobnicate" */
    const struct cli_command *c;
    for (size_t n = 0; count > 1 && (c = cli_command_at(n)) != NULL; n++) {
        subject = begins_alike(c->name, 1, words) ? c->name : subject;
    }
    int hinted = 0;
    (void)synonym_find(SYNONYM_HINT, count, words, &hinted);
    (void)fprintf(stderr, "tessera: there is no command %s", words[0]);
    for (int i = 1; (subject != NULL || i < hinted) && i < count && words[i][0] != '-'; i++) {
        (void)fprintf(stderr, " %s", words[i]);
    }
    if (suggest_command(count, words, guess)) {
        (void)fprintf(stderr, "; did you mean `%s`?\n", guess);
    } else if (subject != NULL) {
        (void)fprintf(stderr, "; `help %.*s` lists those that exist\n", (int)strcspn(subject, " "),
                      subject);
    } else {
        (void)fputs("; `tessera help` lists all commands\n", stderr);
    }
}

void help_nearest(int count, char *const *words)
{
    int known = count;
    while (known > 0 && !help_about(stdout, known, words)) {
        known--;
    }
    if (known == 0) {
        help_overview(stdout);
    }
    if (known < count && words[known][0] != '-') {
        (void)fflush(stdout);
        help_unknown(count, words);
    }
}

/* --- JSON ----------------------------------------------------------------------------------- */

static json_t *command_json(const struct cli_command *c)
{
    json_t *options = json_array(), *examples = json_array();
    char_auto_t *args = usage_of_command(c);
    for (size_t i = 0; i < cli_option_count(c); i++) {
        char_auto_t *term = usage_of_option(&c->options[i]);
        (void)json_array_append_new(
            options, json_pack("{s:s,s:s}", "name", term, "help", c->options[i].help));
    }
    for (const char *const *e = c->examples; e != NULL && *e != NULL; e++) {
        (void)json_array_append_new(examples, json_string(*e));
    }
    return tsr_need(json_pack("{s:s,s:s,s:s,s:s,s:s?,s:o,s:o}", "name", c->name, "args", args,
                              "group", groups[c->group], "help", c->help, "details", c->details,
                              "options", options, "examples", examples));
}

void help_json(void)
{
    json_t *options = json_array(), *commands = json_array();
    for (const struct cli_global *g = options_global; g->option.name != NULL; g++) {
        (void)json_array_append_new(options,
                                    json_pack("{s:s,s:s?,s:s}", "name", g->option.name, "value",
                                              g->option.value, "help", g->option.help));
    }
    for (enum cli_group group = CLI_GROUP_IMAGES; group < CLI_GROUPS; group++) {
        const struct cli_command *c;
        for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
            if (c->group == group) {
                (void)json_array_append_new(commands, command_json(c));
            }
        }
    }
    json_auto_t *all =
        tsr_need(json_pack("{s:s,s:o,s:o,s:s,s:s}", "version", tsr_version, "options", options,
                           "commands", commands, "where", where, "exit_codes", codes));
    print_json(all);
}

/* --- the commands --------------------------------------------------------------------------- */

int help_command(struct cli *cli)
{
    if (cli->json) {
        help_json();
    } else if (cli->argc == 0) {
        help_overview(stdout);
    } else if (cli->argc == 1 && pages_is_name(cli->argv[0])) {
        return pages_print(cli->argv[0]);
    } else if (!help_about(stdout, cli->argc, cli->argv)) {
        help_unknown(cli->argc, cli->argv);
        return CLI_USAGE;
    }
    return CLI_OK;
}

int help_version(struct cli *cli)
{
    if (cli->json) {
        json_auto_t *out = tsr_need(json_pack("{s:s}", "version", tsr_version));
        print_json(out);
    } else {
        (void)printf("tessera %s\n", tsr_version);
    }
    return CLI_OK;
}
