#include "tessera/model/ports.h"

#include "tessera/sys/inherited.h"
#include "tessera/sys/port.h"

static void try_one(const char *setting, const char *address, ports_cb cb, void *arg)
{
    struct err why = {0};
    if (port_try(address, &why) != 0) {
        cb(arg, setting, address, &why);
    }
}

void ports_try(const struct config *cfg, ports_cb cb, void *arg)
{
    bool inherits = config_is_cache(cfg) && inherited_sockets() > 0; /* they replace api_listen */
    for (size_t i = 0; !inherits && i < cfg->api_listen.count; i++) {
        try_one("api_listen", cfg->api_listen.items[i], cb, arg);
    }
    for (size_t i = 0; i < cfg->api_listen_plain.count; i++) {
        try_one("api_listen_plain", cfg->api_listen_plain.items[i], cb, arg);
    }
    try_one("peer_listen", cfg->peer_listen, cb, arg);
    if (!config_is_cache(cfg)) {
        try_one("raft_listen", cfg->raft_listen, cb, arg);
    }
}

static void note_first_in_use(void *arg, const char *setting, const char *address,
                              const struct err *why)
{
    struct err *err = arg;
    if (why->code == TSR_EEXIST && err->code == 0) {
        (void)err_set(err, TSR_ECONFLICT,
                      "another program listens at %s = %.60s, and `ss -ltnp` shows which. Set "
                      "another port in the settings file, and restart tesserad (docs/install.md)",
                      setting, address);
    }
}

int ports_check_free(const struct config *cfg, struct err *err)
{
    *err = (struct err){0};
    ports_try(cfg, note_first_in_use, err);
    return err->code;
}
