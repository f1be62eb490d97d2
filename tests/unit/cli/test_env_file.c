/* backup.conf is read as systemd reads it, and a change leaves the rest alone. */
#include "cli/env_file.h"

#include <stdlib.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "test.h"

static void values_are_read_as_systemd_reads_them(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"A=1\nA=2", "2"},
        {"#A=1\n ;A=2\nAB=3\nA\n", "none"},
        {"  A = /my backups \r\n", "/my backups"},
        {"A='it'\"'\"'s'\n", "it's"},
        {"A=\"a\\\"b\\n\"\n", "a\"b\\n"},
        {"A=a\\\nb # c\n", "ab # c"},
        {"B='x\nA=1'\n", "none"},
        {"A=\n", ""},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        char_auto_t *value = env_file_get(rows[i][0], "A", "none");
        check_str(value, rows[i][1]);
    }
}

static void a_change_keeps_comments_and_other_lines(void **state)
{
    (void)state;
    char_auto_t *changed = env_file_set("# mine\nA='x\ny'\r\nB=2", "A", "a $b");
    check_str(changed, "# mine\nA=\"a \\$b\"\r\nB=2");
    char_auto_t *added = env_file_set("#A=1\nB=2", "A", "3");
    check_str(added, "#A=1\nB=2\nA=3\n");
}

static void random_text(unsigned *seed, char *out, size_t room)
{
    static const char letters[] = "AABB==\n\n\r \t'\"\\#$x";
    size_t size = (size_t)rand_r(seed) % room;
    for (size_t i = 0; i < size; i++) {
        out[i] = letters[(size_t)rand_r(seed) % (sizeof(letters) - 1)];
    }
    out[size] = '\0';
}

static void any_value_can_be_set_in_any_text(void **state)
{
    (void)state;
    unsigned seed = 61;
    for (unsigned round = 0; round < 100000; round++) {
        char text[24], value[8];
        random_text(&seed, text, sizeof(text));
        random_text(&seed, value, sizeof(value));
        char_auto_t *changed = env_file_set(text, "A", value);
        char_auto_t *read = env_file_get(changed, "A", "none");
        char_auto_t *before = env_file_get(text, "B", "none");
        char_auto_t *after = env_file_get(changed, "B", "none");
        check_str(read, value);
        check_str(after, before);
    }
}

static void one_option_is_added_or_removed_among_others(void **state)
{
    (void)state;
    static const char *const rows[][3] = {
        /* the value, with the word, without it */
        {"", "--a", ""},
        {"--a", "--a", ""},
        {"--a\t-x 'y  z' --a ", "-x 'y  z' --a", "-x 'y  z'"},
        {"--ab x--a", "--ab x--a --a", "--ab x--a"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        char_auto_t *with = env_file_with_word(rows[i][0], "--a", true);
        char_auto_t *without = env_file_with_word(rows[i][0], "--a", false);
        check_str(with, rows[i][1]);
        check_str(without, rows[i][2]);
        check(env_file_has_word(with, "--a"));
        check(!env_file_has_word(without, "--a"));
    }
}

TEST_MAIN(cmocka_unit_test(one_option_is_added_or_removed_among_others),
          cmocka_unit_test(values_are_read_as_systemd_reads_them),
          cmocka_unit_test(a_change_keeps_comments_and_other_lines),
          cmocka_unit_test(any_value_can_be_set_in_any_text))
