/* For tests that mount file systems. Root may do that, except in a container. An ordinary user may
 * do it in a user namespace, except on Ubuntu 24.04, where the namespace gives no rights. */
#ifndef TEST_LIB_OWN_MOUNTS_H
#define TEST_LIB_OWN_MOUNTS_H

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "test.h"

static inline bool own_mounts_write(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    bool written = write(fd, text, strlen(text)) > 0;
    return close(fd) == 0 && written;
}

/* A user whose ids are not mapped into the namespace could create no file in a new file system. */
static inline bool own_mounts_enter_user_namespace(void)
{
    char user[32], group[32];
    (void)snprintf(user, sizeof(user), "%u %u 1", geteuid(), geteuid());
    (void)snprintf(group, sizeof(group), "%u %u 1", getegid(), getegid());
    return unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0 &&
           own_mounts_write("/proc/self/setgroups", "deny") &&
           own_mounts_write("/proc/self/uid_map", user) &&
           own_mounts_write("/proc/self/gid_map", group);
}

static inline bool own_mounts_enter(const char *dir)
{
    return (unshare(CLONE_NEWNS) == 0 || own_mounts_enter_user_namespace()) &&
           mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("none", dir, "tmpfs", 0, NULL) == 0 && umount(dir) == 0;
}

/* Gives this program mounts of its own, or skips the test where that is not allowed. A process
 * cannot leave a user namespace, so a child tries it first. The tests that follow in the program
 * ignore the modes of their own files, as root does. */
static inline void own_mounts_require(void)
{
    const char *dir = test_dir();
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        _exit(own_mounts_enter(dir) ? 0 : 1);
    }
    check_int(waitpid(child, &status, 0), child);
    /* It can still fail here, because a program with several threads gets no user namespace. */
    if (status != 0 || !own_mounts_enter(dir)) {
        skip();
    }
}

#endif
