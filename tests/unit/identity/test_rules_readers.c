/* A policy file that both readers accept has the same rules for both. Otherwise an upgrade could
 * change who may do what. */
#include "test.h"

#include <stdlib.h>

#include "identity/rule.h"
#include "identity/rules_file.h"
#include "tessera/base/assert.h"

enum { TEXT = 1024, FILES = 40000 };

static void append(char *out, const char *text)
{
    size_t used = strlen(out);
    snprintf(out + used, TEXT - used, "%s", text);
}

/* Notes the name, and the words of the rule. */
static int note(void *arg, const char *name, const char *rule, struct err *err)
{
    struct rule_tree tree = {0};
    char copy[TEXT] = "", *rest = copy;
    int rv = rule_parse(rule, &tree, err);
    if (rv != 0) {
        return rv;
    }
    rule_free(&tree);
    append(arg, name);
    append(copy, rule);
    for (const char *word; (word = strtok_r(NULL, " \t\n", &rest)) != NULL;) {
        append(arg, "|");
        append(arg, word);
    }
    append(arg, "\n");
    return 0;
}

static void write_file(unsigned seed, char *out)
{
    static const char *const parts[][8] = {
        {"", "", "", "", "  ", "\t", "---\n", "# c\n"},
        {"a", "b:c", "\"a\"", "'a'", "“a”", "\"a \"", "a ", "a#"},
        {": ", ": ", ": ", ":  ", ":", ":\t", ":\n  ", " : "},
        {"role:x", "role:x", "role:x\\", "!", "@", "", "“role:x”", "not role:x#y"},
        {"", "", "", "\n  or role:y", "\n  y", " and !", "\n\n  or role:y", " or ''x'':x"},
        {"\n", "\n", "\n", " \n", " # c\n", "\t# c\n", "\n  # c\n", " # c: d\n"},
    };
    static const char *const quotes[] = {"", "", "\"", "'"};
    for (int rules = 1 + rand_r(&seed) % 2; rules > 0; rules--) {
        const char *quote = quotes[rand_r(&seed) % 4];
        for (size_t i = 0; i < array_len(parts); i++) {
            append(out, i == 3 || i == 5 ? quote : ""); /* around the rule */
            append(out, parts[i][rand_r(&seed) % 8]);
        }
    }
}

static void both_readers_agree(void **state)
{
    (void)state;
    unsigned compared = 0;
    for (unsigned seed = 0; seed < FILES; seed++) {
        char file[TEXT] = "", copy[TEXT] = "", yaml[TEXT] = "", lines[TEXT] = "";
        struct err err = {0};
        write_file(seed, file);
        append(copy, file);
        if (rules_lines_read(&(struct rules_sink){note, lines}, copy, &err) != 0 ||
            rules_yaml_read(&(struct rules_sink){note, yaml}, file, &err) != 0) {
            continue;
        }
        compared++;
        if (strcmp(yaml, lines) != 0) {
            fail_msg("seed %u:\n%sas YAML:\n%sas lines:\n%s", seed, file, yaml, lines);
        }
    }
    check(compared > FILES / 50);
}

TEST_MAIN(cmocka_unit_test(both_readers_agree))
