/* Imports of staged data take turns to read it. */
#include "stage.h"

#include "tessera/base/share.h"
#include "tessera/image/import_turns.h"

enum { IMPORTS = 12, SIZE = 40000 };

static struct stage s;
static struct import_budget budget;
static char ids[IMPORTS][40];

/* Another project has the only turn, and all imports wait. */
static int begin(void **state)
{
    (void)state;
    stage_open(&s);
    budget.reads = shares_new((struct share_limits){.units = 1});
    image_importer_limit(s.importer, &budget);
    check(share_take(budget.reads, "other"));
    for (unsigned n = 0; n < IMPORTS; n++) {
        create_as(&s, "raw");
        check_ok(put_stage(&s, n, SIZE));
        check_ok(import_direct(&s));
        memcpy(ids[n], s.id, sizeof(s.id));
    }
    virtual_sleep(&s.w.c.v, 60000);
    return 0;
}

static int end(void **state)
{
    (void)state;
    stage_close(&s);
    shares_free(budget.reads); /* it asserts that all turns have ended */
    return 0;
}

static void ends_whole(unsigned n)
{
    uint8_t *data = image_data(n, SIZE);
    memcpy(s.id, ids[n], sizeof(s.id));
    until_status(&s, "active");
    stage_has(&s, data, SIZE);
    free(data);
}

static void those_that_wait_say_so_and_hold_no_buffer(void **state)
{
    (void)state;
    json_auto_t *task = last_task(&s);
    check(image_task_waits(task));
    check_int(bufpool_in_use(s.w.ctx.replica->relay_buffers), 0);
    check_int(bufpool_in_use(s.w.ctx.replica->upload_buffers), 0);
}

static void each_begins_as_soon_as_the_one_before_it_has_ended(void **state)
{
    (void)state;
    uint64_t began_ms = loop_now_ms(s.w.ctx.loop);
    share_give(budget.reads, "other");
    for (unsigned n = 0; n < IMPORTS; n++) {
        ends_whole(n);
    }
    check(loop_now_ms(s.w.ctx.loop) - began_ms < 1000);
}

static void one_that_is_deleted_while_it_waits_holds_nobody_up(void **state)
{
    (void)state;
    char command[100];
    (void)snprintf(command, sizeof(command), "{\"op\":\"image.delete\",\"id\":\"%s\"}", ids[0]);
    world_submit(&s.w, command);
    share_give(budget.reads, "other");
    for (unsigned n = 1; n < IMPORTS; n++) {
        ends_whole(n);
    }
}

#define T(name) cmocka_unit_test_setup_teardown(name, begin, end)
TEST_MAIN(T(those_that_wait_say_so_and_hold_no_buffer),
          T(each_begins_as_soon_as_the_one_before_it_has_ended),
          T(one_that_is_deleted_while_it_waits_holds_nobody_up))
