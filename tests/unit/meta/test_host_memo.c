#include "fixture.h"

#include "tessera/meta/host_memo.h"

static json_t *read_through(struct host_memo *memo, struct store *s)
{
    json_t *list = NULL;
    json_auto_t *parsed = NULL;
    meta_view_auto_t *v = view(s);
    check_ok(host_memo_read(memo, v, &list));
    check_ok(meta_host_list(v, &parsed));
    check(json_equal(list, parsed));
    return list;
}

static void the_records_are_parsed_again_only_when_they_change(void **state)
{
    (void)state;
    struct host_memo memo = {0};
    struct store s;
    store_open(&s);
    json_auto_t *none = read_through(&memo, &s);
    check_int(json_array_size(none), 0);
    add_hosts(&s, 3);
    json_auto_t *first = read_through(&memo, &s);
    create(&s, uuid(1));
    json_auto_t *second = read_through(&memo, &s);
    check(second == first);
    check_ok(run(&s, "{'op':'host.update','id':2,'set':{'zone':'y'}}")); /* of the same length */
    json_auto_t *third = read_through(&memo, &s);
    check_str(json_str(json_array_get(third, 1), "zone"), "y");
    check_str(json_str(json_array_get(first, 1), "zone"), "z");
    host_memo_free(&memo);
    store_close(&s);
}

static void a_read_that_fails_is_not_answered_from_the_memo(void **state)
{
    (void)state;
    struct host_memo memo = {0};
    struct store s;
    store_open(&s);
    add_hosts(&s, 3);
    json_decref(read_through(&memo, &s));
    unsigned after = 1;
    for (bool hit = true; hit; after++) {
        json_auto_t *list = NULL;
        meta_view_auto_t *v = view(&s);
        (void)kv_mem_fail_after(s.kv, after);
        int rv = host_memo_read(&memo, v, &list);
        hit = kv_mem_failed(s.kv);
        (void)kv_mem_fail_after(s.kv, 0);
        check_code(rv, hit ? TSR_EIO : 0);
        check_int(json_array_size(list), hit ? 0 : 3);
    }
    check(after > 4);
    host_memo_free(&memo);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(the_records_are_parsed_again_only_when_they_change),
          cmocka_unit_test(a_read_that_fails_is_not_answered_from_the_memo))
