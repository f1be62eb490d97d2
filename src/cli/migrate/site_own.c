#include "cli/migrate/site_own.h"

#include "cli/login/connect.h"
#include "tessera/base/str.h"

static int log_in(void *arg, char out[SITE_TOKEN], struct err *err)
{
    struct cli *cli = arg;
    if (connect_login_again(cli) != CLI_OK || !str_copy(out, SITE_TOKEN, cli->token)) {
        return err_set(err, TSR_EUNAUTHORIZED, "Tessera: the login failed");
    }
    return 0;
}

int site_own_open(struct site *out, struct cli *cli, struct err *err)
{
    *out = (struct site){
        .name = "Tessera", .socket = cli->socket, .ca_file = cli->ca_file, .cloud = cli->cloud};
    site_add_server(out, cli->base);
    if (cli->token != NULL) {
        out->login = log_in;
        out->arg = cli;
    }
    return site_open(out, err);
}
