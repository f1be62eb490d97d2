/* Data against an image's record, and the two files of an export against each other. */
#include "cli/image/exported.h"
#include "tessera/client/checksum.h"
#include "test.h"

/* of "abc" */
#define MD5 "'checksum':'900150983cd24fb0d6963f7d28e17f72'"
#define SHA1 "'os_hash_algo':'sha1','os_hash_value':'A9993E364706816ABA3E25717850C26C9CD0D89D'"
#define OTHER_SHA1 \
    "'os_hash_algo':'sha1','os_hash_value':'a9993e364706816aba3e25717850c26c9cd0d89e'"

static json_t *record(const char *fields)
{
    char text[512];
    snprintf(text, sizeof(text), "{'id':'i',%s}", fields);
    for (char *p = text; (p = strchr(p, '\'')) != NULL;) {
        *p = '"';
    }
    json_t *out = json_parse(text, strlen(text));
    check(out != NULL);
    return out;
}

static void data_must_have_the_size_and_the_checksum(void **state)
{
    static const struct {
        const char *fields, *data;
        int code;
    } rows[] = {
        {"'size':3," SHA1, "abc", 0},
        {"'size':3," SHA1, "abd", TSR_ECORRUPT},
        {"'size':3," OTHER_SHA1 "," MD5, "abc", TSR_ECORRUPT},
        {"'size':null," MD5, "abc", 0},
        {"'size':null," MD5, "", TSR_ECORRUPT},
        {"'size':3", "ab", TSR_EEOF},
        {"'size':0", "a", TSR_EEOF},
        {"'os_hash_algo':'new','os_hash_value':'00'," MD5, "abd", TSR_ECORRUPT},
        {"'os_hash_algo':'new','os_hash_value':'00'", "abc", TSR_EINVAL},
        {"'os_hash_algo':'sha512','os_hash_value':'00'", "abc", TSR_EINVAL},
        {"'checksum':'900150983cd24fb0d6963f7d28e17f7x'", "abc", TSR_EINVAL},
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        struct checksum_state c;
        json_t *image = record(rows[i].fields);
        int rv = checksum_init(&c, image, NULL);
        checksum_add(&c, "earlier", 7);
        checksum_reset(&c);
        checksum_add(&c, rows[i].data, strlen(rows[i].data));
        check_code(rv != 0 ? rv : checksum_finish(&c), rows[i].code);
        checksum_free(&c);
        json_decref(image);
    }
}

static void records_are_compared_by_what_both_know(void **state)
{
    static const struct {
        const char *a, *b;
        bool same;
    } rows[] = {
        {"'size':3," SHA1, "'size':3," SHA1, true},
        {"'size':3," SHA1 "," MD5, "'size':3," OTHER_SHA1 "," MD5, false},
        {"'size':3," SHA1, "'size':4," SHA1, false},
        {"'size':null," MD5, "'size':3," SHA1 "," MD5, true},
        {"'size':null", "'size':3," SHA1, true},
        {"'size':null", "'size':0," SHA1, false},
        {"'size':0", "'size':0," SHA1, true},
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        json_t *a = record(rows[i].a), *b = record(rows[i].b);
        check_int(checksum_same(a, b), rows[i].same);
        check_int(checksum_same(b, a), rows[i].same);
        json_decref(a);
        json_decref(b);
    }
}

/* @data NULL: there is no such file. */
static bool export_is_whole(const char *fields, const char *data)
{
    struct exported e;
    const char *dir = test_dir();
    json_t *image = record(fields);
    check_ok(json_dump_file(image, test_path(dir, "image.json"), 0));
    json_decref(image);
    (void)remove(test_path(dir, "data"));
    if (data != NULL) {
        FILE *file = fopen(test_path(dir, "data"), "w");
        check(file != NULL && fputs(data, file) >= 0 && fclose(file) == 0);
    }
    bool whole = exported_open(&e, dir) && exported_check(&e);
    exported_close(&e);
    return whole;
}

static void damage_to_either_file_of_an_export_is_found(void **state)
{
    (void)state;
    check(export_is_whole("'status':'active','size':3," SHA1, "abc"));
    check(export_is_whole("'status':'queued','size':null,'checksum':null", NULL));
    check(!export_is_whole("'status':'active','size':3," SHA1, "abd"));
    check(!export_is_whole("'status':'active','size':3," SHA1, "ab"));
    check(!export_is_whole("'status':'active','size':3," SHA1, "abcd"));
    check(!export_is_whole("'status':'active','size':3," SHA1, NULL));
    check(!export_is_whole("'status':'active','size':3," OTHER_SHA1, "abc"));
    check(!export_is_whole("'status':'active','size':3", "abc"));
    check(!export_is_whole("'status':'active','sizf':3," SHA1, "abc"));
    check(!export_is_whole("'status':'deactivatfd','size':3," SHA1, "abc"));
    check(!export_is_whole("'status':'queued','size':null", "abc"));
}

TEST_MAIN(cmocka_unit_test(data_must_have_the_size_and_the_checksum),
          cmocka_unit_test(records_are_compared_by_what_both_know),
          cmocka_unit_test(damage_to_either_file_of_an_export_is_found))
