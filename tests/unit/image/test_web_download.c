/* Imports whose data comes from the web or from another region. */
#include "web.h"

#include "tessera/base/digest.h"
#include "tessera/base/id.h"

/* Asks for an import into the new image. */
static struct answer begin(const char *method)
{
    struct answer a = {0};
    char text[400];
    (void)snprintf(text, sizeof(text), "{\"method\":{%s}}", method);
    json_t *body = json_parse(text, strlen(text));
    struct image_import_options o = {.caller = &w.owner,
                                     .id = id,
                                     .body = body,
                                     .store_id = "tessera",
                                     .request_id = "r",
                                     .task_type = "api_image_import",
                                     .token = "secret",
                                     .cb = answer_cb,
                                     .arg = &a};
    image_import_start(&w.ctx, &o);
    json_decref(body);
    (void)world_wait(&w, &a);
    json_decref(a.result);
    return a;
}

static void start(const char *method, const struct page *answers)
{
    new_image(answers);
    struct answer a = begin(method);
    check_str(a.err.msg, "");
    check_ok(a.status);
}

#define WEB "\"name\":\"web-download\",\"uri\":\"http://192.0.2.10/a/x\""
#define OTHER                                                 \
    "\"name\":\"glance-download\",\"glance_region\":\"two\"," \
    "\"glance_image_id\":\"8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11\""

enum { SIZE = 100001 };

static const char *sum_of_data(void)
{
    static char hex[2 * 64 + 1];
    uint8_t sum[DIGEST_MAX], *data = malloc(SIZE);
    for (size_t i = 0; i < SIZE; i++) {
        data[i] = image_byte(WEB_IMAGE, i);
    }
    digest_of(DIGEST_SHA512, data, SIZE, sum);
    hex_encode(sum, 64, hex);
    free(data);
    return hex;
}

static void what_a_server_sends_becomes_the_image(void **state)
{
    (void)state;
    start(WEB, (struct page[]){{.status = 200, .size = SIZE}});
    ends("success", "");
    json_t *image = world_record(&w, id);
    check_int(json_int(image, "size", -1), SIZE);
    check_str(json_str(image, "os_hash_value"), sum_of_data());
    json_decref(image);
    check_int(asked_count, 1);
    check_str(asked[0].url, "http://192.0.2.10/a/x");
    check_str(asked[0].header, ""); /* the token is for the cluster and other regions only */
}

static void without_hosts_for_the_data_the_task_fails(void **state)
{
    (void)state;
    new_image((struct page[]){{.status = 200, .size = SIZE}});
    world_hosts(&w, 0);
    struct answer a = begin(WEB);
    check_ok(a.status);
    ends("failure", "No host can take image data at present.");
    check_int(asked_count, 0);
    world_hosts(&w, HOSTS);
}

/* Asks for this import without waiting for the answer. */
static void ask(const struct caller *caller, struct answer *a)
{
    json_t *body = json_pack("{s:{s:s, s:s}}", "method", "name", "web-download", "uri",
                             "http://192.0.2.10/a/x");
    struct image_import_options o = {.caller = caller,
                                     .id = id,
                                     .body = body,
                                     .store_id = "tessera",
                                     .request_id = "r",
                                     .task_type = "api_image_import",
                                     .cb = answer_cb,
                                     .arg = a};
    *a = (struct answer){0};
    image_import_start(&w.ctx, &o);
    json_decref(body);
}

/* Both are let through by the checks, and the log takes one. */
static void of_two_imports_at_once_the_second_is_refused(void **state)
{
    (void)state;
    struct answer a, b;
    new_image((struct page[]){{.status = 200, .size = SIZE}});
    ask(&w.owner, &a);
    ask(&w.owner, &b);
    (void)world_wait(&w, &a);
    virtual_until(&w.c.v, &b.done);
    check_int((a.status == 0) + (b.status == 0), 1);
    check_code(a.status == 0 ? b.status : a.status, TSR_ECONFLICT);
    json_decref(a.result);
    json_decref(b.result);
    ends("success", "");
    check_int(asked_count, 1);
}

