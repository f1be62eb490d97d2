/* The longest names and the largest numbers that records may have, and the first that are refused.
 */
#include "fixture.h"
#include "meta/schema.h"
#include "tessera/meta/directory.h"

static struct store s;

/* @size letters. */
static const char *letters(size_t size)
{
    static char text[2][1024];
    static unsigned at;
    char *out = text[at++ % 2];
    memset(out, 'x', size);
    out[size] = '\0';
    return out;
}

static void the_name_of_a_setting(void **state)
{
    (void)state;
    json_t *value = NULL;
    store_open(&s);
    const char *longest = letters(SETTING_NAME_MAX), *more = letters(SETTING_NAME_MAX + 1);
    check_ok(run(&s, "{'op':'setting.put','name':'%s','value':7}", longest));
    check_code(run(&s, "{'op':'setting.put','name':'%s','value':7}", more), TSR_EINVAL);
    check_code(run(&s, "{'op':'setting.put','name':'','value':7}"), TSR_EINVAL);
    struct meta_view *v = view(&s);
    check_ok(meta_setting_get(v, longest, &value));
    check_int(json_integer_value(value), 7);
    json_decref(value);
    check_code(meta_setting_get(v, more, &value), TSR_ENOENT);
    meta_view_close(v);
    store_close(&s);
}

static void the_id_of_a_directory_entry(void **state)
{
    (void)state;
    json_t *entry = NULL, *list = NULL;
    store_open(&s);
    const char *longest = letters(DIR_ID_MAX), *more = letters(DIR_ID_MAX + 1);
    check_ok(run(&s, "{'op':'dir.put','kind':'project','id':'%s','value':{'a':1}}", longest));
    check_code(run(&s, "{'op':'dir.put','kind':'project','id':'%s','value':{'a':1}}", more),
               TSR_EINVAL);
    check_code(run(&s, "{'op':'dir.delete','kind':'project','id':'%s'}", more), TSR_EINVAL);
    struct meta_view *v = view(&s);
    check_ok(meta_dir_get(v, DIR_PROJECT, longest, &entry));
    json_decref(entry);
    check_code(meta_dir_get(v, DIR_PROJECT, more, &entry), TSR_ENOENT);
    check_ok(meta_dir_list(v, DIR_PROJECT, longest, NULL, 10, &list));
    check_int(json_array_size(list), 1);
    json_decref(list);
    check_ok(meta_dir_list(v, DIR_PROJECT, NULL, longest, 10, &list)); /* after it */
    check_int(json_array_size(list), 0);
    json_decref(list);
    check_code(meta_dir_list(v, DIR_PROJECT, more, NULL, 10, &list), TSR_EINVAL);
    check_code(meta_dir_list(v, DIR_PROJECT, NULL, more, 10, &list), TSR_EINVAL);
    meta_view_close(v);
    check_ok(run(&s, "{'op':'dir.delete','kind':'project','id':'%s'}", longest));
    store_close(&s);
}

static void the_kind_of_a_directory_entry(void **state)
{
    (void)state;
    store_open(&s);
    check_ok(run(&s, "{'op':'dir.put','kind':'%s','id':'a','value':{'a':1}}", letters(32)));
    check_code(run(&s, "{'op':'dir.put','kind':'%s','id':'a','value':{'a':1}}", letters(33)),
               TSR_EINVAL);
    check_code(run(&s, "{'op':'dir.put','kind':'','id':'a','value':{'a':1}}"), TSR_EINVAL);
    check_code(run(&s, "{'op':'dir.put','kind':'aB','id':'a','value':{'a':1}}"), TSR_EINVAL);
    store_close(&s);
}

static int made(const char *field, const char *value)
{
    static unsigned n;
    return run(&s, "{'op':'image.create','image':{'id':'%s','owner':'p','%s':%s}}", uuid(++n),
               field, value);
}

static void the_fields_of_an_image(void **state)
{
    (void)state;
    char text[300];
    store_open(&s);
    check_ok(made("min_disk", "0"));
    check_ok(made("min_disk", "2147483647"));
    check_code(made("min_disk", "2147483648"), TSR_EINVAL);
    check_code(made("min_ram", "-1"), TSR_EINVAL);
    snprintf(text, sizeof(text), "'%s'", letters(255));
    check_ok(made("name", text));
    snprintf(text, sizeof(text), "'%s'", letters(256));
    check_code(made("name", text), TSR_EINVAL);
    store_close(&s);
}

static void the_replicas_of_an_image(void **state)
{
    (void)state;
    store_open(&s);
    check_ok(run(&s, "{'op':'image.create','image':{'id':'%s','owner':'p'}}", uuid(1)));
    static const int good[] = {1, 2, IMAGE_REPLICAS_MAX}, bad[] = {-1, 0, IMAGE_REPLICAS_MAX + 1};
    for (unsigned i = 0; i < array_len(good); i++) {
        char text[16];
        check_ok(run(&s, "{'op':'image.replicas','id':'%s','count':%d}", uuid(1), good[i]));
        snprintf(text, sizeof(text), "%d", good[i]);
        check_field(&s, uuid(1), "replicas_wanted", text);
        check_code(run(&s, "{'op':'image.replicas','id':'%s','count':%d}", uuid(1), bad[i]),
                   TSR_EINVAL);
        check_field(&s, uuid(1), "replicas_wanted", text);
    }
    check_ok(run(&s, "{'op':'image.replicas','id':'%s','count':null}", uuid(1)));
    check_field(&s, uuid(1), "replicas_wanted", NULL);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(the_name_of_a_setting), cmocka_unit_test(the_id_of_a_directory_entry),
          cmocka_unit_test(the_kind_of_a_directory_entry), cmocka_unit_test(the_fields_of_an_image),
          cmocka_unit_test(the_replicas_of_an_image))
