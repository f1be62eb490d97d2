#include "tessera/model/installed.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/assert.h"

#define OWN_UNIT "/lib/systemd/system/tesserad.service"
#define SETTINGS(name) "/etc/tessera/" name, TSR_SYSCONFDIR "/tessera/" name, "/etc/tessera/" name

static const struct {
    const char *packaged, *configured, *below_prefix;
} paths[] = {
    [INSTALLED_HOST_SETTINGS] = {SETTINGS("tesserad.conf")},
    [INSTALLED_CACHE_SETTINGS] = {SETTINGS("cache.conf")},
    [INSTALLED_VOLUME_SETTINGS] = {SETTINGS("volumes.conf")},
    [INSTALLED_MIRROR_CLOUDS] = {SETTINGS("mirror.yaml")},
    [INSTALLED_BACKUP_SETTINGS] = {SETTINGS("backup.conf")},
    [INSTALLED_BACKUP_SAMPLE] = {"/usr/share/tessera/backup.conf",
                                 TSR_DATADIR "/tessera/backup.conf", "/share/tessera/backup.conf"},
};

/* The paths after `cmake --install --prefix`, or empty ones. */
static char moved[array_len(paths)][PATH_MAX];

static bool is_below(const char *prefix, const char *rest)
{
    char path[PATH_MAX];
    return snprintf(path, sizeof(path), "%s%s", prefix, rest) < (int)sizeof(path) &&
           access(path, F_OK) == 0;
}

/* Only such an installation has both its settings and its units beside the programs' folder. */
static void find_moved(void)
{
    char self[PATH_MAX - 64] = "", configured[PATH_MAX];
    if (readlink("/proc/self/exe", self, sizeof(self) - 1) <= 0) {
        return;
    }
    const char *prefix = dirname(dirname(self));
    bool in_place = realpath(TSR_PREFIX, configured) != NULL && strcmp(prefix, configured) == 0;
    bool has_units =
        is_below(prefix, OWN_UNIT) || is_below(prefix, "/lib/systemd/system/tessera-cache.service");
    if (in_place || strcmp(prefix, "/") == 0 || !has_units || !is_below(prefix, "/etc/tessera")) {
        return;
    }
    for (size_t i = 0; i < array_len(paths); i++) {
        (void)snprintf(moved[i], sizeof(moved[i]), "%s%s", prefix, paths[i].below_prefix);
    }
}

/* The path in the installation that this program belongs to. */
static const char *own_path(enum installed_file file)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, find_moved);
    return moved[file][0] != '\0' ? moved[file] : paths[file].configured;
}

/* Any other error proves nothing. */
static bool is_missing(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

/* Programs that run from their build tree, or were copied, meet the units of a package. */
const char *installed_unit_path(enum installed_file file)
{
    const char *own = own_path(file);
    bool has_own_units = own == moved[file] || is_below(TSR_PREFIX, OWN_UNIT);
    return has_own_units ? own : paths[file].packaged;
}

const char *installed_path(enum installed_file file)
{
    if (!is_missing(paths[file].packaged)) {
        return paths[file].packaged;
    }
    return is_missing(own_path(file)) ? installed_unit_path(file) : own_path(file);
}