static void a_request_that_is_repeated_at_once_names_the_same_task(void **state)
{
    (void)state;
    struct answer a, b;
    struct caller keyed = w.owner;
    keyed.keyed = true;
    keyed.key_id[0] = 7;
    memset(keyed.key_fp, 'f', sizeof(keyed.key_fp) - 1);
    new_image((struct page[]){{.status = 200, .size = SIZE}});
    ask(&keyed, &a);
    ask(&keyed, &b);
    check_ok(world_wait(&w, &a));
    virtual_until(&w.c.v, &b.done);
    check_ok(b.status);
    check(json_str(a.result, "task") != NULL);
    check_str(json_str(a.result, "task"), json_str(b.result, "task"));
    json_decref(a.result);
    json_decref(b.result);
    ends("success", "");
    check_int(asked_count, 1);
}

static void a_request_that_cannot_be_made_fails_the_task(void **state)
{
    (void)state;
    const struct page refused = {.refused = TSR_ENOMEM};
    start(WEB, &refused);
    ends("failure", err_text(TSR_ENOMEM));
    start(OTHER, &refused);
    ends("failure", err_text(TSR_ENOMEM));
}

static void redirects_are_followed_five_times(void **state)
{
    (void)state;
    const struct page next = {.status = 302, .location = "y"};
    start(WEB, (struct page[]){next,
                               {.status = 301, .location = "/z"},
                               {.status = 303, .location = "https://192.0.2.11/"},
                               {.status = 307, .location = "b"},
                               {.status = 308, .location = "c"},
                               {.status = 200, .size = 10}});
    ends("success", "");
    check_str(asked[1].url, "http://192.0.2.10/a/y");
    check_str(asked[2].url, "http://192.0.2.10/z");
    check_str(asked[3].url, "https://192.0.2.11/");
    check_str(asked[5].url, "https://192.0.2.11/c");
    start(WEB, (struct page[]){next, next, next, next, next, next});
    ends("failure", "more than 5 times");
    start(WEB, (struct page[]){{.status = 302, .location = "ftp://192.0.2.11/"}});
    ends("failure", "redirected");
    check_int(asked_count, 1);
}

static void a_busy_server_is_asked_again(void **state)
{
    (void)state;
    const struct page busy = {.status = 503};
    start(WEB, (struct page[]){busy,
                               {.status = 429, .retry_after = 7},
                               {.status = 502},
                               {.status = 200, .size = 9, .piece = 9}});
    ends("success", "");
    check_int(asked[1].at_ms - asked[0].at_ms, 2000);
    check_int(asked[2].at_ms - asked[1].at_ms, 7000);
    check_int(asked[3].at_ms - asked[2].at_ms, 8000);
    start(WEB, (struct page[]){busy, busy, busy, busy});
    ends("failure", "status 503. Start the import again later.");
    check_int(asked_count, 4);
    start(WEB, (struct page[]){{.status = 504, .retry_after = 61}});
    ends("failure", "status 504");
}

