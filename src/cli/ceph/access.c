#include "cli/ceph/access.h"

#include <string.h>

#include "tessera/base/str.h"
#include "tessera/model/duration.h"

enum { TIMEOUT_MS = 60000, TIMEOUT_MIN_MS = 1000, TIMEOUT_MAX_MS = 24 * 3600 * 1000 };

bool ceph_access_options(struct cli *cli, struct ceph_rbd *out)
{
    const char *user = cli_option(cli, "--ceph-user"), *timeout = cli_option(cli, "--timeout");
    int64_t ms = TIMEOUT_MS;
    if (timeout != NULL &&
        (duration_parse(timeout, &ms) != 0 || ms < TIMEOUT_MIN_MS || ms > TIMEOUT_MAX_MS)) {
        (void)fputs("tessera: --timeout needs a duration between 1s and 24h, such as 60s\n",
                    stderr);
        return false;
    }
    user = user == NULL ? "tessera" : str_starts(user, "client.") ? strchr(user, '.') + 1 : user;
    *out = (struct ceph_rbd){.user = user, .timeout_ms = (uint64_t)ms};
    out->conf = cli_option(cli, "--ceph-conf");
    out->keyring = cli_option(cli, "--keyring");
    return true;
}

int ceph_access_catalog(struct cli *cli, struct ceph_catalog *c)
{
    int rv = cli_connect(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_call(cli, "GET", "/v1/ceph", NULL, &c->service);
    if (rv == CLI_OK && json_str(c->service, "pool") == NULL) {
        (void)fputs("tessera: this host does not have the setting ceph_pool\n", stderr);
        return CLI_REFUSED;
    }
    return rv;
}
