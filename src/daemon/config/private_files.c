#include "daemon/config/private_files.h"

#include "daemon/config/unit.h"
#include "tessera/sys/confinement.h"

void private_files_hide(const char *config_path, const struct config *cfg)
{
    size_t count;
    const struct config_setting *table = config_settings(&count);
    if (config_path != NULL) {
        confinement_hide(config_path);
    }
    for (size_t i = 0; i < count; i++) {
        const char *path = setting_path(cfg, &table[i]);
        if (path != NULL) {
            confinement_hide(path);
        }
    }
}
