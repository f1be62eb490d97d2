#include "tessera/sys/inherited.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum {
    STACK_MIN = 4 << 20, /* a disk thread has buffers of more than 1 MiB on its stack */
    STACK_USUAL = 8 << 20,
    STACK_MAX = 64 << 20,
    OWNER_BITS = 0700,
    OTHERS_WRITE = 022,
};

void inherited_files(void)
{
    for (int fd = 0; fd <= 2; fd++) {
        if (fcntl(fd, F_GETFD) < 0 && errno == EBADF) {
            (void)open("/dev/null", O_RDWR); /* gets the lowest free number, which is this one */
        }
    }
}

static void signals_default(void)
{
    static const int errors[] = {SIGPIPE, SIGXFSZ};
    struct sigaction usual = {.sa_handler = SIG_DFL}, ignored = {.sa_handler = SIG_IGN};
    sigset_t none;
    for (int number = 1; number < NSIG; number++) {
        struct sigaction now;
        if (sigaction(number, NULL, &now) == 0 && now.sa_handler == SIG_IGN) {
            (void)sigaction(number, &usual, NULL);
        }
    }
    for (size_t i = 0; i < array_len(errors); i++) {
        (void)sigaction(errors[i], &ignored, NULL);
    }
    (void)sigemptyset(&none);
    (void)pthread_sigmask(SIG_SETMASK, &none, NULL);
}

/* Raises limits as far as possible without privileges. */
static void limits_raise(void)
{
    static const __rlimit_resource_t kinds[] = {RLIMIT_NOFILE, RLIMIT_FSIZE, RLIMIT_AS, RLIMIT_DATA,
                                                RLIMIT_CPU};
    for (size_t i = 0; i < array_len(kinds); i++) {
        struct rlimit limit;
        if (getrlimit(kinds[i], &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
            limit.rlim_cur = limit.rlim_max;
            (void)setrlimit(kinds[i], &limit);
        }
    }
}

/* Threads get stacks of the size of the limit when the program began. A very small stack overflows,
 * and with a very large one no thread can be created. */
static void stacks_usual(void)
{
    pthread_attr_t attr;
    size_t size = 0;
    if (pthread_getattr_default_np(&attr) != 0) {
        return;
    }
    if (pthread_attr_getstacksize(&attr, &size) == 0 && (size < STACK_MIN || size > STACK_MAX) &&
        pthread_attr_setstacksize(&attr, STACK_USUAL) == 0) {
        (void)pthread_setattr_default_np(&attr);
    }
    (void)pthread_attr_destroy(&attr);
}

void inherited_settle(void)
{
    inherited_files();
    signals_default();
    mode_t mask = umask(0);
    (void)umask((mask & ~(mode_t)OWNER_BITS) | OTHERS_WRITE);
    limits_raise();
    stacks_usual();
}

uint64_t inherited_file_max(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY ? UINT64_MAX
                                                                                   : limit.rlim_cur;
}

static int64_t number_in(const char *variable)
{
    const char *text = getenv(variable);
    int64_t number = 0;
    return text != NULL && str_to_i64(text, 0, INT32_MAX, &number) == 0 ? number : 0;
}

int inherited_sockets(void)
{
    return number_in("LISTEN_PID") == getpid() ? (int)number_in("LISTEN_FDS") : 0;
}

void inherited_pass_on(void)
{
    int64_t first = INHERITED_SOCKET_FIRST + (int64_t)inherited_sockets();
    DIR *open_files = opendir("/proc/self/fd");
    if (open_files == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(open_files)) != NULL;) {
        int64_t fd = 0;
        if (str_to_i64(entry->d_name, first, INT32_MAX, &fd) == 0) {
            (void)fcntl((int)fd, F_SETFD, FD_CLOEXEC);
        }
    }
    (void)closedir(open_files);
}
