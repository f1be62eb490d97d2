/* Questions with names that nothing has: too long, cut off, or missing. What has the longest name
 * is found. */
#include "fixture.h"

#include "meta/internal.h"
#include "tessera/meta/directory.h"

static struct store s;

static const char *letters(size_t size)
{
    static char ring[4][2048];
    static unsigned at;
    char *text = ring[at++ % 4];
    check(size < sizeof(ring[0]));
    memset(text, 'a', size);
    text[size] = '\0';
    return text;
}

static bool count(void *arg, const struct meta_text *record)
{
    (void)record;
    ++*(unsigned *)arg;
    return true;
}

static void an_image_has_an_id_of_36_characters(void **state)
{
    (void)state;
    struct meta_text text;
    json_t *out = NULL;
    store_open(&s);
    create(&s, uuid(1));
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','visibility':'shared'}}", uuid(2)));
    check_ok(run(&s, "{'op':'member.add','id':'%s','member':'p2'}", uuid(2)));
    char cut[40], more[40];
    snprintf(cut, sizeof(cut), "%.35s", uuid(2));
    snprintf(more, sizeof(more), "%s0", uuid(2));
    const char *const wrong[] = {NULL, "", cut, more};
    struct meta_view *v = view(&s);
    for (size_t i = 0; i < array_len(wrong); i++) {
        check_code(meta_image_get(v, wrong[i], &out), TSR_ENOENT);
        check_code(meta_image_text(v, wrong[i], &text), TSR_ENOENT);
        check(!meta_image_deleted(v, wrong[i]));
        check_code(meta_member_get(v, wrong[i], "p2", &out), TSR_ENOENT);
        check_ok(meta_member_list(v, wrong[i], &out));
        check_int(json_array_size(out), 0);
        json_decref(out);
    }
    check_code(meta_member_get(v, uuid(2), NULL, &out), TSR_ENOENT);
    check_code(meta_member_get(v, uuid(2), "", &out), TSR_ENOENT);
    check_ok(meta_member_get(v, uuid(2), "p2", &out));
    json_decref(out);
    unsigned found = 0;
    check_ok(meta_manifest_scan(v, NULL, count, &found));
    check_ok(meta_manifest_scan(v, letters(63), count, &found));
    check_int(found, 0);
    meta_view_close(v);
    store_close(&s);
}

static void the_longest_names_are_found(void **state)
{
    (void)state;
    json_t *out = NULL;
    store_open(&s);
    check_ok(run(&s, "{'op':'setting.put','name':'%s','value':5}", letters(SETTING_NAME_MAX)));
    check_code(run(&s, "{'op':'setting.put','name':'%s','value':5}", letters(SETTING_NAME_MAX + 1)),
               TSR_EINVAL);
    check_ok(run(&s, "{'op':'dir.put','kind':'user','id':'%s','value':{'name':'n'}}",
                 letters(DIR_ID_MAX)));
    struct meta_view *v = view(&s);
    check_ok(meta_setting_get(v, letters(SETTING_NAME_MAX), &out));
    check_int(json_integer_value(out), 5);
    json_decref(out);
    check_code(meta_setting_get(v, letters(SETTING_NAME_MAX + 1), &out), TSR_ENOENT);
    check_code(meta_setting_get(v, NULL, &out), TSR_ENOENT);
    check_ok(meta_dir_get(v, DIR_USER, letters(DIR_ID_MAX), &out));
    json_decref(out);
    check_ok(meta_dir_find(v, DIR_USER, NULL, "n", &out));
    json_decref(out);
    check_code(meta_dir_find(v, DIR_USER, NULL, NULL, &out), TSR_ENOENT);
    check_code(meta_dir_get(v, DIR_USER, letters(DIR_ID_MAX + 1), &out), TSR_ENOENT);
    check_code(meta_dir_get(v, DIR_USER, NULL, &out), TSR_ENOENT);
    check_code(meta_dir_get(v, DIR_UNKNOWN, "x", &out), TSR_ENOENT);
    check_ok(meta_dir_list(v, DIR_USER, letters(DIR_ID_MAX), NULL, 9, &out));
    check_int(json_array_size(out), 1);
    json_decref(out);
    check_ok(meta_dir_list(v, DIR_USER, NULL, letters(DIR_ID_MAX), 9, &out));
    check_int(json_array_size(out), 0); /* it comes after that one */
    json_decref(out);
    check_code(meta_dir_list(v, DIR_USER, letters(DIR_ID_MAX + 1), NULL, 9, &out), TSR_EINVAL);
    check_code(meta_dir_list(v, DIR_USER, NULL, letters(DIR_ID_MAX + 1), 9, &out), TSR_EINVAL);
    meta_view_close(v);
    store_close(&s);
}

/* A list goes on behind the last one, which may be gone by then. */
static void a_walk_goes_on_where_it_ended(void **state)
{
    (void)state;
    json_t *out = NULL;
    char after[64] = "";
    size_t n = 0;
    unsigned found = 0;
    store_open(&s);
    for (unsigned i = 1; i <= 5; i++) {
        create(&s, uuid(i));
    }
    struct meta_view *v = view(&s);
    check_ok(meta_image_walk(v, after, 2, &out));
    check_int(json_array_size(out), 2);
    json_decref(out);
    check_str(after, uuid(2));
    check_ok(meta_image_scan(v, after, 2, count, &found, &n));
    check(n == 2 && found == 2);
    check_str(after, uuid(4));
    check_ok(meta_image_scan(v, after, 2, count, &found, &n));
    check(n == 1 && found == 3);
    check_ok(meta_image_scan(v, after, 2, count, &found, &n));
    check(n == 0 && found == 3);
    check_ok(meta_image_walk(v, after, 2, &out));
    check_int(json_array_size(out), 0);
    json_decref(out);
    check_str(after, uuid(5));
    memset(after, 'x', sizeof(after)); /* without an end */
    check_code(meta_image_walk(v, after, 2, &out), TSR_EINVAL);
    check_code(meta_image_scan(v, after, 2, count, &found, &n), TSR_EINVAL);
    meta_view_close(v);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(an_image_has_an_id_of_36_characters),
          cmocka_unit_test(the_longest_names_are_found),
          cmocka_unit_test(a_walk_goes_on_where_it_ended))