static void the_task_says_why_nothing_came(void **state)
{
    (void)state;
    static const struct {
        struct page page;
        const char *message;
    } rows[] = {
        {{.status = 404}, "status 404. There is nothing at this URL."},
        {{.status = 401}, "status 401. It wants a login"},
        {{.status = 500}, "status 500. Start the import again later."},
        {{.status = 302}, "status 302."},
        {{.fail = TSR_ECONNECT}, "The download from 192.0.2.10 failed: "},
        {{.fail = TSR_EFORBIDDEN}, "The address of 192.0.2.10 is not allowed"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        start(WEB, &rows[i].page);
        ends("failure", rows[i].message);
        check_int(asked_count, 1);
    }
}

/* The beginning of the data shows whether it is packed; it can come in any pieces. */
static void short_data_is_complete(void **state)
{
    (void)state;
    start(WEB, (struct page[]){{.status = 200}});
    ends("failure", "There is no data");
    for (size_t size = 1; size < 14; size++) {
        const size_t piece = 1 + size % 3;
        uint8_t data[14], sum[DIGEST_MAX];
        char hex[2 * DIGEST_MAX + 1];
        start(WEB, (struct page[]){{.status = 200, .size = size, .piece = piece}});
        ends("success", "");
        for (size_t i = 0; i < size; i++) {
            data[i] = image_byte(WEB_IMAGE, i);
        }
        digest_of(DIGEST_SHA512, data, size, sum);
        hex_encode(sum, 64, hex);
        json_t *image = world_record(&w, id);
        check_int(json_int(image, "size", -1), size);
        check_str(json_str(image, "os_hash_value"), hex);
        json_decref(image);
    }
}

/* What the task says about 1.5 MiB that came. */
static void has_come(const char *message, int64_t total)
{
    virtual_sleep(&w.c.v, 13000); /* it is told every ten seconds */
    json_t *task = last_task(), *shown = image_task_render(task, true);
    check_str(json_str(shown, "message"), message);
    check_int(json_int(shown, "bytes_done", -1), 1500000);
    check_int(json_int(shown, "bytes_total", -1), total);
    unsigned submits = fake.submits;
    virtual_sleep(&w.c.v, 60000);
    check_int(fake.submits, submits); /* nothing new is no news */
    json_decref(shown);
    json_decref(task);
    go_on();
}

static void the_task_shows_how_far_it_has_come(void **state)
{
    (void)state;
    w.limits.image_size_cap = 4 << 20;
    start(WEB, (struct page[]){{.status = 200, .size = 2500000, .stalls = 1500000}});
    has_come("Copied 1 of 3 MiB", 2500000);
    ends("success", "");
    start(WEB,
          (struct page[]){{.status = 200, .size = 2500000, .stalls = 1500000, .hides_size = true}});
    has_come("Copied 1 MiB", -1);
    ends("success", "");
    w.limits.image_size_cap = 1 << 20;
    start(WEB, (struct page[]){{.status = 200, .size = (1 << 20) + 1}});
    ends("failure", "larger than the limit of 1048576 bytes");
}

static void progress_that_was_not_stored_is_reported_again(void **state)
{
    (void)state;
    w.limits.image_size_cap = 4 << 20;
    fake.match = "import.progress";
    fake.refuse = 1;
    start(WEB, (struct page[]){{.status = 200, .size = 2500000, .stalls = 1500000}});
    virtual_sleep(&w.c.v, 30000);
    check_int(fake.refuse, 0);
    json_t *task = last_task();
    check_int(json_int(task, "bytes_done", -1), 1500000);
    json_decref(task);
    fake.match = NULL;
    go_on();
    ends("success", "");
}

static int cancel(const struct caller *caller)
{
    struct answer a = {0};
    json_t *task = last_task();
    image_import_cancel(&w.ctx, caller, task, answer_cb, &a);
    json_decref(task);
    return world_wait(&w, &a);
}

static void a_download_can_be_canceled(void **state)
{
    (void)state;
    start(WEB, (struct page[]){{.status = 200, .size = 1 << 20}});
    check_code(cancel(&w.other), TSR_ENOENT);
    check_ok(cancel(&w.owner));
    ends("failure", IMAGE_IMPORT_CANCELED);
    cluster_settle(&w.c);
    check_int(running, 0);
    check_code(cancel(&w.owner), TSR_ECONFLICT);
}

/* --- from another region ---------------------------------------------------------------------- */

static const char *record_of(const char *status, const char *sum)
{
    static char text[600];
    (void)snprintf(text, sizeof(text),
                   "{\"status\":\"%s\",\"disk_format\":\"raw\",\"container_format\":\"bare\","
                   "\"size\":%d,\"os_hash_algo\":\"sha512\",\"os_hash_value\":\"%s\","
                   "\"hw_disk_bus\":\"scsi\",\"os_type\":\"linux\",\"color\":\"red\"}",
                   status, SIZE, sum);
    return text;
}

static void another_regions_image_comes_with_what_a_guest_needs(void **state)
{
    (void)state;
    w.limits.image_size_cap = 1 << 20;
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("active", sum_of_data())},
                                 {.status = 200, .size = SIZE}});
    ends("success", "");
    json_t *image = world_record(&w, id), *props = json_obj(image, "props");
    check_str(json_str(props, "hw_disk_bus"), "scsi");
    check_str(json_str(props, "os_type"), "linux");
    check_str(json_str(props, "color"), NULL);
    json_decref(image);
    check_int(asked_count, 2);
    check_str(asked[0].url, "https://192.0.2.20/v2/images/8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11");
    check_str(asked[1].url,
              "https://192.0.2.20/v2/images/8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11/file");
    check_str(asked[0].header, "X-Auth-Token: secret");
    check_str(asked[1].header, "X-Auth-Token: secret");
}

