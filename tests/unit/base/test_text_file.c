/* Text as people save it. Each random text is written down plainly, then again as other editors
 * would save it; both must read alike. */
#include "test.h"

#include <stdlib.h>

#include "tessera/base/text_file.h"

enum { ROUNDS = 3000, ROOM = 4096 };

static struct err why;

static int clean(const char *text, size_t size, enum text_kind kind, char out[ROOM])
{
    memcpy(out, text, size);
    out[size] = 'x';
    why = (struct err){0};
    return text_clean(out, size, kind, &why);
}

#define CLEAN(text, kind, out) clean(text, sizeof(text) - 1, kind, out)

static void marks_and_line_ends_go(void **state)
{
    (void)state;
    char out[ROOM];
    check_ok(CLEAN("\xef\xbb\xbf"
                   "a\r\nb\rc\n",
                   TEXT_LINES, out));
    check_str(out, "a\nb\nc\n");
    check_ok(CLEAN("a\xc2\xa0"
                   "b\xe2\x80\x8b"
                   "c",
                   TEXT_LINES, out));
    check_str(out, "a bc");
    check_ok(CLEAN("\xef\xbb\xbf"
                   "a\xc2\xa0"
                   "b\r\n",
                   TEXT_SECRET, out));
    check_str(out, "a\xc2\xa0"
                   "b\n"); /* a password may have such a space */
    check_ok(CLEAN("", TEXT_LINES, out));
    check_str(out, "");
}

static void other_encodings_are_refused_with_what_to_do(void **state)
{
    (void)state;
    char out[ROOM];
    check_code(CLEAN("\xff\xfe"
                     "a\0b\0",
                     TEXT_LINES, out),
               TSR_EINVAL);
    check_str(why.msg, "line 1: byte 0xFF is not UTF-8: save the file as UTF-8");
    check_code(CLEAN("a\0b\0c\0", TEXT_SECRET, out), TSR_EINVAL);
    check_str(why.msg, "line 1: a 0 byte: save the file as text in UTF-8");
    check_code(CLEAN("\0a\0b", TEXT_LINES, out), TSR_EINVAL);
    check_str(why.msg, "line 1: a 0 byte: save the file as text in UTF-8");
    check_code(CLEAN("\xff\xfe\0\0a\0\0\0", TEXT_LINES, out), TSR_EINVAL);
    check_str(why.msg, "line 1: byte 0xFF is not UTF-8: save the file as UTF-8");
    check_code(CLEAN("a\r\ncaf\xe9", TEXT_LINES, out), TSR_EINVAL);
    check_str(why.msg, "line 2: byte 0xE9 is not UTF-8: save the file as UTF-8");
    check_code(CLEAN("abcd\0e", TEXT_LINES, out), TSR_EINVAL);
    check_str(why.msg, "line 1: a 0 byte: save the file as text in UTF-8");
}

static void a_secret_is_the_first_line(void **state)
{
    (void)state;
    char good[] = "\xef\xbb\xbf pass \xc2\xa0word\r\nnotes in caf\xe9\n", none[] = "\n",
         one[] = "a";
    check_ok(text_secret(good, sizeof(good) - 1, &why));
    check_str(good, " pass \xc2\xa0word");
    check_ok(text_secret(none, 1, &why));
    check_str(none, "");
    check_ok(text_secret(one, 1, &why));
    check_str(one, "a");
    char wide[] = "\xff\xfe"
                  "a\0";
    check_code(text_secret(wide, 4, &why), TSR_EINVAL);
}

static void check_value(const char *text, const char *expected)
{
    char value[ROOM];
    (void)snprintf(value, sizeof(value), "%s", text);
    check_ok(text_value(value, "#;", &why));
    check_str(value, expected);
}

static void a_value_has_neither_comment_nor_quotes(void **state)
{
    (void)state;
    static const char *const table[][2] = {
        {"a b", "a b"},
        {"/srv/t   # the big disk", "/srv/t"},
        {"a#1", "a#1"},
        {"a ; b", "a"},
        {"# nothing", ""},
        {"\"Region Two\"", "Region Two"},
        {"'a # b'  # c", "a # b"},
        {"it's here", "it's here"},
        {"say \"a # b\" # c", "say \"a # b\""},
        {"Bob 'n Co", "Bob 'n Co"},
        {"\"\"", ""},
        {"\"a\" and \"b\"", "\"a\" and \"b\""},
        {"“Region Two”", "Region Two"}, /* from a word processor or a website */
        {"„a # b“ # c", "a # b"},
        {"‘a’", "a"},
        {"”a”", "a"},
        {"“it’s”", "it’s"},
        {"it’s “here”", "it’s “here”"},
        {"“a” and b", "“a” and b"},
        {"“a’", "“a’"},
        {"“a", "“a"},
        {"“", "“"},
    };
    for (size_t i = 0; i < array_len(table); i++) {
        check_value(table[i][0], table[i][1]);
    }
    char open[] = "\"a";
    check_code(text_value(open, "#;", &why), TSR_EINVAL);
}

