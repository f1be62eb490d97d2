/* Reading JSON without a tree: in any bytes, a walk moves forward and stays inside. In what
 * json_text has written, it finds the same values as the parser. */
#include "fuzz.h"
#include "tessera/base/json.h"
#include "tessera/base/scoped.h"

static const char *const keys[] = {"", "id", "name", "names", "size", NULL};

static void walk_anything(const char *text, size_t size, __typeof__(json_item_next) *next)
{
    struct json_member m;
    for (size_t at = 0, before = 0; next(text, size, &at, &m); before = at) {
        char plain[16];
        int64_t number;
        fuzz_check(before < at && at < size);
        fuzz_check(m.value > text + before && m.value_size > 0);
        fuzz_check(m.value + m.value_size == text + at);
        (void)json_member_plain(&m, plain, sizeof(plain));
        (void)json_member_int(&m, &number);
    }
}

static void check_value(const struct json_member *m, const json_t *expected)
{
    char plain[16];
    int64_t number = 0;
    json_auto_t *value = json_parse(m->value, m->value_size);
    fuzz_check(json_equal(value, expected));
    fuzz_check(json_member_int(m, &number) == json_is_integer(expected));
    fuzz_check(number == json_integer_value(expected));
    if (json_member_plain(m, plain, sizeof(plain))) {
        fuzz_check(strcmp(plain, json_string_value(expected)) == 0);
    }
}

static void walk_written(const json_t *whole)
{
    size_t size = 0, at = 0, count = 0;
    struct json_member m;
    char_auto_t *text = json_text(whole, &size);
    while (json_is_array(whole) && json_item_next(text, size, &at, &m)) {
        check_value(&m, json_array_get(whole, count++));
    }
    for (; json_is_object(whole) && json_member_next(text, size, &at, &m); count++) {
        json_auto_t *key = json_parse(m.key - 1, m.key_size + 2);
        check_value(&m, json_object_get(whole, json_string_value(key)));
    }
    fuzz_check(at != SIZE_MAX && count == json_array_size(whole) + json_object_size(whole));
    json_auto_t *chosen = json_parse_members(text, size, keys);
    for (const char *const *key = keys; *key != NULL; key++) {
        const json_t *got = json_object_get(chosen, *key), *wanted = json_object_get(whole, *key);
        fuzz_check(wanted == NULL ? got == NULL : json_equal(got, wanted));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char_auto_t *text = fuzz_bytes((struct fuzz_in){data, size});
    walk_anything(text, size, json_member_next);
    walk_anything(text, size, json_item_next);
    json_decref(json_parse_members(text, size, keys));
    json_auto_t *whole = json_parse(text, size);
    if (whole != NULL) {
        walk_written(whole);
    }
    return 0;
}
