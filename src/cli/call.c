/* Turns the results of calls, transfers and engines into exit codes. */
#include "cli/cli.h"
#include "tessera/base/redact.h"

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
    json_t *answer = NULL;
    int status = connection_try_checked(&cli->conn, method, path, body, &answer);
    int rv = CLI_OK;
    if (status < 0) {
        char url[sizeof(cli->conn.base)];
        (void)fprintf(stderr, "tessera: %s: %s\n",
                      cli->conn.socket != NULL ? cli->conn.socket
                                               : redact_url(cli->conn.base, url, sizeof(url)),
                      connection_trouble(&cli->conn, status, answer));
        rv = CLI_UNAVAILABLE;
    } else if (status >= 300) {
        rv = cli_fail(status, answer);
    } else if (out != NULL) {
        *out = answer;
        return CLI_OK;
    }
    json_decref(answer);
    return rv;
}
