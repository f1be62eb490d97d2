#include "cli/migrate/migration.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/client/clouds.h"

int migration_say(const struct err *err)
{
    (void)fprintf(stderr, "tessera: %s\n", err->msg);
    return err->code != 0 ? cli_exit_code(err->code) : CLI_FAILED;
}

bool migration_take_pins(struct cli *cli, struct site_pins *pins)
{
    const char *text;
    while ((text = cli_option(cli, "--fingerprint")) != NULL) {
        if (!site_pins_add(pins, text)) {
            (void)fprintf(stderr,
                          "tessera: --fingerprint takes the SHA-256 of a certificate as 64 "
                          "hexadecimal digits, up to %d times\n",
                          SITE_SERVERS);
            return false;
        }
    }
    return true;
}

int migration_connect(struct cli *cli, const char *from)
{
    if (strcmp(from, clouds_variables) == 0 && cli->url == NULL) {
        (void)unsetenv("OS_AUTH_URL"); /* it belongs to Glance, and Tessera is on this host */
    }
    if (cli->url == NULL) {
        (void)unsetenv("OS_CLOUD"); /* it may be set for other programs */
        (void)unsetenv("OS_ENDPOINT");
    }
    return cli_connect(cli);
}
