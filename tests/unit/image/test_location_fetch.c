/* Locations from which an image gets its data. */
#include "web.h"

#include "tessera/base/digest.h"
#include "tessera/base/id.h"

enum { SIZE = 5000 };

/* The digest of the data that the servers send, in hexadecimal. */
static const char *sum_of(enum digest_kind kind, size_t bytes)
{
    static char hex[2][2 * DIGEST_MAX + 1];
    static unsigned n;
    uint8_t data[SIZE], sum[DIGEST_MAX];
    for (size_t i = 0; i < SIZE; i++) {
        data[i] = image_byte(WEB_IMAGE, i);
    }
    digest_of(kind, data, SIZE, sum);
    hex_encode(sum, bytes, hex[++n % 2]);
    return hex[n % 2];
}

static const struct page data[] = {{.status = 200, .size = SIZE}};

/* --- POST locations -----------------------------------------------------------------------------
 */

static int add(const struct caller *caller, const char *text, struct err *err)
{
    struct answer a = {0};
    json_t *body = json_parse(text, strlen(text));
    check(body != NULL);
    struct image_import_options o = {.caller = caller,
                                     .id = id,
                                     .body = body,
                                     .store_id = "tessera",
                                     .request_id = "r",
                                     .task_type = "location_import",
                                     .cb = answer_cb,
                                     .arg = &a};
    image_location_add(&w.ctx, &o);
    json_decref(body);
    int rv = world_wait(&w, &a);
    json_decref(a.result);
    *err = a.err;
    return rv;
}

#define URL "\"url\":\"http://192.0.2.10/a\""

/* A location with these hashes; "" leaves one out. */
static const char *with_hashes(const char *sha512, const char *md5)
{
    static char text[600];
    (void)snprintf(text, sizeof(text),
                   "{" URL ",\"validation_data\":{\"os_hash_algo\":\"sha512\",\"os_hash_value\":"
                   "\"%s\"%s%s%s}}",
                   sha512, md5[0] != '\0' ? ",\"checksum\":\"" : "", md5,
                   md5[0] != '\0' ? "\"" : "");
    return text;
}

static void data_of_a_location_has_the_hashes_that_were_given(void **state)
{
    (void)state;
    struct err err = {0};
    const char *md5 = sum_of(DIGEST_MD5, 16), *sha512 = sum_of(DIGEST_SHA512, 64);
    char other[129];
    (void)snprintf(other, sizeof(other), "%s", sha512);
    other[127] = other[127] == '0' ? '1' : '0';
    const struct {
        const char *sha512, *md5, *message; /* NULL: it becomes the image's data */
    } rows[] = {{sha512, "", NULL},
                {sha512, md5, NULL},
                {other, "", "does not have the sha512 hash that was given: expected "},
                {sha512, "0123456789abcdef0123456789abcdef", "does not have the md5 hash"}};
    for (size_t i = 0; i < array_len(rows); i++) {
        new_image(data);
        check_ok(add(&w.admin, with_hashes(rows[i].sha512, rows[i].md5), &err));
        ends(rows[i].message == NULL ? "success" : "failure",
             rows[i].message == NULL ? "" : rows[i].message);
        json_t *task = last_task();
        const json_t *input = json_obj(task, "input");
        check_str(json_str(input, "loc_url"), "http://192.0.2.10/a");
        check_str(json_str(json_obj(input, "validation_data"), "os_hash_value"), rows[i].sha512);
        json_decref(task);
    }
}

static void what_is_no_location_is_refused_at_once(void **state)
{
    (void)state;
    static const struct {
        const char *body, *message;
    } rows[] = {
        {"{}", "A location needs a 'url'."},
        {"{\"url\":\"\"}", "A location needs a 'url'."},
        {"{\"url\":7}", "A location needs a 'url'."},
        {"{" URL ",\"validation_data\":7}",
         "'validation_data' needs 'os_hash_algo' and 'os_hash_value'."},
        {"{" URL ",\"validation_data\":{\"os_hash_algo\":\"sha512\"}}",
         "'validation_data' needs 'os_hash_algo' and 'os_hash_value'."},
        {"{" URL ",\"validation_data\":{\"os_hash_value\":\"00\"}}",
         "'validation_data' needs 'os_hash_algo' and 'os_hash_value'."},
    };
    struct err err = {0};
    new_image(data);
    for (size_t i = 0; i < array_len(rows); i++) {
        check_code(add(&w.admin, rows[i].body, &err), TSR_EINVAL);
        check_str(err.msg, rows[i].message);
    }
    check(add(&w.admin, with_hashes("00", ""), &err) != 0);
    check_code(add(&w.admin, "{\"url\":\"http://198.51.100.7/a\"}", &err), TSR_EINVAL);
    check(strstr(err.msg, "the address of 198.51.100.7 is not allowed") != NULL);
    check_int(asked_count, 0);
    world_is(&w, id, "queued");
    check_ok(add(&w.admin, "{" URL ",\"validation_data\":null}", &err));
    ends("success", "");
}

