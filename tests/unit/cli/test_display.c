/* What becomes of the notices and the results of transfers and engines. */
#include <string.h>

#include "cli/terminal/display.h"
#include "test.h"

static char out[256], errors[256];

static void tell_all(struct observer observer)
{
    FILE *real_out = stdout, *real_errors = stderr;
    out[0] = errors[0] = '\0';
    stdout = fmemopen(out, sizeof(out), "w");
    stderr = fmemopen(errors, sizeof(errors), "w");
    observer_set(observer);
    observer_problem("%d%% full", 100);
    observer_tell(NOTICE_REMARK, "remark");
    observer_tell(NOTICE_DONE, "done");
    observer_set((struct observer){0});
    (void)fclose(stdout);
    (void)fclose(stderr);
    stdout = real_out;
    stderr = real_errors;
}

static void problems_are_always_shown_and_json_stays_clean(void **state)
{
    (void)state;
    tell_all(display_observer(&(struct cli){0}));
    check_str(out, "done\n");
    check_str(errors, "tessera: 100% full\ntessera: remark\n");

    tell_all(display_observer(&(struct cli){.json = true}));
    check_str(out, "");
    check_str(errors, "tessera: 100% full\ntessera: remark\n");

    tell_all(display_observer(&(struct cli){.quiet = true}));
    check_str(out, "");
    check_str(errors, "tessera: 100% full\n");
}

static void without_an_observer_nothing_is_shown(void **state)
{
    (void)state;
    tell_all((struct observer){0});
    check_str(out, "");
    check_str(errors, "");
}

static void each_status_keeps_its_released_exit_code(void **state)
{
    (void)state;
    for (int status = 200; status < 500; status++) {
        check_int(cli_fail(status, NULL), 3);
    }
    for (int status = 500; status < 600; status++) {
        check_int(cli_fail(status, NULL), status == 503 ? 4 : 1);
    }
    check_int(cli_exit_code(TSR_ECANCELED), 1);
    check_int(cli_exit_code(TSR_ECORRUPT), 1);
}

TEST_MAIN(cmocka_unit_test(problems_are_always_shown_and_json_stays_clean),
          cmocka_unit_test(without_an_observer_nothing_is_shown),
          cmocka_unit_test(each_status_keeps_its_released_exit_code))
