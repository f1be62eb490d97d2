#include "tessera/client/local_socket.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "tessera/base/err.h"
#include "tessera/base/str.h"
#include "tessera/model/installed.h"

void local_socket_of(const struct config *cfg, char out[LOCAL_SOCKET])
{
    if (cfg->admin_socket[0] != '\0') {
        (void)str_copy(out, LOCAL_SOCKET, cfg->admin_socket);
    } else {
        (void)snprintf(out, LOCAL_SOCKET, "%.1100s/admin.sock", cfg->data_dir);
    }
}

/* Leaves @out as it is if @file cannot be read. */
static bool socket_named_in(const char *file, char out[LOCAL_SOCKET])
{
    struct config cfg;
    struct err err = {0};
    if (access(file, R_OK) != 0 || config_init_defaults(&cfg) != 0) {
        return false;
    }
    bool loaded = config_load(&cfg, file, &err) == 0;
    if (loaded) {
        local_socket_of(&cfg, out);
    }
    config_free(&cfg);
    return loaded;
}

static bool absent(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

bool local_socket_has_host(void)
{
    return !absent(installed_path(INSTALLED_HOST_SETTINGS)) ||
           !absent(installed_path(INSTALLED_CACHE_SETTINGS)) || !absent("/var/lib/tessera") ||
           !absent("/var/lib/tessera-cache");
}

bool local_socket_is_forbidden(const char *path)
{
    return access(path, W_OK) != 0 && errno == EACCES;
}

void local_socket_find(char out[LOCAL_SOCKET])
{
    char cache[LOCAL_SOCKET] = "/var/lib/tessera-cache/admin.sock";
    (void)str_copy(out, LOCAL_SOCKET, "/var/lib/tessera/admin.sock");
    if (access(out, F_OK) == 0) {
        return;
    }
    bool host = socket_named_in(installed_path(INSTALLED_HOST_SETTINGS), out);
    if (absent(out) && !absent(installed_path(INSTALLED_CACHE_SETTINGS))) {
        (void)socket_named_in(installed_path(INSTALLED_CACHE_SETTINGS), cache);
        if (!host || !absent(cache)) { /* the tarball installs the settings of both */
            (void)str_copy(out, LOCAL_SOCKET, cache);
        }
    }
}
