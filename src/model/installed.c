#include "tessera/model/installed.h"

#include <errno.h>
#include <stdbool.h>
#include <unistd.h>

#define SETTINGS(name) "/etc/tessera/" name, TSR_SYSCONFDIR "/tessera/" name

static const struct {
    const char *packaged, *configured;
} paths[] = {
    [INSTALLED_HOST_SETTINGS] = {SETTINGS("tesserad.conf")},
    [INSTALLED_CACHE_SETTINGS] = {SETTINGS("cache.conf")},
    [INSTALLED_VOLUME_SETTINGS] = {SETTINGS("volumes.conf")},
    [INSTALLED_MIRROR_CLOUDS] = {SETTINGS("mirror.yaml")},
    [INSTALLED_BACKUP_SETTINGS] = {SETTINGS("backup.conf")},
    [INSTALLED_BACKUP_SAMPLE] = {"/usr/share/tessera/backup.conf",
                                 TSR_DATADIR "/tessera/backup.conf"},
};

/* Any other error proves nothing. */
static bool is_missing(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

/* Programs that run from their build tree, or were copied, meet the units of a package. */
const char *installed_unit_path(enum installed_file file)
{
    bool has_own_units = access(TSR_UNITDIR "/tesserad.service", F_OK) == 0;
    return has_own_units ? paths[file].configured : paths[file].packaged;
}

const char *installed_path(enum installed_file file)
{
    if (!is_missing(paths[file].packaged)) {
        return paths[file].packaged;
    }
    return is_missing(paths[file].configured) ? installed_unit_path(file) : paths[file].configured;
}
