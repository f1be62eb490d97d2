/* The setting `group`: its members may use the local socket, as root may. */
#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/daemon.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/sys/acl.h"

/* The systemd unit forbids chown, and the service's user is seldom a member of the group. Then an
 * ACL admits the group in place of the user's own. */
static bool open_socket(const char *path, gid_t group)
{
    struct stat st;
    if ((stat(path, &st) == 0 && st.st_gid == group) || chown(path, (uid_t)-1, group) == 0) {
        return true;
    }
    if (chmod(path, 0600) == 0 && acl_admit_group(path, group, R_OK | W_OK)) {
        return true;
    }
    int cause = errno;
    (void)chmod(path, 0660);
    errno = cause;
    return false;
}

/* The group may pass through data_dir to a socket there, but can neither list nor read the files.
 * Any other directory is the operator's. */
static bool open_data_dir(const struct config *cfg, gid_t group)
{
    char path[PATH_BYTES];
    struct stat dir, data;
    (void)str_copy(path, sizeof(path), cfg->admin_socket);
    if (stat(dirname(path), &dir) != 0 || stat(cfg->data_dir, &data) != 0) {
        return false;
    }
    bool elsewhere = dir.st_dev != data.st_dev || dir.st_ino != data.st_ino;
    bool passable = (dir.st_mode & (dir.st_gid == group ? S_IXGRP : S_IXOTH)) != 0;
    return elsewhere || passable || acl_admit_group(cfg->data_dir, group, X_OK);
}

void admin_socket_group(const struct config *cfg)
{
    if (cfg->group[0] == '\0') {
        return;
    }
    const struct group *g = getgrnam(cfg->group);
    if (g == NULL) {
        if (strcmp(cfg->group, "tessera") != 0) { /* only the packages make the default group */
            log_warn("daemon", "the local socket cannot be given to group %s: no such group",
                     cfg->group);
        }
    } else if (!open_socket(cfg->admin_socket, g->gr_gid) || !open_data_dir(cfg, g->gr_gid)) {
        log_warn("daemon", "the local socket cannot be given to group %s: %s%s", cfg->group,
                 strerror(errno),
                 errno == ENOTSUP ? "; set admin_socket to a file system with ACLs" : "");
    }
}
