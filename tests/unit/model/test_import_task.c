/* When an import whose runner is gone starts again, and when it fails. */
#include "test.h"

#include <string.h>

#include "tessera/model/import_task.h"

static json_t *task_with(const char *method, const char *uri)
{
    return json_pack("{s:{s:{s:{s:s, s:s*}}}}", "input", "import_req", "method", "name", method,
                     "uri", uri);
}

/* Each bit of a history says how one runner has ended: in order, or by a crash. */
static void every_history_ends_at_its_second_crash(void **state)
{
    (void)state;
    enum { RUNNERS = 10 };
    for (unsigned history = 0; history < 1U << RUNNERS; history++) {
        json_auto_t *task = task_with("web-download", "https://example.org/a");
        unsigned crashes = 0;
        for (int64_t epoch = 1; epoch <= RUNNERS && crashes < 2; epoch++) {
            bool orderly = (history >> (epoch - 1) & 1) != 0;
            for (unsigned times = 0; orderly && times < 2; times++) {
                import_task_add_stop(task, epoch);
            }
            crashes += !orderly;
            check_int(import_task_has_stop(task, epoch), orderly);
            check_int(import_task_why_ended(task, epoch) != NULL, crashes == 2);
        }
    }
}

static void without_its_task_an_import_starts_again_once(void **state)
{
    (void)state;
    import_task_add_stop(NULL, 1);
    assert_null(import_task_why_ended(NULL, 1));
    check(strstr(import_task_why_ended(NULL, 2), "interrupted twice") != NULL);
}

static void some_imports_end_even_with_an_orderly_stop(void **state)
{
    (void)state;
    json_auto_t *copy = task_with("web-download", "tessera://cluster/image");
    json_auto_t *remote = task_with("glance-download", NULL);
    import_task_add_stop(copy, 1);
    import_task_add_stop(remote, 1);
    check_str(import_task_original(copy), "image");
    check(strstr(import_task_why_ended(copy, 1), "making the copy has stopped") != NULL);
    check(strstr(import_task_why_ended(remote, 1), "token") != NULL);
}

/* glance-direct ignores a `uri`, as in Glance. */
static void only_a_web_download_is_a_copy(void **state)
{
    (void)state;
    json_auto_t *staged = task_with("glance-direct", "tessera:///image");
    assert_null(import_task_original(staged));
    assert_null(import_task_why_ended(staged, 1));
}

TEST_MAIN(cmocka_unit_test(every_history_ends_at_its_second_crash),
          cmocka_unit_test(without_its_task_an_import_starts_again_once),
          cmocka_unit_test(some_imports_end_even_with_an_orderly_stop),
          cmocka_unit_test(only_a_web_download_is_a_copy))
