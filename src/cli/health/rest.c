#include "cli/health/rest.h"

#include <stdio.h>
#include <string.h>

#include "tessera/model/duration.h"
#include "tessera/sys/clock.h"

enum {
    DEFAULT_TIMEOUT_MS = 10 * 60 * 1000,
    ASK_AGAIN_MS = 250,
    ANSWER_MS = 15 * 1000,     /* the host needs at most seven seconds to ask the others */
    START_MS = 10 * 1000,      /* for a host that has only just been started */
    TELL_EVERY_MS = 10 * 1000, /* a short wait prints nothing */
};

static const char path[] = "/v1/backlog";

static void print_backlog(const json_t *answer)
{
    size_t i;
    json_t *entry;
    json_array_foreach(json_arr(answer, "backlog"), i, entry)
    {
        (void)fprintf(stderr, "  %s %s\n", json_str_or(entry, "host", "?"),
                      json_str_or(entry, "text", "?"));
    }
}

/* Says what the wait is for, from time to time, unless that is the same as the last time. */
static void tell_waiting(const struct cli *cli, json_t *answer, json_t **told, uint64_t *told_ms)
{
    json_t *backlog = json_arr(answer, "backlog");
    if (cli->quiet || cli->json || backlog == NULL || json_equal(backlog, *told) ||
        clock_now_ms() - *told_ms < TELL_EVERY_MS) {
        return;
    }
    (void)fputs("Waiting, because:\n", stderr);
    print_backlog(answer);
    json_decref(*told);
    *told = json_incref(backlog);
    *told_ms = clock_now_ms();
}

static int give_up(struct cli *cli, int status, const json_t *answer, uint64_t waited_ms)
{
    char waited[32];
    if (status < 0) {
        (void)fprintf(stderr, "tessera: %s\n", connection_trouble(&cli->conn, status, answer));
        return CLI_UNAVAILABLE;
    }
    if (status == 404) {
        (void)fputs("tessera: --wait needs a host of the cluster, and this is a cache\n", stderr);
        return CLI_REFUSED;
    }
    if (status != 200) {
        return cli_fail(status, answer);
    }
    if (cli->json) {
        print_json(answer);
    }
    format_duration(waited_ms / 1000, waited);
    (void)fprintf(stderr, "tessera: the cluster is not at rest after %s:\n", waited);
    print_backlog(answer);
    return CLI_FAILED;
}

int rest_await(struct cli *cli, const char *timeout)
{
    int64_t limit_ms = DEFAULT_TIMEOUT_MS;
    bool has_unit = timeout == NULL || timeout[strspn(timeout, "0123456789")] != '\0';
    if (timeout != NULL &&
        (duration_parse(timeout, &limit_ms) != 0 || limit_ms < 0 || (limit_ms > 0 && !has_unit))) {
        (void)fputs("tessera: --timeout needs a duration with its unit, such as 90s or 2h\n",
                    stderr);
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *told = NULL;
    uint64_t began_ms = clock_now_ms(), told_ms = began_ms;
    bool has_answered = false;
    cli->conn.timeout_ms = ANSWER_MS;
    for (;;) {
        json_auto_t *answer = NULL;
        int status = connection_try(&cli->conn, "GET", path, NULL, &answer);
        if (status == 200 && json_bool(answer, "at_rest", false)) {
            return CLI_OK;
        }
        /* A host that falls silent may be restarting, which is a usual reason to wait. If it has
         * never answered, the socket or the address is more likely wrong. */
        uint64_t waited_ms = clock_now_ms() - began_ms;
        has_answered = has_answered || status > 0;
        bool may_return = status < 0 && (has_answered || waited_ms < START_MS);
        bool may_change = status == 200 || status >= 500 || may_return;
        if (!may_change || waited_ms >= (uint64_t)limit_ms) {
            return give_up(cli, status, answer, waited_ms);
        }
        tell_waiting(cli, answer, &told, &told_ms);
        clock_sleep_ms(ASK_AGAIN_MS);
    }
}
