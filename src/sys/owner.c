#include "tessera/sys/owner.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

int owner_become(const char *data_dir, struct err *err)
{
    char lock[PATH_MAX];
    struct stat st;
    (void)snprintf(lock, sizeof(lock), "%s/lock", data_dir);
    if (geteuid() != 0 || stat(data_dir, &st) != 0 ||
        (st.st_uid == 0 && (lstat(lock, &st) != 0 || st.st_uid == 0))) {
        return 0;
    }
    const struct passwd *user = getpwuid(st.st_uid);
    gid_t group = user != NULL ? user->pw_gid : st.st_gid;
    if ((user != NULL ? initgroups(user->pw_name, group) : setgroups(0, NULL)) != 0 ||
        setgid(group) != 0 || setuid(st.st_uid) != 0) {
        return err_set(err, TSR_EIO, "cannot act as user %u, who owns %.160s: %s",
                       (unsigned)st.st_uid, data_dir, strerror(errno));
    }
    return 0;
}
