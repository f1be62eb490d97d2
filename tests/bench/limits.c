/* How often this machine can sync a file, to be read beside the commits of the same run.
 *
 * usage: bench_limits [--dir DIR] [--seconds S]     JSON on standard output
 *
 * Each figure takes about S seconds (1). */
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "stream.h"
#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

enum { SYNC_BYTES = 4 << 10, SYNCS_MAX = 1 << 20, LOG_BYTES = 64 << 20 };

static double seconds_each = 1;
static char buffer[SYNC_BYTES];

static void check(int status, const char *what)
{
    if (status < 0) {
        fprintf(stderr, "bench_limits: %s: %s\n", what, err_text(status));
        exit(1);
    }
}

static double now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static struct fs_file *open_file(const char *dir, const char *name, char path[4096])
{
    struct fs_file *file;
    snprintf(path, 4096, "%s/%s.%d", dir, name, (int)getpid());
    check(fs_open(fs_real(), path, FS_WRITE | FS_CREATE | FS_TRUNC, &file), path);
    unlink(path); /* gone with the process, whatever happens */
    return file;
}

static int compare_double(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

/* 4 KiB written and fdatasync'ed, again and again, at the end of a file: one that grows, or one
 * with its blocks allocated before (as the log's segments are). */
static json_t *sync_rate(const char *dir, bool allocated)
{
    char path[4096];
    struct fs_file *file = open_file(dir, "sync", path);
    double *times = calloc(SYNCS_MAX, sizeof *times);
    check(times != NULL ? 0 : TSR_ENOMEM, "times");
    if (allocated) {
        check(fs_allocate(fs_real(), file, LOG_BYTES), "allocate");
    }
    double start = now(), last = start;
    size_t count = 0;
    while (last - start < seconds_each && count < SYNCS_MAX) {
        int64_t at = (int64_t)count * SYNC_BYTES % LOG_BYTES;
        check(fs_pwrite(fs_real(), file, buffer, SYNC_BYTES, at), "write");
        check(fs_sync(fs_real(), file), "sync");
        double end = now();
        times[count++] = end - last;
        last = end;
    }
    fs_close(fs_real(), file);
    qsort(times, count, sizeof *times, compare_double);
    json_t *result =
        json_pack("{s:f,s:f,s:f}", "per_second", (double)count / (last - start), "p50_ms",
                  times[count / 2] * 1e3, "p99_ms", times[count * 99 / 100] * 1e3);
    free(times);
    return result;
}

int main(int argc, char **argv)
{
    const char *dir = ".";
    static const struct option longs[] = {
        {"dir", 1, NULL, 'd'}, {"seconds", 1, NULL, 's'}, {NULL, 0, NULL, 0}};
    for (int name; (name = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
        int64_t ms;
        if (name == 'd') {
            dir = optarg;
        } else if (name == 's' && str_to_i64(optarg, 1, 60, &ms) == 0) {
            seconds_each = (double)ms;
        } else {
            fputs("usage: bench_limits [--dir DIR] [--seconds 1..60]\n", stderr);
            return 2;
        }
    }
    stream_fill(1, 0, buffer, SYNC_BYTES);
    json_t *out = json_object();
    json_object_set_new(out, "fdatasync_append", sync_rate(dir, false));
    json_object_set_new(out, "fdatasync_allocated", sync_rate(dir, true));
    json_dumpf(out, stdout, JSON_INDENT(1) | JSON_REAL_PRECISION(6));
    putchar('\n');
    fflush(stdout);
    _exit(0); /* everything held goes with the process */
}
