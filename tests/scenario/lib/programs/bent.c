/* Preloaded into a host under test: its syncs take longer, and its wall clock is another, as files
 * in its working directory say at each call:
 *   bent-sync    milliseconds that fsync and fdatasync take longer
 *   bent-index   the same, but only for the thread that writes the chunk index
 *   bent-main    the same, but only for the main thread
 *   bent-apply   milliseconds that each write takes longer in the thread that applies the log
 *   bent-list    milliseconds that the listing of a directory of chunks takes longer
 *   bent-clock   seconds that CLOCK_REALTIME is ahead (or, below zero, behind)
 *   bent-asleep  milliseconds that the machine has slept: CLOCK_MONOTONIC stood still meanwhile
 * No file, no number: nothing is bent. */
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static long number_in(const char *path)
{
    char text[24] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    if (read(fd, text, sizeof(text) - 1) < 0) {
        text[0] = '\0';
    }
    close(fd);
    return atol(text);
}

static void sleep_ms(long ms)
{
    struct timespec span = {ms / 1000, ms % 1000 * 1000000};
    if (ms > 0) {
        nanosleep(&span, NULL);
    }
}

static long number_for_thread(const char *name, const char *path)
{
    char thread[16] = "";
    (void)prctl(PR_GET_NAME, thread);
    return strcmp(thread, name) == 0 ? number_in(path) : 0;
}

static void linger(void)
{
    long main_ms = gettid() == getpid() ? number_in("bent-main") : 0;
    sleep_ms(number_in("bent-sync") + number_for_thread("index", "bent-index") + main_ms);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset)
{
    ssize_t (*real)(int, const void *, size_t, off_t) =
        (ssize_t(*)(int, const void *, size_t, off_t))dlsym(RTLD_NEXT, "pwrite");
    sleep_ms(number_for_thread("apply", "bent-apply"));
    return real(fd, data, size, offset);
}

DIR *opendir(const char *path)
{
    DIR *(*real)(const char *) = (DIR * (*)(const char *)) dlsym(RTLD_NEXT, "opendir");
    sleep_ms(strstr(path, "/chunks/") != NULL ? number_in("bent-list") : 0);
    return real(path);
}

int fdatasync(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fdatasync");
    linger();
    return real(fd);
}

int fsync(int fd)
{
    int (*real)(int) = (int (*)(int))dlsym(RTLD_NEXT, "fsync");
    linger();
    return real(fd);
}

/* For OpenSSL's look at certificates. */
time_t time(time_t *out)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (out != NULL) {
        *out = now.tv_sec;
    }
    return now.tv_sec;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    static int (*real)(clockid_t, struct timespec *);
    if (real == NULL) {
        real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    }
    int rv = real(clock, now);
    if (rv == 0 && clock == CLOCK_REALTIME) {
        now->tv_sec += number_in("bent-clock");
    } else if (rv == 0 && clock == CLOCK_MONOTONIC) {
        long ms = number_in("bent-asleep");
        now->tv_sec -= ms / 1000 + (now->tv_nsec < ms % 1000 * 1000000);
        now->tv_nsec += (now->tv_nsec < ms % 1000 * 1000000 ? 1000000000 : 0) - ms % 1000 * 1000000;
    }
    return rv;
}
