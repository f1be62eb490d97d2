#include <stdlib.h>

#include "tessera/model/config.h"
#include "tessera/base/err.h"
#include "tessera/base/log.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "test.h"

static void a_url_loses_its_login_however_malformed_it_is(void **state)
{
    static const char *const rows[][2] = {
        {"http://ci:sesame@host/x", "http://***@host/x"},
        {"http://token@host", "http://***@host"},
        {"http://ci:se%40sa%2Fme@[::1]:80/", "http://***@[::1]:80/"},
        {"http://ci:12/s a#m?e@@host/x", "http://***@host/x"},
        {"http://ci:sesame%40host/x", "http://ci:***/x"},
        {"http:/ci:sesame@host", "***@host"},
        {"ci:se://same@host", "***@host"},
        {"https://[::1]:9292/v2?a=b:c", "https://[::1]:9292/v2?***"},
        {"host/x.img?sig=sesame#sesame", "host/x.img?***"},
        {"http:/host/my disk.img?sig=se same", "http:/host/my disk.img?***"},
        {"http://ci:sesame@host/x?sig=sesame", "http://***@host/x?***"},
        {"http://ci:sesame?sig=sesame", "http://ci:***?***"},
        {"http://host/x?user=ci@corp&sig=sesame", "http://***"},
        {"http://host/x?", "http://host/x?"},
        {"0.0.0.0:port", "0.0.0.0:port"},
        {"", ""},
    };
    char out[64];
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        check_str(redact_url(rows[i][0], out, sizeof(out)), rows[i][1]);
    }
    check_str(redact_url("http://ci:sesame@host", out, 13), "http://***@h");
}

static void a_text_loses_only_logins(void **state)
{
    static const char *const rows[][2] = {
        {"from http://ci:sesame@a/x to 'https://u:p/w#d@b' (c@d)",
         "from http://***@a/x to 'https://***@b' (c@d)"},
        {"http://a/?from=http://ci:sesame@b", "http://a/?from=http://***@b"},
        {"refused: http://ci:12/sesame@host/x", "refused: http://***@host/x"},
        {"http://u@h", "http://*@h"},
        {"http://ci:a-token-that-was-cut-of (why)", "http://ci:*** (why)"},
        {"http://host:8080/pkg@1.2/x", NULL},
        {"like https://HOST:PORT, or https://[::1]:9292: mail a@b", NULL},
        {"http://***@host ://", NULL},
    };
    char text[128];
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        check(str_copy(text, sizeof(text), rows[i][0]));
        check_int(redact_text(text), rows[i][1] != NULL);
        check_str(text, rows[i][1] != NULL ? rows[i][1] : rows[i][0]);
    }
}

static void no_password_survives(void **state)
{
    static const char marks[] = "Z:/?#@%[]\\*1";
    char url[64], out[64];
    (void)state;
    for (unsigned n = 1; n <= 5000; n++) {
        unsigned seed = n;
        char password[12] = "Z";
        for (int i = 1, size = 2 + rand_r(&seed) % 10; i < size; i++) {
            password[i] = marks[(size_t)rand_r(&seed) % strlen(marks)];
        }
        snprintf(url, sizeof(url), "http://ci:%s@host/x", password);
        check_str(redact_url(url, out, sizeof(out)), "http://***@host/x");
        check(redact_text(url));
        check_str(url, "http://***@host/x");
    }
}

static void json_is_redacted_in_a_copy(void **state)
{
    (void)state;
    json_t *record = json_pack("{s:[i,{s:s}]}", "a", 1, "b", "at http://ci:sesame@host");
    json_t *shown = redact_json(json_incref(record));
    check_str(json_str(json_array_get(json_arr(shown, "a"), 1), "b"), "at http://***@host");
    check(!json_equal(shown, record));
    check(redact_json(NULL) == NULL);
    json_decref(shown);
    json_decref(record);
}

static void keep_line(void *arg, enum log_level level, const char *line)
{
    (void)level;
    (void)str_copy(arg, 256, line);
}

static void errors_and_log_lines_are_redacted(void **state)
{
    struct err err = {0};
    char line[256] = "";
    (void)state;
    err_set(&err, TSR_EINVAL, "bad proxy '%s'", "http://ci:sesame@host");
    check_str(err.msg, "bad proxy 'http://***@host'");
    log_set_sink(keep_line, line);
    log_error("test", "url=%s", "http://ci:sesame@host");
    check(strstr(line, "url=http://***@host") != NULL);
    log_error("test", "url=%s next=1", "http://host/x?sig=sesame");
    log_set_sink(NULL, NULL);
    check(strstr(line, "url=http://host/x?*** next=1") != NULL);
}