/* They are gone when its record has come. */
static void without_hosts_another_regions_image_is_refused(void **state)
{
    (void)state;
    new_image((struct page[]){{.status = 200, .text = record_of("active", sum_of_data())}});
    world_hosts(&w, 0);
    struct answer a = begin(OTHER);
    check_ok(a.status);
    ends("failure", "No host can take image data at present.");
    check_int(asked_count, 1);
    world_hosts(&w, HOSTS);
}

/* Other regions are the operator's own, and are reached without it. */
static void downloads_use_the_proxy(void **state)
{
    (void)state;
    const struct config_list near = {.items = (char *[]){"192.0.2.0/24"}, .count = 1};
    const struct page page = {.status = 404};
    rules.proxy = "http://proxy:3128";
    start(WEB, &page);
    ends("failure", "status 404");
    check_str(asked[0].proxy, "http://proxy:3128");
    start(OTHER, &page);
    ends("failure", "not there");
    check_str(asked[0].proxy, "");
    rules.proxy_except = &near;
    start(WEB, &page);
    ends("failure", "status 404");
    check_str(asked[0].proxy, "");
    rules.proxy_except = &none;
    rules.proxy = "";
}

static void a_request_during_shutdown_is_refused(void **state)
{
    (void)state;
    struct answer a;
    new_image(NULL);
    ask(&w.owner, &a);
    close_importer(); /* the name of the server is being looked up */
    check(a.done);
    check_code(a.status, TSR_ECANCELED);
    check_int(asked_count, 0);
    check_ok(image_importer_new(&w.ctx, &importer));
}

static void another_regions_refusal_is_reported(void **state)
{
    (void)state;
    start(OTHER, (struct page[]){{.status = 404}});
    ends("failure", "not there, or not visible to the user");
    start(OTHER, (struct page[]){{.status = 500}});
    ends("failure", "answers with status 500");
    start(OTHER, (struct page[]){{.status = 200, .text = "<html>"}});
    ends("failure", "not understood");
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("queued", "")}});
    ends("failure", "it is not active");
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("active", sum_of_data())},
                                 {.status = 302, .location = "https://192.0.2.11/"}});
    ends("failure", "redirects");
    check_int(asked_count, 2); /* nobody else gets the token */
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("active", sum_of_data())},
                                 {.status = 200, .size = SIZE - 1}});
    ends("failure", "The data is not as long as the other region says it is.");
}

static void what_an_import_needs_is_named_at_once(void **state)
{
    (void)state;
    static const struct {
        const char *method, *message;
    } rows[] = {
        {"\"name\":\"web-download\"", "web-download needs 'uri'."},
        {"\"name\":\"web-download\",\"uri\":\"\"", "web-download needs 'uri'."},
        {"\"name\":\"glance-download\",\"glance_region\":\"two\"",
         "glance-download needs 'glance_region' and 'glance_image_id'."},
        {"\"name\":\"glance-download\",\"glance_region\":\"\",\"glance_image_id\":\"1\"",
         "glance-download needs 'glance_region' and 'glance_image_id'."},
        {"\"name\":\"glance-download\",\"glance_region\":\"two\",\"glance_image_id\":\"1\"",
         "Remote glance image id does not look like a UUID."},
        {"\"name\":\"glance-direct\"", "Unknown import method name 'glance-direct'."},
    };
    new_image(NULL);
    for (size_t i = 0; i < array_len(rows); i++) {
        struct answer a = begin(rows[i].method);
        check_code(a.status, TSR_EINVAL);
        check_str(a.err.msg, rows[i].message);
    }
}

static void a_wrong_region_fails_the_task(void **state)
{
    (void)state;
    start("\"name\":\"glance-download\",\"glance_region\":\"three\","
          "\"glance_image_id\":\"8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c11\"",
          NULL);
    ends("failure", "The region that is named is not known here.");
    start(OTHER ",\"glance_service_interface\":\"own\"", NULL);
    ends("failure", "'glance_service_interface' must be public, internal or admin.");
    check_int(asked_count, 0);
}

static void another_regions_image_is_within_our_limits(void **state)
{
    (void)state;
    size_t size = (1 << 20) + 1;
    char *text = malloc(size + 1);
    memset(text, ' ', size);
    text[size] = '\0';
    start(OTHER, (struct page[]){{.status = 200, .text = text}});
    ends("failure", "its service's answer is too long");
    free(text);
    w.limits.property_quota = 1;
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("active", sum_of_data())}});
    ends("failure", "it has too many properties");
    w.limits.property_quota = 2;
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("active", sum_of_data())},
                                 {.status = 200, .size = SIZE}});
    ends("success", "");
    w.limits.property_quota = 128;
}

