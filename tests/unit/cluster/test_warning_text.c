/* Sentences of warnings: a long one is cut, and never lost. */
#include "cluster/internal.h"
#include "test.h"
#include "cluster/status/warnings.h"
#include "cluster/text.h"

static void a_long_text_ends_with_a_whole_character(void **state)
{
    (void)state;
    char long_text[601] = "";
    for (unsigned i = 0; i < 200; i++) {
        strcat(long_text, "\xe2\x82\xac");
    }
    for (unsigned before = 0; before < 3; before++) {
        json_t *list = json_array();
        status_warn(list, "CODE", "%.*s%s", (int)before, "abc", long_text);
        const json_t *one = json_array_get(list, 0);
        check_str(json_str(one, "code"), "CODE");
        const char *text = json_str_or(one, "text", "");
        check_int(strlen(text), before + (255 - before) / 3 * 3);
        check_mem(text + before, long_text, strlen(text) - before);
        json_decref(list);
    }
}

static void what_is_whole_stays(void **state)
{
    (void)state;
    static const char *const texts[] = {"", "a", "\xc3\xa9", "a\xe2\x82\xac"};
    for (size_t i = 0; i < array_len(texts); i++) {
        char text[16];
        strcpy(text, texts[i]);
        text_end_whole(text);
        check_str(text, texts[i]);
        strcat(text, "\xe2\x82");
        text_end_whole(text);
        check_str(text, texts[i]);
    }
}

TEST_MAIN(cmocka_unit_test(a_long_text_ends_with_a_whole_character),
          cmocka_unit_test(what_is_whole_stays))
