/* Turns the results of calls, transfers and engines into exit codes. */
#include <string.h>

#include "cli/outcome.h"

int cli_exit_code(int code)
{
    switch (code) {
    case 0:
        return CLI_OK;
    case TSR_EUNAVAILABLE:
    case TSR_ECONNECT:
    case TSR_ETIMEOUT:
        return CLI_UNAVAILABLE;
    case TSR_EFORBIDDEN:
    case TSR_EUNAUTHORIZED:
        return CLI_REFUSED;
    default:
        return CLI_FAILED;
    }
}

int cli_fail(int status, const json_t *answer)
{
    return cli_exit_code(connection_refused(status, answer));
}

int cli_call(struct cli *cli, const char *method, const char *path, const json_t *body,
             json_t **out)
{
    static const struct outcome_subject unnamed = {.label = "the request", .done = "executed"};
    return outcome_call(cli, strcmp(method, "GET") == 0 ? NULL : &unnamed, method, path, body, out);
}
