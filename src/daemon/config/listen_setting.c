#include "daemon/config/listen_setting.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/err.h"
#include "tessera/base/scoped.h"
#include "tessera/model/config.h"

/* sys/net/bind.c puts the address into the error's id, or the end of a long one. */
static bool has_failed_address(const struct config *cfg, const struct config_setting *s,
                               const struct err *err)
{
    char_auto_t *addresses = config_text(cfg, s);
    char *rest = addresses;
    for (const char *address; (address = strtok_r(rest, ", ", &rest)) != NULL;) {
        size_t size = strlen(address), cut = size < ERR_ID_SIZE ? 0 : size - (ERR_ID_SIZE - 1);
        if (strcmp(address + cut, err->id) == 0) {
            return true;
        }
    }
    return false;
}

void listen_setting_name(const struct config *cfg, struct err *err)
{
    size_t count, size = strlen(err->msg);
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        bool listens = s->type == CONFIG_ADDRESS || strcmp(s->unit, "addresses") == 0;
        if (listens && has_failed_address(cfg, s, err)) {
            (void)snprintf(err->msg + size, sizeof(err->msg) - size,
                           ". The setting %s chooses the address and the port", s->name);
            return;
        }
    }
}