static void owners_add_locations_where_they_may(void **state)
{
    (void)state;
    struct err err = {0};
    new_image(data);
    check_code(add(&w.owner, "{" URL "}", &err), TSR_EFORBIDDEN);
    w.limits.locations_by_owners = true;
    check_code(add(&w.other, "{" URL "}", &err), TSR_ENOENT);
    check_ok(add(&w.owner, "{" URL "}", &err));
    ends("success", "");
    w.limits.locations_by_owners = false;
}

/* --- a patch of /locations ----------------------------------------------------------------------
 */

static int patch(const char *operations, struct answer *a)
{
    json_t *body = json_parse(operations, strlen(operations)), *ops = NULL;
    struct err err = {0};
    *a = (struct answer){0};
    check_ok(image_patch_parse(body, false, &ops, &err));
    image_patch(&w.ctx, &w.admin, id, ops, false, "r", answer_cb, a);
    json_decref(ops);
    json_decref(body);
    return world_wait(&w, a);
}

#define PATCH \
    "[{\"op\":\"add\",\"path\":\"/locations/-\",\"value\":{" URL ",\"metadata\":{\"a\":\"b\"}}}]"

static void a_patched_location_is_answered_with_its_data(void **state)
{
    (void)state;
    struct answer a;
    w.limits.location_quota = 3;
    w.limits.shown = (struct image_shown){.store_id = "tessera", .locations = true};
    new_image(data);
    check_ok(patch(PATCH, &a));
    check_str(json_str(a.result, "id"), id);
    check_str(json_str(a.result, "status"), "active");
    check_int(json_int(a.result, "size", -1), SIZE);
    json_decref(a.result);
    json_t *record = world_record(&w, id), *list = json_arr(record, "locations"),
           *first = json_array_get(list, 0);
    check_int(json_array_size(list), 1);
    check_str(json_str(first, "url"), "http://192.0.2.10/a");
    check_str(json_str(json_obj(first, "metadata"), "a"), "b");
    json_decref(record);

    new_image((const struct page[]){{.status = 404}});
    check_code(patch(PATCH, &a), TSR_EINVAL);
    check(strstr(a.err.msg, "Invalid location: ") == a.err.msg);
    check(strstr(a.err.msg, "status 404") != NULL);
    world_is(&w, id, "queued");
}

static void a_patch_waits_twenty_seconds_for_the_data(void **state)
{
    (void)state;
    struct answer a;
    new_image((const struct page[]){{.status = 200, .size = SIZE, .stalls = 1000}});
    uint64_t began = loop_now_ms(w.ctx.loop);
    check_ok(patch(PATCH, &a));
    check_int((loop_now_ms(w.ctx.loop) - began) / 1000, 20);
    check_str(json_str(a.result, "status"), "importing");
    json_decref(a.result);
    go_on();
    ends("success", "");
}

/* --- another process goes on --------------------------------------------------------------------
 */

static void the_next_process_fetches_again(void **state)
{
    (void)state;
    struct err err = {0};
    new_image((const struct page[]){{.status = 200, .size = SIZE, .stalls = 1000},
                                    {.status = 200, .size = SIZE}});
    check_ok(add(&w.admin, with_hashes(sum_of(DIGEST_SHA512, 64), ""), &err));
    while (stalled == NULL) {
        check(virtual_step(&w.c.v, UINT64_MAX));
    }
    close_importer();
    w.ctx.boot[0]++;
    check_ok(image_importer_new(&w.ctx, &importer));
    image_importer_watch(importer);
    ends("success", "");
    check_int(asked_count, 2);
    check_str(asked[1].url, "http://192.0.2.10/a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(data_of_a_location_has_the_hashes_that_were_given),
        cmocka_unit_test(what_is_no_location_is_refused_at_once),
        cmocka_unit_test(owners_add_locations_where_they_may),
        cmocka_unit_test(a_patched_location_is_answered_with_its_data),
        cmocka_unit_test(a_patch_waits_twenty_seconds_for_the_data),
        cmocka_unit_test(the_next_process_fetches_again),
    };
    return cmocka_run_group_tests(tests, open_all, close_all);
}