static void a_list_has_neither_in_its_items(void **state)
{
    (void)state;
    char list[] = "\"a\", 'b c' ,d,  # e";
    check_ok(text_list(list, "#;", &why));
    check_str(list, "a,b c,d,");
    char curly[] = "“a”, ‘b c’ , d";
    check_ok(text_list(curly, "#;", &why));
    check_str(curly, "a,b c,d");
    char whole[] = "'a, b'";
    check_ok(text_list(whole, "#;", &why));
    check_str(whole, "a,b");
    char within[] = "a, 'b, c'";
    check_code(text_list(within, "#;", &why), TSR_EINVAL);
}

/* --- property: however it is saved, it reads the same -------------------------------------------
 */

static unsigned below(unsigned limit)
{
    return (unsigned)rand() % limit;
}

static const char *one_of(const char *const *texts, size_t count)
{
    return texts[below((unsigned)count)];
}

static void put(char out[ROOM], const char *text)
{
    size_t used = strlen(out);
    (void)snprintf(out + used, ROOM - used, "%s", text);
}

/* The same lines, plain and as somebody may have written them. */
static void make_pair(char plain[ROOM], char written[ROOM])
{
    static const char *const words[] = {"a",   "b1",  "\xc3\xa9t\xc3\xa9", "/srv/x", "x=y",
                                        "1:2", "it's"};
    static const char *const ends[] = {"\n",   "\r\n",       "\r",   " \r\n",
                                       "\t\n", "\xc2\xa0\n", "\n\n", "\n # c\n"};
    static const char *const gaps[] = {" ", "\xc2\xa0", "\xe2\x80\xaf", " \xe2\x80\x8b"};
    static const char *const starts[] = {"", "", " ", "\t", "\xc2\xa0 ", "\xef\xbb\xbf"};
    plain[0] = written[0] = 0;
    put(written, below(2) == 0 ? "\xef\xbb\xbf" : "");
    for (unsigned line = below(8); line > 0; line--) {
        put(written, one_of(starts, array_len(starts)));
        for (unsigned word = 1 + below(4); word > 0; word--) {
            const char *text = one_of(words, array_len(words));
            put(plain, text);
            put(written, text);
            put(plain, word > 1 ? " " : "\n");
            put(written, word > 1 ? one_of(gaps, array_len(gaps)) : one_of(ends, array_len(ends)));
        }
    }
}

static void it_reads_the_same_however_it_was_saved(void **state)
{
    (void)state;
    static char plain[ROOM], written[ROOM], as_saved[ROOM];
    for (unsigned seed = 1; seed <= ROUNDS; seed++) {
        srand(seed);
        make_pair(plain, written);
        memcpy(as_saved, written, sizeof(written));
        check_ok(text_clean(written, strlen(written), TEXT_LINES, &why));
        struct text_lines a = {.next = plain, .marks = "#"}, b = {.next = written, .marks = "#"};
        const char *expected, *got;
        do {
            expected = text_next(&a);
            got = text_next(&b);
            if ((expected == NULL) != (got == NULL) ||
                (expected != NULL && strcmp(expected, got) != 0)) {
                fail_msg("seed %u: \"%s\" is not \"%s\" in: %s", seed, got != NULL ? got : "(end)",
                         expected != NULL ? expected : "(end)", as_saved);
            }
        } while (expected != NULL);
    }
}

TEST_MAIN(cmocka_unit_test(marks_and_line_ends_go),
          cmocka_unit_test(other_encodings_are_refused_with_what_to_do),
          cmocka_unit_test(a_secret_is_the_first_line),
          cmocka_unit_test(a_value_has_neither_comment_nor_quotes),
          cmocka_unit_test(a_list_has_neither_in_its_items),
          cmocka_unit_test(it_reads_the_same_however_it_was_saved))
