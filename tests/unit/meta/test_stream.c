/* Streams whose digests are right and whose content is not: what a host with a defect would send.
 * They are refused, and the store stays as it was, or empty where records were looked at late. */
#include "fixture.h"

#include "meta/internal.h"
#include "meta/schema.h"
#include "sim_fs.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"

static const char path[] = "/stream";

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* A record as it stands in the stream. @text gets its checksum; sizes may be told wrong. */
struct part {
    unsigned kind, db;
    const char *key;
    size_t key_size;
    const char *text;
    size_t text_size;
    uint32_t key_more, value_more; /* what the sizes are too large by */
    bool bad_sum;
};
/* clang-format off */
#define RECORD(db, key, text) \
    {STREAM_RECORD, db, key, sizeof(key) - 1, text, sizeof(text) - 1, 0, 0, false}
/* clang-format on */

static void put_part(struct buf *out, const struct part *p)
{
    uint8_t value[2048];
    struct kv_val key = kv_val_of(p->key, p->key_size);
    record_encode(key, p->text, p->text_size, value);
    value[0] ^= p->bad_sum;
    buf_put_u8(out, (uint8_t)p->kind);
    buf_put_u8(out, (uint8_t)p->db);
    buf_put_u32(out, (uint32_t)p->key_size + p->key_more);
    buf_put_u32(out, (uint32_t)p->text_size + 4 + p->value_more);
    buf_append(out, p->key, p->key_size);
    buf_append(out, value, p->text_size + 4);
}

static void put_head(struct buf *out, uint32_t version)
{
    uint8_t digest[FSM_DIGEST_SIZE] = {1};
    buf_append(out, STREAM_MAGIC, STREAM_MAGIC_SIZE);
    buf_put_u32(out, version);
    buf_put_u64(out, 77);
    buf_put_u64(out, 3);
    buf_append(out, digest, sizeof(digest));
}

/* What importing says of a stream of these records. */
static int import(const struct part *parts, size_t count, uint64_t told, struct fsm_point *now)
{
    struct store s;
    struct fs *fs = sim_fs_new(1);
    struct buf out = {0};
    struct fsm_point at;
    uint8_t sum[32];
    store_open(&s);
    create(&s, uuid(1));
    put_head(&out, STREAM_VERSION);
    for (size_t i = 0; i < count; i++) {
        put_part(&out, &parts[i]);
    }
    buf_put_u8(&out, STREAM_END);
    buf_put_u64(&out, told);
    digest_of(DIGEST_SHA256, out.data, out.size, sum);
    buf_append(&out, sum, sizeof(sum));
    check(!out.failed);
    check_ok(fs_write_file(fs, path, out.data, out.size));
    int rv = meta_fsm(s.m)->ops->import_file(meta_fsm(s.m), fs, path, &at);
    *now = point(&s);
    check_int(sim_fs_open_files(fs), 0);
    buf_free(&out);
    store_close(&s);
    sim_fs_free(fs);
    return rv;
}

#define ID "00000000-0000-4000-8000-000000000001"
#define IMAGE_TEXT "{\"id\":\"" ID "\",\"name\":null,\"owner\":\"p\",\"status\":\"queued\"}"
#define LONG_ID                                                                                    \
    "iiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiiii" \
    "iiiiii"                                                                                       \
    "iiii"

static const struct part image_part = RECORD(DB_IMAGE, ID, IMAGE_TEXT),
                         member_part =
                             RECORD(DB_MEMBER, ID "\0m", "{\"member_id\":\"m\",\"status\":\"x\"}"),
                         user_part = RECORD(DB_DIR, "user\0u", "{\"id\":\"u\",\"name\":\"n\"}"),
                         result_part = RECORD(DB_RESULT, "0123456789abcdef", "01234567????{}");

static void a_right_one_is_taken_over(void **state)
{
    (void)state;
    const struct part parts[] = {image_part, member_part, user_part, result_part};
    struct fsm_point now;
    check_ok(import(parts, 4, 4, &now));
    check_int(now.index, 77);
    check_int(now.term, 3);
    check_ok(import(parts, 0, 0, &now));
    check_int(now.index, 77);
}