/* Data of an old service has an MD5 only. */
static void another_regions_data_is_compared_with_its_digest(void **state)
{
    (void)state;
    static const char record[] =
        "{\"status\":\"active\",\"disk_format\":\"raw\",\"container_format\":\"bare\","
        "\"size\":0,\"checksum\":\"%s\"}";
    char text[200];
    (void)snprintf(text, sizeof(text), record, "d41d8cd98f00b204e9800998ecf8427e"); /* of nothing */
    start(OTHER, (struct page[]){{.status = 200, .text = text}, {.status = 200}});
    ends("success", "");
    (void)snprintf(text, sizeof(text), record, "d41d8cd98f00b204e9800998ecf8427f");
    start(OTHER, (struct page[]){{.status = 200, .text = text}, {.status = 200}});
    ends("failure", "does not have the md5 hash");
    start(OTHER, (struct page[]){{.status = 200, .text = record_of("active", sum_of_data())},
                                 {.status = 200, .size = SIZE, .image = 6}});
    ends("failure", "does not have the sha512 hash");
}

/* --- hosts that are cut off ---------------------------------------------------------------------
 */

/* Only this host has the data when it has come. */
static void download_alone(void)
{
    w.disturbed = true;
    start(WEB, (struct page[]){{.status = 200, .size = SIZE, .stalls = 1000}});
    while (stalled == NULL) {
        check(virtual_step(&w.c.v, UINT64_MAX));
    }
    for (unsigned host = 2; host <= HOSTS; host++) {
        sim_peers_down(w.c.peers, host, true);
    }
    go_on();
    virtual_sleep(&w.c.v, 10000);
    world_is(&w, id, "importing");
}

static void a_second_host_is_waited_for(void **state)
{
    (void)state;
    download_alone();
    sim_peers_heal(w.c.peers);
    ends("success", "");
    json_t *image = world_record(&w, id);
    size_t present = 0;
    const char *host;
    json_t *is;
    json_object_foreach(json_obj(image, "replicas"), host, is)
    {
        present += strcmp(json_string_value(is), "present") == 0;
    }
    check(present >= 2);
    json_decref(image);
    download_alone();
    ends("failure", "host");
    sim_peers_heal(w.c.peers);
}

static int fast_threads(void **state)
{
    (void)state;
    w.c.v.fast = !w.c.v.fast;
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_a_server_sends_becomes_the_image),
        cmocka_unit_test_setup_teardown(what_a_server_sends_becomes_the_image, fast_threads,
                                        fast_threads),
        cmocka_unit_test(without_hosts_for_the_data_the_task_fails),
        cmocka_unit_test(of_two_imports_at_once_the_second_is_refused),
        cmocka_unit_test(a_request_that_is_repeated_at_once_names_the_same_task),
        cmocka_unit_test(a_request_that_cannot_be_made_fails_the_task),
        cmocka_unit_test(redirects_are_followed_five_times),
        cmocka_unit_test(a_busy_server_is_asked_again),
        cmocka_unit_test(the_task_says_why_nothing_came),
        cmocka_unit_test(short_data_is_complete),
        cmocka_unit_test(the_task_shows_how_far_it_has_come),
        cmocka_unit_test(progress_that_was_not_stored_is_reported_again),
        cmocka_unit_test(a_download_can_be_canceled),
        cmocka_unit_test(another_regions_image_comes_with_what_a_guest_needs),
        cmocka_unit_test(without_hosts_another_regions_image_is_refused),
        cmocka_unit_test(downloads_use_the_proxy),
        cmocka_unit_test(a_request_during_shutdown_is_refused),
        cmocka_unit_test(another_regions_refusal_is_reported),
        cmocka_unit_test(what_an_import_needs_is_named_at_once),
        cmocka_unit_test(a_wrong_region_fails_the_task),
        cmocka_unit_test(another_regions_image_is_within_our_limits),
        cmocka_unit_test(another_regions_data_is_compared_with_its_digest),
        cmocka_unit_test(a_second_host_is_waited_for),
    };
    return cmocka_run_group_tests(tests, open_all, close_all);
}
