/* The origins that a migration stores. */
#include "agents/copy/migrate/origin.h"
#include "test.h"

/* What version 0.5 stored for the address "a:9292". */
#define BARE_ADDRESS "24cc2b1226de35b4aa35a7bbf8498389e71b2104d9006085b098713a7555b1ae"

static void only_the_same_server_is_certainly_the_origin(void **state)
{
    (void)state;
    static const struct {
        const char *stored, *ours;
        enum origin_match match;
    } rows[] = {{"http://a", "http://a http://c in s/r", ORIGIN_SAME},
                {BARE_ADDRESS, "http://a:9292 http://c in s/r", ORIGIN_SAME},
                {BARE_ADDRESS, "http://b:9292", ORIGIN_OTHER},
                {"http://a:92", "http://a:9292", ORIGIN_OTHER},
                {"http://a in s/r", "http://b", ORIGIN_OTHER},
                {"http://a", "http://b in s/r", ORIGIN_OTHER},
                {"http://a in s/r2", "http://b in s/r", ORIGIN_OTHER},
                {"http://a http://b in s/r", "http://b in s/r", ORIGIN_UNSURE},
                {"s/r", "http://b", ORIGIN_UNSURE}};
    for (size_t i = 0; i < array_len(rows); i++) {
        check_int(origin_match(rows[i].stored, rows[i].ours, "s/r"), rows[i].match);
    }
}

static void urls_of_any_length_stay_distinct_and_are_never_cut(void **state)
{
    (void)state;
    for (int length = 1; length < 400; length++) {
        struct site both = {0}, second = {0}, read = {0};
        char url[SITE_URL], a[ORIGIN_TEXT], b[ORIGIN_TEXT];
        for (int n = 0; n < 2; n++) {
            snprintf(url, sizeof(url), "https://h/%0*d", length, n);
            site_add_server(&both, url);
        }
        site_add_server(&second, url);
        origin_format(&both, "s/built in 2020", a);
        origin_format(&second, "s/built in 2020", b);
        check(origin_match(a, b, "s/built in 2020") != ORIGIN_SAME);
        check(origin_servers(a, &read) == origin_is_in(a, "s/built in 2020"));
        check(length > 100 || read.server_count == 2);
        for (size_t n = 0; n < read.server_count; n++) {
            check_str(read.servers[n].url, both.servers[n].url);
        }
    }
}

static void a_password_is_not_stored(void **state)
{
    (void)state;
    struct site site = {0};
    char origin[ORIGIN_TEXT];
    site_add_server(&site, "https://user:secret@h");
    origin_format(&site, "s/r", origin);
    check(strstr(origin, "secret") == NULL);
}

TEST_MAIN(cmocka_unit_test(only_the_same_server_is_certainly_the_origin),
          cmocka_unit_test(urls_of_any_length_stay_distinct_and_are_never_cut),
          cmocka_unit_test(a_password_is_not_stored))