/* Found before the store is touched. */
static void a_stream_of_another_form_changes_nothing(void **state)
{
    (void)state;
    struct fsm_point now;
    static char key[KV_KEY_MAX + 1];
    struct part wrong[12];
    for (size_t i = 0; i < array_len(wrong); i++) {
        wrong[i] = user_part;
    }
    wrong[0].kind = 0;
    wrong[1].kind = 3;
    wrong[2].db = DB_PRIMARY_COUNT;
    wrong[3].db = 255;
    wrong[4].key_size = 0;
    wrong[5].key = key;
    wrong[5].key_size = sizeof(key);
    wrong[6].key_more = 1; /* takes a byte of the value */
    wrong[7].value_more = 1;
    wrong[8].value_more = UINT32_MAX - 40;
    wrong[9].bad_sum = true;
    wrong[10].db = DB_MEMBER; /* behind a record of DB_DIR */
    wrong[11].key = "user\0t";
    for (size_t i = 0; i < array_len(wrong); i++) {
        const struct part parts[] = {image_part, user_part, wrong[i]};
        bool first = i < 10; /* the others are right when they come alone */
        check_code(import(parts, 3, 3, &now), TSR_ECORRUPT);
        check_int(now.index, 1);
        check_code(import(&wrong[i], 1, 1, &now), first ? TSR_ECORRUPT : 0);
    }
    const struct part twice[] = {user_part, user_part};
    check_code(import(twice, 2, 2, &now), TSR_ECORRUPT);
    check_code(import(&user_part, 1, 0, &now), TSR_ECORRUPT);
    check_code(import(&user_part, 1, 2, &now), TSR_ECORRUPT);
    check_int(now.index, 1);
}

/* Each is found by those who make an index of it. */
static void records_without_what_indexes_need_are_refused(void **state)
{
    (void)state;
    static const struct part wrong[] = {
        RECORD(DB_IMAGE, ID, "{}"),
        RECORD(DB_IMAGE, ID, "{\"id\":\"" ID "1\"}"),
        RECORD(DB_IMAGE, ID, "{\"id\":\"1\"}"),
        RECORD(DB_IMAGE, ID, "{\"id\":\"" ID "\""),
        RECORD(DB_DIR, "user\0u", "{}"),
        RECORD(DB_DIR, "user\0u", "{\"name\":\"n\"}"),
        RECORD(DB_DIR, "user\0u", "[]"),
        RECORD(DB_DIR, "user\0u", ""),
        RECORD(DB_DIR, "user\0u", "{\"id\":\"" LONG_ID LONG_ID LONG_ID LONG_ID LONG_ID "\"}"),
        RECORD(DB_DIR, "user", "{\"id\":\"u\"}"),
        RECORD(DB_DIR, "USER\0u", "{\"id\":\"u\"}"),
        RECORD(DB_DIR, "\0u", "{\"id\":\"u\"}"),
        RECORD(DB_RESULT, "0123456789abcde", "01234567????{}"),
        RECORD(DB_RESULT, "0123456789abcdefg", "01234567????{}"),
        RECORD(DB_RESULT, "0123456789abcdef", "0123456"),
        RECORD(DB_DIR, "task\0t", "{\"id\":\"t\""),
    };
    struct fsm_point now;
    for (size_t i = 0; i < array_len(wrong); i++) {
        int rv = import(&wrong[i], 1, 1, &now);
        if (rv != TSR_ECORRUPT) {
            fail_msg("record %zu gives %s", i, err_name(rv));
        }
        check(now.index == 1 || now.index == 0);
    }
    const struct part member[] = {image_part, RECORD(DB_MEMBER, ID "\0m", "nothing")};
    check_code(import(member, 2, 2, &now), TSR_ECORRUPT);
}

static int silence(void **state)
{
    (void)state;
    log_set_sink(quiet, NULL);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_right_one_is_taken_over),
        cmocka_unit_test(a_stream_of_another_form_changes_nothing),
        cmocka_unit_test(records_without_what_indexes_need_are_refused),
    };
    return cmocka_run_group_tests(tests, silence, NULL);
}
