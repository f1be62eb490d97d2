/* The marks of mirrored images. */
#include "fixture.h"

#include "meta/internal.h"

static int mark(struct store *s, const char *more)
{
    return run(s, "{'op':'image.mirror','id':'%s','cluster':'c','from':'u',%s}", uuid(1), more);
}

static int promote(struct store *s)
{
    return run(s, "{'op':'image.promote','id':'%s'}", uuid(1));
}

static int64_t gone_at(struct store *s)
{
    json_auto_t *i = image(s, uuid(1));
    return json_int(json_obj(i, "mirror"), "gone_at", 0);
}

static void open_with_copy(struct store *s)
{
    store_open(s);
    add_hosts(s, 1);
    create(s, uuid(1));
    check_code(mark(s, "'generation':''"), TSR_ECONFLICT);
    check_code(promote(s), TSR_ECONFLICT);
    check_ok(mark(s, "'generation':'','adopt':true,'data':true"));
    check_ok(run(s, "{'op':'image.saving','id':'%s','session':'s','host':1}", uuid(1)));
    check_ok(run(s,
                 "{'op':'image.activate','id':'%s','session':'s','manifest':'" MANIFEST_A
                 "','size':7,'checksum':'%.32s','os_hash_algo':'sha512','os_hash_value':'ab',"
                 "'replicas':[1],'placement':[1],'write_replicas':1}",
                 uuid(1), MANIFEST_A));
}

static void the_delay_counts_from_the_first_note_of_a_deletion(void **state)
{
    (void)state;
    struct store s;
    open_with_copy(&s);
    check_ok(mark(&s, "'generation':'','gone':'pending'"));
    check_ok(mark(&s, "'generation':'','gone':'deleted'"));
    int64_t noted = s.now;
    check_ok(mark(&s, "'generation':'','gone':'deleted'"));
    check(s.now > noted);
    check_int(gone_at(&s), noted);
    check_ok(mark(&s, "'generation':'g','gone':'deleted'"));
    check_int(gone_at(&s), s.now);
    check_ok(mark(&s, "'generation':'g'"));
    check_int(gone_at(&s), 0);
    check_code(mark(&s, "'generation':'g','gone':'lost'"), TSR_EINVAL);
    store_close(&s);
}

static void data_that_was_never_compared_is_deactivated_by_a_promotion(void **state)
{
    (void)state;
    for (int compared = 0; compared < 2; compared++) {
        struct store s;
        open_with_copy(&s);
        check_ok(mark(&s, compared ? "'generation':'','data':true" : "'generation':''"));
        check_ok(mark(&s, "'generation':'','data':false")); /* from a slower run */
        check_ok(promote(&s));
        check_field(&s, uuid(1), "status", compared ? "\"active\"" : "\"deactivated\"");
        store_close(&s);
    }
}

static void a_run_cannot_take_a_promoted_image_back_by_itself(void **state)
{
    (void)state;
    struct store s;
    open_with_copy(&s);
    check_ok(promote(&s));
    check_ok(promote(&s));
    check_field(&s, uuid(1), "promoted", "\"c\"");
    check_code(mark(&s, "'generation':''"), TSR_ECONFLICT);
    check_ok(mark(&s, "'generation':'','adopt':true"));
    store_close(&s);
}

static int64_t format_of(struct store *s)
{
    struct kv_txn *txn = NULL;
    struct kv_val value;
    struct key key;
    json_auto_t *version = NULL;
    key_of_text(&key, "version");
    check_ok(kv_begin(s->kv, false, &txn));
    check_ok(kv_get(s->kv, txn, DB_META, key_val(&key), &value));
    check_ok(record_parse(key_val(&key), value, &version));
    kv_abort(s->kv, txn);
    return json_int(version, "format", 0);
}

static void older_releases_stay_out_while_there_is_a_copy(void **state)
{
    (void)state;
    static const char *const ends[] = {"image.promote", "image.delete", "image.soft_delete"};
    for (size_t i = 0; i < array_len(ends); i++) {
        struct store s;
        open_with_copy(&s);
        check_int(format_of(&s), META_FORMAT_MARKS);
        check_ok(run(&s, "{'op':'%s','id':'%s','seconds':9}", ends[i], uuid(1)));
        if (i == 2) {
            json_int_t at = s.now;
            check_ok(run(&s, "{'op':'image.undelete','id':'%s','deleted_at':%lld}", uuid(1), at));
            check_int(format_of(&s), META_FORMAT_MARKS);
            check_ok(promote(&s));
        }
        check_int(format_of(&s), META_FORMAT);
        store_close(&s);
    }
}

TEST_MAIN(cmocka_unit_test(older_releases_stay_out_while_there_is_a_copy),
          cmocka_unit_test(the_delay_counts_from_the_first_note_of_a_deletion),
          cmocka_unit_test(data_that_was_never_compared_is_deactivated_by_a_promotion),
          cmocka_unit_test(a_run_cannot_take_a_promoted_image_back_by_itself))
