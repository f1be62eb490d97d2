#include "cli/help/suggest.h"

#include <ctype.h>
#include <string.h>

#include "cli/options.h"
#include "cli/synonyms.h"

enum { WORD_MAX = 32, FAR = 1000 };

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* How many letters must be added, removed, replaced or swapped to turn @a into @b. */
static size_t edit_distance(const char *a, size_t a_size, const char *b, size_t b_size)
{
    size_t d[WORD_MAX + 1][WORD_MAX + 1];
    if (a_size > WORD_MAX || b_size > WORD_MAX) {
        return FAR;
    }
    for (size_t i = 0; i <= a_size; i++) {
        for (size_t j = 0; j <= b_size; j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            bool differs = tolower((unsigned char)a[i - 1]) != b[j - 1];
            d[i][j] = least(least(d[i - 1][j], d[i][j - 1]) + 1, d[i - 1][j - 1] + differs);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                d[i][j] = least(d[i][j], d[i - 2][j - 2] + 1);
            }
        }
    }
    return d[a_size][b_size];
}

/* The distance from @typed to the first word of @name, if a slip or an abbreviation explains it.
 * Otherwise FAR. */
static size_t word_distance(const char *typed, const char *name)
{
    size_t size = strcspn(typed, "="), name_size = strcspn(name, " ");
    size_t distance = edit_distance(typed, size, name, name_size);
    if (distance <= (name_size > 5 ? 2U : 1U)) {
        return distance;
    }
    return size >= 3 && size < name_size && memcmp(typed, name, size) == 0 ? 3 : FAR;
}

/* Compares as many words as both have. *end_out is where they end in @name. */
static size_t name_distance(int count, char *const *words, const char *name, const char **end_out)
{
    size_t distance = 0;
    for (int i = 0; i < count && *name != '\0'; i++) {
        name += *name == ' ';
        size_t size = strcspn(name, " ");
        distance += synonym_is_word(words[i], name, size) ? 0 : word_distance(words[i], name);
        name += size;
    }
    *end_out = name;
    return distance;
}

static size_t reversed_distance(int count, char *const *words, const char *name,
                                const char **end_out)
{
    return count < 2 ? FAR : name_distance(2, (char *const[]){words[1], words[0]}, name, end_out);
}

/* Whether commands begin with @word, as with "image". */
static bool is_subject(const char *word)
{
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        if (synonym_is_word(word, c->name, strcspn(c->name, " "))) {
            return true;
        }
    }
    return false;
}

bool suggest_command(int count, char *const *words, char out[SUGGESTION])
{
    int used = 0;
    const char *hint = synonym_find(SYNONYM_HINT, count, words, &used);
    if (hint != NULL) {
        (void)snprintf(out, SUGGESTION, "%s", hint);
        return true;
    }
    size_t best = FAR;
    bool may_be_verb = count > 0 && !is_subject(words[0]);
    const struct cli_command *c;
    for (size_t n = 0; (c = cli_command_at(n)) != NULL; n++) {
        const char *end, *verb = strchr(c->name, ' ');
        size_t distance = name_distance(count, words, c->name, &end);
        if (distance >= FAR) { /* "list hosts", or "cluster doctor" for "doctor" */
            distance = 1 + reversed_distance(count, words, c->name, &end);
        }
        if (distance >= FAR && verb != NULL && may_be_verb) { /* "init" for "cluster init" */
            distance = 2 + name_distance(count, words, verb, &end);
        }
        if (distance < best) {
            best = distance;
            (void)snprintf(out, SUGGESTION, "%.*s", (int)(end - c->name), c->name);
        }
    }
    return best < FAR;
}

static void consider_option(const char *word, const char *name, size_t *best, char out[SUGGESTION])
{
    size_t distance = word_distance(word + strspn(word, "-"), name + strspn(name, "-"));
    if (distance < *best) {
        *best = distance;
        (void)snprintf(out, SUGGESTION, "%.*s", (int)strcspn(name, " "), name);
    }
}

bool suggest_option(const struct cli_command *command, const char *word, char out[SUGGESTION])
{
    size_t best = FAR;
    for (const struct cli_option *o = command->options; o != NULL && o->name != NULL; o++) {
        consider_option(word, o->name, &best, out);
    }
    for (const struct cli_global *g = options_global; g->option.name != NULL; g++) {
        if (g->option.name[1] == '-') { /* any letter is close to a short option */
            consider_option(word, g->option.name, &best, out);
        }
    }
    return best < FAR && strcmp(word, out) != 0;
}

bool suggest_name(const json_t *rows, const char *word, char out[SUGGESTION])
{
    size_t best = FAR;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        consider_option(word, json_str_or(json_array_get(rows, i), "name", ""), &best, out);
    }
    return best < FAR && strcmp(word, out) != 0;
}