static void settings_repeat_no_password(void **state)
{
    static const char *const published[] = {"public_endpoint", "internal_endpoint",
                                            "keystone_public_url"};
    struct config cfg;
    struct err err = {0};
    (void)state;
    check_ok(config_init_defaults(&cfg));
    for (size_t i = 0; i < array_len(published); i++) {
        check_ok(config_set(&cfg, published[i], "https://ci:sesame@host:9292", &err));
    }
    check_str(cfg.public_endpoint, "https://host:9292");
    check_str(cfg.internal_endpoint, "https://host:9292");
    check_str(cfg.keystone_public_url, "https://host:9292");
    check_code(config_set(&cfg, "glance_regions", "ci:sesame@host", &err), TSR_EINVAL);
    check(strstr(err.msg, "sesame") == NULL);
    check_ok(config_set(&cfg, "public_endpoint", "ci:sesame@host", &err));
    check_code(config_check(&cfg, &err), TSR_EINVAL);
    check(strstr(err.msg, "public_endpoint") != NULL && strstr(err.msg, "sesame") == NULL);
    config_free(&cfg);
}

static void a_secret_is_hidden_even_if_it_is_cut_or_quoted(void **state)
{
    static const char *const rows[][3] = {
        {"HUNTER2", "a=HUNTER2 b=HUNTER2", "a=*** b=***"},
        {"HUNTER2", "NTER2 failed: HUNTE", "*** failed: ***"},
        {"open'sesame", "+ p='open'\\''sesame'", "+ p='***\\'***'"},
        {"x1", "pw=x1 x", "pw=** x"},
        {"HUNTER2", "no route", "no route"},
        {"", "no route", "no route"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        char text[64];
        (void)snprintf(text, sizeof(text), "%s", rows[i][1]);
        redact_secret(text, rows[i][0], strlen(rows[i][0]));
        check_str(text, rows[i][2]);
    }
}

static void what_leaves_the_cluster_grants_no_access(void **state)
{
    static const char *const rows[][2] = {
        {"https://ci:sesame@h/x.img?sig=sesame#sesame", "https://***@h/x.img?***"},
        {"http://h/x#sesame", "http://h/x#***"},
        {"http://h/x?a b?sesame", "http://h/x?* b?***"},
        {"http://h/v1/links/0123456789abcdef/x.img", "http://h/v1/links/***"},
        {"http://h/p/%761//%6Cinks/%30sesame/x", "http://h/p/%761//%6Cinks/***"},
        {"Why? http://h/v1/downloads/sesame/x is gone/so",
         "Why? http://h/v1/downloads/*** is gone/so"},
        {"http://h/v1/x http://h/links/a@b.img", "http://h/v1/x http://h/links/a@b.img"},
        {"http://h/v1/%", "http://h/v1/%"},
        {"no URL? #1", "no URL? #1"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        char text[80];
        (void)snprintf(text, sizeof(text), "%s", rows[i][0]);
        check(redact_access(text) == (strcmp(rows[i][0], rows[i][1]) != 0));
        check_str(text, rows[i][1]);
        check(!redact_access(text));
    }
}

static void no_spelling_of_a_link_or_a_ticket_is_shown(void **state)
{
    static const char *const routes[] = {"v1/links/", "v1/downloads/", "image/v1/downloads/-_Zz",
                                         "%761/%64ownloads/%41", "v1//links/./%30"};
    static const char secret[] = "0123456789abcdef0123456789abcdef0123456789abcdef";
    char url[160], shown[160], foreign[] = "http://h/v1/downloads/debian-12-generic/x.img";
    (void)state;
    for (size_t i = 0; i < array_len(routes); i++) {
        (void)snprintf(url, sizeof(url), "http://h/%s%s/x.img", routes[i], secret);
        check(strstr(redact_url(url, shown, sizeof(shown)), "cdef") == NULL);
        check(redact_text(url));
        check(strstr(url, "cdef") == NULL);
        check(strstr(url, "*/x.img") != NULL);
    }
    check(!redact_text(foreign));
}

TEST_MAIN(cmocka_unit_test(no_spelling_of_a_link_or_a_ticket_is_shown),
          cmocka_unit_test(what_leaves_the_cluster_grants_no_access),
          cmocka_unit_test(a_secret_is_hidden_even_if_it_is_cut_or_quoted),
          cmocka_unit_test(a_url_loses_its_login_however_malformed_it_is),
          cmocka_unit_test(a_text_loses_only_logins), cmocka_unit_test(no_password_survives),
          cmocka_unit_test(json_is_redacted_in_a_copy),
          cmocka_unit_test(errors_and_log_lines_are_redacted),
          cmocka_unit_test(settings_repeat_no_password))
