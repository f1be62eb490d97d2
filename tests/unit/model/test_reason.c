/* Reasons of errors, fields of warnings, and the texts of older versions that have neither. */
#include "tessera/model/old_text.h"
#include "tessera/model/reason.h"
#include "tessera/model/warning.h"
#include "test.h"

#define ID "01a298bd-36dd-46bb-a08a-e3ce5652afe0"

static void check_json(const json_t *value, const char *wanted)
{
    char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    check_str(text, wanted);
    free(text);
}

static enum reason of_reply(int status, const char *message, const char *reason)
{
    json_auto_t *body = json_pack("{s:{s:s*,s:s*}}", "error", "message", message, "reason", reason);
    return reason_of_reply(status, body);
}

static void a_reason_belongs_to_one_failure(void **state)
{
    (void)state;
    struct err err = {0};
    check_int(reason_set(&err, TSR_EAGAIN, REASON_CHECKING, "%d", 1), TSR_EAGAIN);
    check_int(reason_of(TSR_EAGAIN, &err), REASON_CHECKING);
    check_int(reason_of(TSR_EIO, &err), REASON_NONE);
    (void)err_wrap(&err, TSR_EAGAIN, "a");
    check_str(err.msg, "a: 1");
    check_int(reason_of(TSR_EAGAIN, &err), REASON_CHECKING);
    (void)err_set(&err, TSR_EAGAIN, "another");
    check_int(reason_of(TSR_EAGAIN, &err), REASON_NONE);
    check_str(reason_name(reason_of(TSR_ENOSPC, NULL)), "no_room");
    check_str(reason_name(reason_of(TSR_ETOOBIG, NULL)), "limit");
    check(reason_name(reason_of(TSR_EINVAL, NULL)) == NULL);
}

static void each_reason_arrives_whatever_the_words_are(void **state)
{
    (void)state;
    static const char misleading[] = "there is no leader at the moment";
    for (enum reason reason = REASON_NONE + 1; reason < REASON_COUNT; reason++) {
        struct err err;
        (void)reason_set(&err, TSR_EBUSY, reason, "%s", misleading);
        json_auto_t *result = reason_to_peer(&err);
        check_int(reason_of_peer(TSR_EBUSY, result), reason);
        check_int(of_reply(503, misleading, reason_name(reason)), reason);
    }
    check_int(of_reply(503, misleading, "of_a_later_version"), REASON_NONE);
}

static void glance_and_caches_are_understood_by_their_words(void **state)
{
    (void)state;
    check_int(of_reply(503, "This cache is not part of a cluster yet.", NULL), REASON_NO_CLUSTER);
    check_int(of_reply(409, "This cache is not part of a cluster yet.", NULL), REASON_NONE);
    check_int(of_reply(413, "The limit of 3 is reached.", NULL), REASON_LIMIT);
    check_int(of_reply(413, "No host has room.", NULL), REASON_NO_ROOM);
    check_int(of_reply(413, NULL, NULL), REASON_NONE); /* a proxy */
    check(old_text_log_is_error("2026-01-01T00:00:00.000Z ERROR api a"));
    check(!old_text_log_is_error("2026-01-01T00:00:00.000Z INFO event \"an ERROR here\""));
}

static void an_old_change_is_read_whole_or_not_at_all(void **state)
{
    (void)state;
    static const char *const strange[] = {"",
                                          "Image \"a\" was altered: properties.",
                                          "Image \"a\" was changed: name, secrets.",
                                          "Image \"a\" was changed: name",
                                          "Image \"a\" was changed: name,",
                                          "Image \"a\" was changed: name. And properties.",
                                          "Image \"a\" was changed:"};
    json_auto_t *changed =
        old_text_changed("Image \"a\" was changed: tags.\" was changed: protection, properties.");
    check_json(changed, "[\"protected\",\"properties\"]");
    for (size_t i = 0; i < array_len(strange); i++) {
        check(old_text_changed(strange[i]) == NULL);
    }
}

/* Whatever a text consists of, its parts give it again, and no id stays outside an image's part. */
static void parts_lose_nothing_and_miss_no_id(void **state)
{
    (void)state;
    static const char *const words[] = {ID, " (", "(", ")", " ", "x", "\xc3\xa9", "01a298bd-"};
    unsigned seed = 1;
    for (unsigned round = 0; round < 2000; round++) {
        char text[12 * sizeof(ID)] = "";
        for (unsigned n = (unsigned)rand_r(&seed) % 12; n > 0; n--) {
            strcat(text, words[(unsigned)rand_r(&seed) % array_len(words)]);
        }
        json_auto_t *parts = old_text_parts(text), *joined = json_object();
        check_ok(warning_join(joined, parts));
        check_str(json_str(joined, "text"), text);
        for (size_t i = 0; i < json_array_size(parts); i++) {
            const char *plain = json_string_value(json_array_get(parts, i));
            check(plain == NULL || strstr(plain, ID) == NULL);
        }
    }
}

static void a_warning_has_its_fields(void **state)
{
    (void)state;
    json_auto_t *list = json_array();
    struct warning w = {.code = "C", .host = "a", .disk = "/d", .detail = "cut \xe2\x82"};
    check_json(warning_add_detail(list, w), "{\"code\":\"C\",\"text\":\"host a: cut \",\"host\":"
                                            "\"a\",\"disk\":\"/d\",\"detail\":\"cut \"}");
    json_t *named = warning_add_parts(list, (struct warning){.code = "C"},
                                      json_pack("[s,o]", "image ", warning_image_part(ID, "n")));
    check_str(json_str(named, "text"), "image " ID " (n)");
    check_json(json_arr(named, "images"), "[\"" ID "\"]");
}

TEST_MAIN(cmocka_unit_test(a_reason_belongs_to_one_failure),
          cmocka_unit_test(each_reason_arrives_whatever_the_words_are),
          cmocka_unit_test(glance_and_caches_are_understood_by_their_words),
          cmocka_unit_test(an_old_change_is_read_whole_or_not_at_all),
          cmocka_unit_test(parts_lose_nothing_and_miss_no_id),
          cmocka_unit_test(a_warning_has_its_fields))
