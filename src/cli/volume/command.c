/* How each volume command begins, and how it fails. */
#include <string.h>
#include <unistd.h>

#include "agents/volume/host.h"
#include "cli/volume/commands.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"

/* Volumes belong to this machine, so the OS_* variables must not lead to another one. */
int volumes_open(struct volume_host *h, struct cli *cli, const char *config, bool lock,
                 struct err *err)
{
    if (geteuid() != 0 || cli->url != NULL) {
        *h = (struct volume_host){.lock = -1};
        return err_set(err, TSR_EFORBIDDEN, "only root on the host itself can manage its volumes");
    }
    (void)cli_connect_socket(cli); /* the first call shows whether the daemon answers */
    return host_open(h, &cli->conn, config, lock, err);
}

int volumes_fail(struct err *err)
{
    size_t size = strlen(text_replace_controls(err->msg, ' '));
    while (size > 0 && (err->msg[size - 1] == ' ' || !utf8_valid(err->msg, size))) {
        err->msg[--size] = '\0';
    }
    (void)fprintf(stderr, "tessera: %s\n", err->msg);
    int status = err_http_status(err->code);
    return status == 503 ? CLI_UNAVAILABLE : status >= 500 ? CLI_FAILED : CLI_REFUSED;
}
