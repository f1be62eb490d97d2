/* Health checks: what each one says, and why a host is not to be asked. */
#include "heads.h"

static struct cluster_health health;
static atomic_bool draining;

void cluster_call(struct cluster *c, struct cluster_call *call)
{
    (void)c;
    fail_msg("nobody answers %s", call->method);
}

void cluster_health(struct cluster *c, struct cluster_health *out)
{
    (void)c;
    *out = health;
}

static void options(struct api_options *o)
{
    o->draining = &draining;
    o->stale.reads.max_ms = 1000;
}

static int open_host(void **state)
{
    static char service; /* nobody looks into it */
    site_cluster = (struct cluster *)(void *)&service;
    site_options = options;
    int rv = site_open(state);
    store_now("{'op':'cluster.init','cluster_id':'c','name':'n','chunk_bytes':4194304}");
    return rv;
}

static int close_host(void **state)
{
    http_client_reply_free(&last);
    return site_close(state);
}

static void says(const char *check, const char *want)
{
    char path[40];
    bool good = want[0] == 'O';
    snprintf(path, sizeof(path), "/health/%s", check);
    int status = send_it("GET", path, (struct sent){.token = NULL});
    check_ok(buf_append(&last.body, "", 1));
    if (strcmp(last.body.data, want) != 0) {
        print_message("%s\n", check);
    }
    check_str(last.body.data, want);
    check_int(status, good ? 200 : 503);
}

static void each_check_gives_its_reason(void **state)
{
    (void)state;
    static const struct {
        struct cluster_health health;
        bool draining;
        const char *ready, *read, *write, *maintenance;
    } rows[] = {
        {{.ready = true, .applied = 1}, false, "OK\n", "OK\n", "OK\n", "OK\n"},
        {{.ready = true, .applied = 1},
         true,
         "stopping\n",
         "stopping\n",
         "stopping\n",
         "stopping\n"},
        {{.ready = true,
          .applied = 1,
          .flaws = FLAW_MAINTENANCE | FLAW_UNREACHABLE,
          .behind = true},
         true,
         "stopping\n",
         "stopping\n",
         "stopping\n",
         "stopping\n"},
        {{.ready = true,
          .applied = 1,
          .flaws = FLAW_MAINTENANCE | FLAW_UNREACHABLE,
          .behind = true},
         false,
         "maintenance\n",
         "catching up\n",
         "clients cannot reach this host\n",
         "maintenance\n"},
        {{.ready = true, .applied = 1, .flaws = FLAW_UNREACHABLE, .behind = true},
         false,
         "clients cannot reach this host\n",
         "catching up\n",
         "clients cannot reach this host\n",
         "OK\n"},
        {{.ready = true, .applied = 1, .behind = true},
         false,
         "catching up\n",
         "catching up\n",
         "catching up\n",
         "OK\n"},
        {{.applied = 1, .behind = true, .stale_ms = 1000},
         false,
         "no leader\n",
         "OK\n",
         "no quorum\n",
         "OK\n"},
        {{.applied = 1, .stale_ms = 1001},
         false,
         "no leader\n",
         "no data to serve\n",
         "no quorum\n",
         "OK\n"},
        {{.ready = true, .applied = 1, .flaws = FLAW_SYSTEM_DISK_HANGS, .outranked = ~0u},
         false,
         "a disk hangs\n",
         "OK\n",
         "a disk hangs\n",
         "OK\n"},
        {{.ready = true, .applied = 1, .flaws = FLAW_ISOLATED, .outranked = 1 << DUTY_WRITE},
         false,
         "OK\n",
         "OK\n",
         "image data reaches no other host\n",
         "OK\n"},
        {{.ready = true, .applied = 1, .flaws = FLAW_ISOLATED | FLAWS_DISK_HANGS},
         false,
         "OK\n",
         "OK\n",
         "OK\n",
         "OK\n"},
        {{.ready = true}, false, "OK\n", "no data to serve\n", "OK\n", "OK\n"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        health = rows[i].health;
        atomic_store(&draining, rows[i].draining);
        says("ready", rows[i].ready);
        check_int(send_it("GET", "/healthcheck", (struct sent){.token = NULL}),
                  rows[i].ready[0] == 'O' ? 200 : 503);
        says("read", rows[i].read);
        says("write", rows[i].write);
        says("maintenance", rows[i].maintenance);
        says("live", "OK\n");
        says("admin", "not the admin endpoint\n");
    }
    health.endpoint = true;
    says("admin", "OK\n");
}

static void the_check_of_glance_has_two_words(void **state)
{
    (void)state;
    const struct sent none = {.token = NULL};
    health = (struct cluster_health){.ready = true, .applied = 1};
    for (int stops = 0; stops < 2; stops++) {
        atomic_store(&draining, stops != 0);
        check_int(send_it("GET", "/healthcheck", none), stops ? 503 : 200);
        check_ok(buf_append(&last.body, "", 1));
        check_str(last.body.data, stops ? "UNAVAILABLE" : "OK");
    }
    atomic_store(&draining, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_check_gives_its_reason),
        cmocka_unit_test(the_check_of_glance_has_two_words),
    };
    return cmocka_run_group_tests(tests, open_host, close_host);
}
