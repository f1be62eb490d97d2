/* volumes.conf, and the secrets of a connection. tests/scenario/test_volumes*.py have the rest. */
#include <stdlib.h>

#include "cli/volume/connector.h"
#include "tessera/base/str.h"
#include "test.h"

static int parse(const char *text, struct volume_settings *out, struct err *err)
{
    char copy[1024];
    check(str_copy(copy, sizeof(copy), text));
    return volume_settings_parse(copy, strlen(copy), out, err);
}

static void the_spelling_does_not_change_the_values(void **state)
{
    static const char *const ends[] = {"\n", "\r\n", " # note\n", "\t\n\n; note\n"};
    static const char *const marks[] = {"=", " = ", ": ", "\t=\xc2\xa0"};
    unsigned seed = 37;
    (void)state;
    for (int round = 0; round < 500; round++) {
        const char *end = ends[rand_r(&seed) % 4], *mark = marks[rand_r(&seed) % 4];
        int gib = 1 + rand_r(&seed) % 4096;
        struct volume_settings s;
        char text[512];
        (void)snprintf(text, sizeof(text), "%scloud%s\"a #b\"%ssize%s%dGiB%smultipath%sTrue",
                       round % 2 ? "\xef\xbb\xbf" : "", mark, end, mark, gib, end, mark);
        check_ok(parse(text, &s, NULL));
        check_str(s.cloud, "a #b");
        check_int(s.size_gib, gib);
        check(s.multipath && s.count_max == 4 && s.grow_at_percent == 80);
    }
}

static void a_mistake_is_named(void **state)
{
    static const char *const cases[][2] = {
        {"", "cloud must"},
        {"cloud=a\ncloud=b", "line 2: cloud: set twice"},
        {"size=100", "whole GiB"},
        {"sise=1GiB", "sise: no such setting"},
        {"[volumes]", "name = value"},
        {"grow_at_percent=100", "0 to 99"},
        {"cloud=a\nsize=5TiB", "size_max"},
        {"cloud=a\nmount_dir=//", "mount_dir"},
        {"cloud=a\nconnector=iscsi", "os-brick"},
        {"cloud=a\nlock_path=locks", "lock_path"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(cases); i++) {
        struct volume_settings s;
        struct err err = {0};
        check_code(parse(cases[i][0], &s, &err), TSR_EINVAL);
        check(strstr(err.msg, cases[i][1]) != NULL);
    }
}

static void secrets_are_hidden_at_any_depth(void **state)
{
    char text[] = "login to array1 with Zq8xW3vK and 7jY5pp failed";
    json_t *connection = json_pack("{s:s,s:s,s:{s:[s]}}", "target_portal", "array1",
                                   "auth_password", "Zq8xW3vK", "data", "keyring", "7jY5pp");
    (void)state;
    connector_redact(connection, text);
    check(strstr(text, "array1") != NULL && strstr(text, "Zq8") == NULL &&
          strstr(text, "7jY") == NULL);
    json_decref(connection);
}

TEST_MAIN(cmocka_unit_test(the_spelling_does_not_change_the_values),
          cmocka_unit_test(a_mistake_is_named), cmocka_unit_test(secrets_are_hidden_at_any_depth))
