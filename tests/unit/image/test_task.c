/* Tasks as clients see them, and who may see them. */
#include "json_text.h"
#include "world.h"

#include "tessera/image/import.h"

#define ALWAYS \
    "\"created_at\":\"1970-01-01T00:00:01Z\",\"expires_at\":null,\"id\":\"t\",\"image_id\":\"i\","

static const char stored[] =
    "{\"id\":\"t\",\"type\":\"api_image_import\",\"status\":\"processing\",\"owner\":\"p1\","
    "\"image_id\":\"i\",\"request_id\":\"r\",\"created_at\":1000000,\"updated_at\":2000000,"
    "\"input\":{\"a\":1},\"message\":\"\",\"hidden\":7}";

static void shows(const char *more, bool full, const char *want)
{
    json_t *task = parse(stored), *added = parse(more);
    check_ok(json_object_update(task, added));
    char *text = text_of(image_task_render(task, full));
    check_str(text, want);
    free(text);
    json_decref(added);
    json_decref(task);
}

static void a_list_has_tasks_without_their_input(void **state)
{
    (void)state;
    shows(
        "{\"bytes_done\":1}", false,
        "{" ALWAYS "\"owner\":\"p1\",\"request_id\":\"r\",\"status\":\"processing\","
        "\"type\":\"api_image_import\",\"updated_at\":\"1970-01-01T00:00:02Z\",\"user_id\":null}");
    shows("{}", true,
          "{" ALWAYS "\"input\":{\"a\":1},\"message\":\"\",\"owner\":\"p1\",\"request_id\":\"r\","
          "\"result\":null,\"status\":\"processing\",\"type\":\"api_image_import\","
          "\"updated_at\":\"1970-01-01T00:00:02Z\",\"user_id\":null}");
}

/* Older versions stored the target of a redirect that they refused. */
static void a_stored_password_is_not_shown(void **state)
{
    (void)state;
    json_t *task =
        json_pack("{s:s, s:{s:s}}", "message", "redirected: http://ci:12/sesame@host (why)",
                  "input", "uri", "http://host:8080/disk@1.raw");
    json_t *shown = image_task_render(task, true);
    check_str(json_str(shown, "message"), "redirected: http://***@host (why)");
    check(json_equal(json_obj(shown, "input"), json_obj(task, "input")));
    json_decref(shown);
    json_decref(task);
}

/* What is done is rounded down, and what is to be done up. */
static void progress_is_told_in_mebibytes(void **state)
{
    (void)state;
    static const struct {
        const char *more, *message;
        int64_t done, total;
    } rows[] = {
        {"{\"bytes_done\":0,\"bytes_total\":0}",
         "Waiting for its turn to be read, unpacked or converted.", 0, -1},
        {"{\"bytes_done\":0,\"bytes_total\":1}", "Copied 0 of 1 MiB", 0, 1},
        {"{\"bytes_done\":1048575,\"bytes_total\":1048576}", "Copied 0 of 1 MiB", 1048575, 1048576},
        {"{\"bytes_done\":1048576,\"bytes_total\":1048577}", "Copied 1 of 2 MiB", 1048576, 1048577},
        {"{\"bytes_done\":2097152,\"bytes_total\":-1}", "Copied 2 MiB", 2097152, -1},
        {"{\"bytes_done\":2097151}", "Copied 1 MiB", 2097151, -1},
        {"{\"bytes_done\":-1,\"bytes_total\":5}", "", -1, -1},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        json_t *task = parse(stored), *added = parse(rows[i].more);
        check_ok(json_object_update(task, added));
        json_t *shown = image_task_render(task, true);
        check_str(json_str(shown, "message"), rows[i].message);
        check_int(json_int(shown, "bytes_done", -1), rows[i].done);
        check_int(json_int(shown, "bytes_total", -1), rows[i].total);
        json_decref(shown);
        json_decref(added);
        json_decref(task);
    }
}

static void tasks_are_seen_by_their_project_and_administrators(void **state)
{
    (void)state;
    json_t *task = parse(stored), *ownerless = parse("{\"id\":\"t\",\"owner\":null}");
    const struct caller own = world_caller("p1", ROLE_READER),
                        other = world_caller("p2", ROLE_READER),
                        admin = world_caller("p2", ROLE_ADMIN),
                        local = {.scope = SCOPE_SYSTEM, .local_admin = true};
    check(image_task_visible(&own, task) && !image_task_visible(&other, task));
    check(image_task_visible(&admin, task) && image_task_visible(&local, task));
    check(!image_task_visible(&own, ownerless) && image_task_visible(&admin, ownerless));
    json_decref(ownerless);
    json_decref(task);
}

static void tasks_of_an_image_are_listed_from_the_oldest(void **state)
{
    (void)state;
    struct world w;
    struct meta_view *view;
    json_t *list = NULL;
    char ids[2][40];
    world_open(&w);
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", ids[0]);
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", ids[1]);
    for (unsigned n = 0; n < 5; n++) { /* one is of another image */
        char text[700];
        const char *id = ids[n == 2];
        (void)snprintf(text, sizeof(text),
                       "{\"op\":\"import.start\",\"id\":\"%s\",\"session\":\"s%u\",\"host\":1,"
                       "\"method\":\"web-download\",\"store\":\"tessera\",\"task\":{\"id\":"
                       "\"8c2e4bd9-2a4b-4b1c-9d1a-5a5f3f0a9c1%u\",\"type\":\"api_image_import\","
                       "\"owner\":\"p1\",\"user_id\":\"u\",\"request_id\":\"r%u\",\"input\":{}}}",
                       id, n, n, n);
        world_submit(&w, text);
        (void)snprintf(
            text, sizeof(text),
            "{\"op\":\"import.fail\",\"id\":\"%s\",\"session\":\"s%u\",\"message\":\"m\"}", id, n);
        world_submit(&w, text);
    }
    check_ok(meta_view_open(w.meta, &view));
    check_ok(image_task_list(view, ids[0], &list));
    meta_view_close(view);
    static const char *const want[] = {"r0", "r1", "r3", "r4"};
    check_int(json_array_size(list), array_len(want));
    for (size_t i = 0; i < array_len(want); i++) {
        check_str(json_str(json_array_get(list, i), "request_id"), want[i]);
    }
    json_decref(list);
    world_close(&w);
}

TEST_MAIN(cmocka_unit_test(a_list_has_tasks_without_their_input),
          cmocka_unit_test(a_stored_password_is_not_shown),
          cmocka_unit_test(progress_is_told_in_mebibytes),
          cmocka_unit_test(tasks_are_seen_by_their_project_and_administrators),
          cmocka_unit_test(tasks_of_an_image_are_listed_from_the_oldest))
