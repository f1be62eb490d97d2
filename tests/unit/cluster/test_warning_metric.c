#include "heap.h"
#include "test.h"

#include "tessera/cluster.h"

static void has(const struct buf *b, const char *line)
{
    if (strstr(b->data, line) == NULL) {
        fail_msg("%s is not in %s", line, b->data);
    }
}

static void each_code_is_counted_and_unknown_ones_together(void **state)
{
    (void)state;
    struct buf b = {0};
    json_t *status = json_pack("{s:[{s:s},{s:s},{s:s},{s:s},{}]}", "warnings", "code", "HOST_DOWN",
                               "code", "HOST_DOWN", "code", "NO_QUORUM", "code", "NEWER\"CODE");
    assert_non_null(status);
    check_ok(warning_metric_render(status, &b));
    has(&b, "# TYPE tessera_warnings gauge\n");
    has(&b, "\ntessera_warnings{code=\"HOST_DOWN\",severity=\"warning\"} 2\n");
    has(&b, "\ntessera_warnings{code=\"NO_QUORUM\",severity=\"error\"} 1\n");
    has(&b, "\ntessera_warnings{code=\"DATA_LOST\",severity=\"error\"} 0\n");
    has(&b, "\ntessera_warnings{code=\"OTHER\",severity=\"warning\"} 2\n");
    check(strstr(b.data, "NEWER") == NULL);
    json_decref(status);
    buf_free(&b);
}

static void figures_that_are_not_known_are_left_out(void **state)
{
    (void)state;
    struct buf b = {0};
    json_t *status = json_pack("{s:{s:b,s:n,s:{s:i}}}", "tolerance", "any_host", 1, "any_zone",
                               "images", "unavailable", 7);
    check_ok(warning_metric_render(status, &b));
    has(&b, "\ntessera_survives_host_loss 1\n");
    has(&b, "\ntessera_images_unavailable 7\n");
    check(strstr(b.data, "zone_loss") == NULL && strstr(b.data, "few_replicas") == NULL);
    json_decref(status);
    buf_free(&b);
}

/* Half of a page of metrics would look as if the rest were gone. */
static void a_page_that_does_not_fit_into_memory_is_an_error(void **state)
{
    (void)state;
    json_t *status = json_object();
    bool failed = heap_can_fail();
    unsigned calls = 0;
    for (; failed; calls++) {
        struct buf b = {0};
        heap_fail(calls, false);
        int rv = warning_metric_render(status, &b);
        failed = heap_ok();
        check_code(rv, failed ? TSR_ENOMEM : 0);
        buf_free(&b);
    }
    check(calls > 2 || !heap_can_fail());
    json_decref(status);
}

TEST_MAIN(cmocka_unit_test(figures_that_are_not_known_are_left_out),
          cmocka_unit_test(each_code_is_counted_and_unknown_ones_together),
          cmocka_unit_test(a_page_that_does_not_fit_into_memory_is_an_error))
