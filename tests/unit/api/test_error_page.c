/* Errors in the form that a client takes. What webob, which Glance answers with, chooses for the
 * same headers was looked up there. */
#include "api/error_page.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "test.h"

static void the_form_is_chosen_as_glance_does(void **state)
{
    static const struct {
        const char *accept;
        enum error_form form;
    } table[] = {
        {"*/*", ERROR_HTML},
        {"application/json", ERROR_JSON},
        {"text/html", ERROR_HTML},
        {"text/html;q=0.5, application/json", ERROR_JSON},
        {"application/json, text/plain, */*", ERROR_HTML},
        {"text/*", ERROR_HTML},
        {"application/*", ERROR_JSON},
        {"text/plain", ERROR_PLAIN},
        {"image/png", ERROR_PLAIN},
        {"*/*;q=0.1", ERROR_HTML},
        {"application/json;q=0, */*", ERROR_HTML},
        {"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8", ERROR_HTML},
        {"application/json, */*;q=0.5", ERROR_JSON},
        {"Application/JSON ; q=1", ERROR_JSON},
    };
    (void)state;
    for (size_t n = 0; n < array_len(table); n++) {
        check_int(error_page_form_of(table[n].accept, "curl/8"), table[n].form);
        check_int(error_page_prefers_json(table[n].accept), table[n].form == ERROR_JSON);
    }
    check(!error_page_prefers_json(NULL) && !error_page_prefers_json(""));
    check_int(error_page_form_of(NULL, "curl/8"), ERROR_JSON);
    check_int(error_page_form_of("", "curl/8"), ERROR_JSON);
    check_int(error_page_form_of("*/*", NULL), ERROR_JSON); /* the tessera command of 0.1.0 */
}

static void users_text_stays_text(void **state)
{
    struct buf out = {0};
    (void)state;
    const char *type = error_page(ERROR_HTML, 404, "Not Found", "no <b>x</b> & y", &out);
    (void)buf_append(&out, "", 1);
    check_str(type, "text/html; charset=utf-8");
    check(strstr(out.data, "<h1>404 Not Found</h1>\n<p>no &lt;b&gt;x&lt;/b&gt; &amp; y</p>") !=
          NULL);
    buf_free(&out);
    type = error_page(ERROR_PLAIN, 404, "Not Found", "no <b>", &out);
    (void)buf_append(&out, "", 1);
    check_str(type, "text/plain; charset=utf-8");
    check_str(out.data, "404 Not Found\n\nno <b>\n");
    buf_free(&out);
}

static void random_headers_do_no_harm(void **state)
{
    static const char *const parts[] = {
        "*",  "/",  ",",    ";",    "q=", "q=0",  "q=x",          " ",
        "\t", "1.", "text", "html", "=",  "json", "application/", "*/*"};
    char header[200];
    (void)state;
    srand(15);
    for (int round = 0; round < 20000; round++) {
        header[0] = '\0';
        for (int n = rand() % 20; n > 0; n--) {
            strcat(header, parts[(size_t)rand() % array_len(parts)]);
        }
        enum error_form form = error_page_form_of(header, "x");
        check(form == ERROR_JSON || form == ERROR_HTML || form == ERROR_PLAIN);
    }
}

TEST_MAIN(cmocka_unit_test(the_form_is_chosen_as_glance_does),
          cmocka_unit_test(users_text_stays_text), cmocka_unit_test(random_headers_do_no_harm))
