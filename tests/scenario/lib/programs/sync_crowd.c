/* Preloaded into a program under test, to show that its syncs overlap. Those of the paths that
 * match the pattern CROWD_PATH wait until CROWD_SIZE of them are waiting. The last one creates the
 * file CROWD_MARK, and then no sync waits any more. If so many never come, they give up without the
 * mark. */
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { LOOK_US = 10000, LOOKS_MAX = 3000 };

static atomic_int arrived;
static atomic_bool over;

static bool matches(int fd)
{
    char link[32], path[PATH_MAX] = "";
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return readlink(link, path, sizeof(path) - 1) > 0 &&
           fnmatch(getenv("CROWD_PATH"), path, 0) == 0;
}

static void await_crowd(int fd)
{
    if (over || !matches(fd)) {
        return;
    }
    if (++arrived == atoi(getenv("CROWD_SIZE"))) {
        close(open(getenv("CROWD_MARK"), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    } else {
        for (int looks = 0; looks < LOOKS_MAX && !over; looks++) {
            usleep(LOOK_US);
        }
    }
    over = true;
}

int fdatasync(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    await_crowd(fd);
    return real(fd);
}

int fsync(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
    await_crowd(fd);
    return real(fd);
}
