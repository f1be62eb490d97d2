/* Uploads that nobody will go on with: their host went down, or its process is another one now. */
#include "service.h"

#define OWN_BOOT "01020304" /* what the service gets */

/* Image @n receives data through @host, in a session that begins with @boot. */
static void receives(unsigned n, unsigned host, const char *boot, const char *kind)
{
    create(&w.s, uuid(n));
    check_ok(run(&w.s, "{'op':'image.saving','id':'%s','session':'%s%024u','host':%u,'kind':'%s'}",
                 uuid(n), boot, n, host, kind));
}

static const char *status_of(unsigned n)
{
    static char text[32];
    json_t *i = image(&w.s, uuid(n));
    snprintf(text, sizeof(text), "%s", json_str_or(i, "status", "?"));
    json_decref(i);
    return text;
}

static void what_a_host_received_ends_after_a_long_silence(void **state)
{
    (void)state;
    service_open(4, 3);
    receives(1, 2, "aaaaaaaa", "upload");
    receives(2, 3, "bbbbbbbb", "upload");
    receives(3, 2, "aaaaaaaa", "stage");
    receives(4, 1, OWN_BOOT, "upload");
    passes(20000);
    check_int(applied("image.abort"), 0);
    w.hosts[2].silent = true;
    passes(19000);
    check_str(json_str(command("host.state"), "state"), "down");
    w.hosts[2].silent = false; /* it was only stalled */
    passes(5000);
    w.hosts[2].silent = true;
    passes(19000);
    check_int(applied("image.abort"), 0); /* it may be back soon */
    passes(3000);
    check_int(applied("image.abort"), 2);
    check_str(status_of(1), "queued");
    check_str(status_of(2), "saving");
    check_str(status_of(3), "queued");
    check_str(status_of(4), "saving");
    check(json_bool(command("image.abort"), "cut", false));
    passes(20000);
    check_int(applied("image.abort"), 2);
    service_close();
}

static void a_process_that_has_ended_is_not_waited_for(void **state)
{
    (void)state;
    service_open(3, 3);
    receives(1, 2, "aaaaaaaa", "upload");
    w.hosts[2].ended = true; /* a firewall may reject the consensus port of a host that reports */
    passes(30000);
    check_str(status_of(1), "saving");
    w.hosts[2].silent = true;
    passes(DOWN_MS + 2000);
    check_str(status_of(1), "queued");
    service_close();
}

static void what_the_process_before_received_ends(void **state)
{
    (void)state;
    service_open(3, 3);
    receives(1, 1, "0a020304", "upload");
    receives(2, 1, "01020305", "stage");
    receives(3, 1, OWN_BOOT, "upload");
    receives(4, 2, "01020305", "upload");
    passes(12000);
    check_int(applied("image.abort"), 2);
    check_str(status_of(1), "queued");
    check_str(status_of(2), "queued");
    check_str(status_of(3), "saving");
    check_str(status_of(4), "saving");    /* that host looks itself */
    receives(5, 1, "0a020304", "upload"); /* a command that was long on its way */
    passes(12000);
    check_str(status_of(5), "queued");
    check_int(applied("image.abort"), 3);
    service_close();
}

TEST_MAIN(cmocka_unit_test(what_a_host_received_ends_after_a_long_silence),
          cmocka_unit_test(a_process_that_has_ended_is_not_waited_for),
          cmocka_unit_test(what_the_process_before_received_ends))
