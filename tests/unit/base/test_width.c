#include "test.h"

#include "tessera/base/str.h"
#include "tessera/base/width.h"

static void text_takes_as_many_columns_as_a_terminal_gives_it(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t width;
    } texts[] = {
        {"", 0},
        {"ubuntu", 6},
        {"Größe", 5},
        {"Gro\xcc\x88\xc3\x9f"
         "e",
         5},                                         /* o and a combining diaeresis */
        {"\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e", 6}, /* three ideographs */
        {"\xf0\x9f\x90\xa7 tux", 6},                 /* a penguin */
        {"\xff\xfe\xfd", 3},                         /* no UTF-8 */
        {"\xf0\x9f\x9f\xa2", 2},                     /* a green circle */
        {"a\x01\xf4\x8f\xbf\xbf", 3}, /* a control character, and no character at all */
        {"\xd0\x9e\xd0\xb1\xd1\x80\xd0\xb0\xd0\xb7", 5},
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        check_int(text_width(texts[i].text), texts[i].width);
    }
}

static void text_is_cut_between_characters(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t columns;
        const char *want;
    } texts[] = {
        {"ubuntu-22.04", 12, "ubuntu-22.04"},
        {"ubuntu-22.04", 8, "ub....04"},
        {"\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e", 5, "..."},
        {"\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e\xe6\x97\xa5\xe6\x9c\xac", 7,
         "\xe6\x97\xa5...\xe6\x9c\xac"},
        {"Windows Server 2022 Datacenter - 2026-11", 18, "Windows... 2026-11"},
        {"abcdefo\xcc\x88xy", 6, "a...xy"}, /* the accent goes with its letter */
        {"\xe6\x97\xa5\xe6\x9c\xac\xe8\xaa\x9e", 4, "..."},
        {"\xff\xfe\xfd\xfc\xfb", 4, "...\xfb"},
        {"Größere", 6, "G...re"},
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%s", texts[i].text);
        text_cut(text, texts[i].columns);
        check_str(text, texts[i].want);
        check(text_width(text) <= texts[i].columns);
    }
}

static void a_cut_text_fits_and_keeps_both_ends(void **state)
{
    (void)state;
    static const char *const parts[] = {
        "a", "-", "\xc3\xb6", "o\xcc\x88", "\xe6\x97\xa5", "\xf0\x9f\x90\xa7"};
    uint32_t seed = 1;
    for (int round = 0; round < 2000; round++) {
        char whole[200] = "", text[200];
        size_t size = 0, columns = 4 + (size_t)round % 30;
        for (int n = 0; n < round % 41; n++) {
            seed = seed * 1664525 + 1013904223;
            size +=
                (size_t)snprintf(whole + size, sizeof(whole) - size, "%s", parts[(seed >> 16) % 6]);
        }
        memcpy(text, whole, sizeof(text));
        text_cut(text, columns);
        const char *dots = strstr(text, "...");
        check(text_width(text) <= columns && utf8_valid(text, strlen(text)));
        check((dots == NULL) == (text_width(whole) <= columns));
        if (dots != NULL) {
            check(memcmp(text, whole, (size_t)(dots - text)) == 0);
            check_str(dots + 3, whole + size - strlen(dots + 3));
            check(text_width(text) + 2 >= columns);
        }
    }
}

TEST_MAIN(cmocka_unit_test(a_cut_text_fits_and_keeps_both_ends),
          cmocka_unit_test(text_takes_as_many_columns_as_a_terminal_gives_it),
          cmocka_unit_test(text_is_cut_between_characters))
