/* A deleted image gets its whole delay, also if an older release has dated the deletion by a clock
 * that was behind. */
#include "service.h"

#include "tessera/base/scoped.h"
#include "tessera/meta/events.h"
#include "tessera/meta/soft_delete.h"

enum { MINUTE_US = 60 * 1000000, DELAY_MINUTES = 30, OTHER_IMAGES = 250, PURGED = -1 };

/* The changes that follow are dated so many minutes ago. The cluster is an hour old. */
static void clock_shows(int64_t minutes_ago)
{
    w.s.now = loop_wall_us(w.loop) - minutes_ago * MINUTE_US;
}

static void delete_image(unsigned n)
{
    check_ok(run(&w.s, "{'op':'image.soft_delete','id':'%s','seconds':%d}", uuid(n),
                 DELAY_MINUTES * 60));
}

static int minutes_left(unsigned n)
{
    meta_view_auto_t *v = view(&w.s);
    json_auto_t *deleted = NULL;
    int64_t due_us = 0;
    if (soft_delete_get(v, uuid(n), &deleted) == TSR_ENOENT) {
        return PURGED;
    }
    check_ok(soft_delete_due(v, deleted, &due_us));
    return (int)((due_us - loop_wall_us(w.loop) + MINUTE_US / 2) / MINUTE_US);
}

/* Another host leads while the test makes its changes. */
static void begin(unsigned images)
{
    service_open(1, 1);
    for (unsigned n = 1; n <= images; n++) {
        image_on(n, 1, "[1]");
    }
    leads(false);
}

/* As that host does once a second, by its own clock. */
static void store_events(void)
{
    json_auto_t *command = NULL, *none = json_array(), *memory = json_object();
    struct meta_view *v = view(&w.s);
    check_ok(meta_events_command(w.s.m, v, none, memory, w.s.now, &command));
    meta_view_close(v);
    char_auto_t *text = json_text(command, NULL);
    int code = 0;
    check_ok(store_apply(&w.s, w.s.index + 1000000, text, &code));
    check_ok(code);
}

static void leads_again(void)
{
    store_events();
    leads(true);
    passes(10000);
}

static void a_deletion_that_is_dated_before_an_earlier_event_gets_its_whole_delay(void **state)
{
    (void)state;
    begin(4);
    clock_shows(45);
    delete_image(1);
    clock_shows(10);
    delete_image(2);
    for (unsigned n = 100; n < 100 + OTHER_IMAGES; n++) {
        create(&w.s, uuid(n));
        w.s.now += 250000; /* events are left out if they come too quickly */
    }
    clock_shows(40);
    delete_image(3);
    clock_shows(25);
    delete_image(4);
    leads_again();
    check_int(minutes_left(1), PURGED);
    check_int(minutes_left(2), DELAY_MINUTES - 10);
    check_int(minutes_left(3), DELAY_MINUTES);
    check_int(minutes_left(4), DELAY_MINUTES);
    service_close();
}

static void so_does_one_in_a_burst_that_has_no_event_of_its_own(void **state)
{
    (void)state;
    begin(1);
    clock_shows(10);
    create(&w.s, uuid(99));
    clock_shows(40);
    for (unsigned n = 100; n < 100 + OTHER_IMAGES; n++) {
        create(&w.s, uuid(n));
    }
    delete_image(1);
    leads_again();
    check_int(minutes_left(1), DELAY_MINUTES);
    service_close();
}

static void an_event_from_the_future_delays_nothing(void **state)
{
    (void)state;
    begin(1);
    clock_shows(-1000);
    create(&w.s, uuid(100));
    clock_shows(10);
    delete_image(1);
    leads_again();
    check_int(minutes_left(1), DELAY_MINUTES - 10);
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_deletion_that_is_dated_before_an_earlier_event_gets_its_whole_delay),
          cmocka_unit_test(so_does_one_in_a_burst_that_has_no_event_of_its_own),
          cmocka_unit_test(an_event_from_the_future_delays_nothing))
