/* Dates in headers. */
#include "test.h"

#include "tessera/http/date.h"

static void the_three_forms_are_read(void **state)
{
    (void)state;
    static const char *const good[] = {"Sun, 06 Nov 1994 08:49:37 GMT",
                                       "Sunday, 06-Nov-94 08:49:37 GMT",
                                       "Sun Nov  6 08:49:37 1994"};
    static const char *const bad[] = {"", "\"etag\"", "Sun, 06 Nov 1994 08:49:37 CET",
                                      "Sun, 06 Nov 1994 08:49:37 GMT; length=5",
                                      "Sun, 32 Nov 1994 08:49:37 GMT"};
    int64_t seconds;
    for (size_t n = 0; n < array_len(good); n++) {
        check(http_date_parse(good[n], &seconds));
        check_int(seconds, 784111777);
    }
    for (size_t n = 0; n < array_len(bad); n++) {
        check(!http_date_parse(bad[n], &seconds));
    }
}

static void what_is_written_reads_the_same(void **state)
{
    (void)state;
    char text[HTTP_DATE_TEXT];
    for (int64_t seconds = 0, again; seconds < INT64_C(253402300800); seconds += 100000007) {
        http_date_format(seconds, text);
        check(http_date_parse(text, &again));
        check_int(again, seconds);
    }
    http_date_format(-1, text);
    check_str(text, "Thu, 01 Jan 1970 00:00:00 GMT");
    http_date_format(INT64_MAX, text);
    check_str(text, "Fri, 31 Dec 9999 23:59:59 GMT");
}

TEST_MAIN(cmocka_unit_test(the_three_forms_are_read),
          cmocka_unit_test(what_is_written_reads_the_same))
