/* The sentences about images whose data no host has: names of any length, and how many there are.
 */
#include "service.h"
#include "cluster/status/lost_data.h"

enum { TOLD = 5 };

/* Image @n with that name and data of its own. */
static void add(unsigned n, const char *name)
{
    char sum[129];
    memset(sum, 'a', 128);
    sum[128] = 0;
    check_ok(run(&w.s,
                 "{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                 "'container_format':'bare','name':'%s'}}",
                 uuid(n), name));
    check_ok(run(&w.s, "{'op':'image.saving','id':'%s','session':'%032u','host':1,'kind':'upload'}",
                 uuid(n), n));
    check_ok(run(&w.s,
                 "{'op':'image.activate','id':'%s','session':'%032u','manifest':'%.56s%08x',"
                 "'size':5,'virtual_size':5,'checksum':'%.32s','os_hash_algo':'sha512',"
                 "'os_hash_value':'%s','replicas':[1],'placement':[1],'write_replicas':1}",
                 uuid(n), n, sum, n, sum, sum));
}

/* What is said when the data of the images @from to @to is lost; a new reference. */
static json_t *warned(unsigned from, unsigned to)
{
    json_t *names = json_array(), *list = json_array();
    char name[65];
    for (unsigned n = from; n <= to; n++) {
        snprintf(name, sizeof(name), "%056d%08x", 0, n);
        memset(name, 'a', 56);
        json_array_append_new(names, json_string(name));
    }
    json_t *hosts = json_pack("[{s:{s:I,s:o}}]", "report", "data_lost",
                              (json_int_t)json_array_size(names), "data_lost_names", names);
    hosts_auto_t *decoded = hosts_decode(hosts);
    lost_warnings(w.c, list, decoded);
    json_decref(hosts);
    return list;
}

static const char *text_of(const json_t *list, size_t at)
{
    return json_str_or(json_array_get(list, at), "text", "");
}

static void a_long_name_is_cut_after_sixty_bytes(void **state)
{
    (void)state;
    static const char *const names[][2] = {
        {"123456789012345678901234567890123456789012345678901234567890", "*"},
        {"1234567890123456789012345678901234567890123456789012345678901",
         "123456789012345678901234567890123456789012345678901234567890..."},
        {"12345678901234567890123456789012345678901234567890123456789\xc3\xa9",
         "12345678901234567890123456789012345678901234567890123456789..."},
        {"", "*"},
    };
    service_open(1, 1);
    for (unsigned i = 0; i < array_len(names); i++) {
        char want[200];
        add(i + 1, names[i][0]);
        json_t *list = warned(i + 1, i + 1);
        snprintf(want, sizeof(want), "image %s (%s) is damaged: no host has all of its data",
                 uuid(i + 1), names[i][1][0] == '*' ? names[i][0] : names[i][1]);
        check_int(json_array_size(list), 1);
        check_str(text_of(list, 0), want);
        json_decref(list);
    }
    service_close();
}

static void five_images_are_named_and_the_others_counted(void **state)
{
    (void)state;
    service_open(1, 1);
    for (unsigned n = 1; n <= TOLD + 2; n++) {
        add(n, "x");
    }
    json_t *list = warned(1, TOLD);
    check_int(json_array_size(list), TOLD);
    json_decref(list);
    for (unsigned more = 1; more <= 2; more++) {
        char want[100];
        list = warned(1, TOLD + more);
        check_int(json_array_size(list), TOLD + 1);
        snprintf(want, sizeof(want), "more images are damaged in the same way, at least %u in all",
                 TOLD + more);
        check_str(text_of(list, TOLD), want);
        json_decref(list);
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_long_name_is_cut_after_sixty_bytes),
          cmocka_unit_test(five_images_are_named_and_the_others_counted))
