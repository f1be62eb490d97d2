#include "tessera/base/cores.h"

#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static unsigned smaller(unsigned a, unsigned b)
{
    return a < b ? a : b;
}

/* The number at @position in a file of one line. 0: there is none, as in "max 100000". */
static long long read_number(const char *folder, const char *name, unsigned position)
{
    char path[PATH_MAX], line[64];
    bool fits = snprintf(path, sizeof(path), "%s/%s", folder, name) < (int)sizeof(path);
    FILE *file = fits ? fopen(path, "re") : NULL;
    if (file == NULL) {
        return 0;
    }
    long long number = 0;
    char *at = fgets(line, sizeof(line), file);
    for (unsigned i = 0; at != NULL && i <= position; i++) {
        number = strtoll(at, &at, 10);
    }
    (void)fclose(file);
    return number;
}

/* @unified: the group is of cgroup v2. */
static unsigned quota_of(const char *folder, bool unified)
{
    long long quota = read_number(folder, unified ? "cpu.max" : "cpu.cfs_quota_us", 0);
    long long period =
        unified ? read_number(folder, "cpu.max", 1) : read_number(folder, "cpu.cfs_period_us", 0);
    if (quota <= 0 || period <= 0 || quota / period >= UINT_MAX) {
        return UINT_MAX;
    }
    return (unsigned)(quota / period) + (quota % period != 0);
}

/* A container may have its own group mounted at the root, although the group's name is a longer
 * path. The walk ends at the root, and so covers that too. */
static unsigned quota_with_parents(const char *root, char *group, bool unified)
{
    unsigned cores = UINT_MAX;
    for (char *end = group + strcspn(group, "\n"); end != NULL; end = strrchr(group, '/')) {
        char folder[PATH_MAX];
        *end = '\0';
        if (snprintf(folder, sizeof(folder), "%s%s%s", root, unified ? "" : "/cpu", group) <
            (int)sizeof(folder)) {
            cores = smaller(cores, quota_of(folder, unified));
        }
    }
    return cores;
}

static bool lists_cpu(char *controllers)
{
    for (const char *name; (name = strsep(&controllers, ",")) != NULL;) {
        if (strcmp(name, "cpu") == 0) {
            return true;
        }
    }
    return false;
}

/* A line is "NUMBER:CONTROLLERS:GROUP", and that of cgroup v2 has no controllers. */
unsigned cores_of_cgroup(const char *membership, const char *root)
{
    char line[PATH_MAX];
    unsigned cores = UINT_MAX;
    FILE *file = fopen(membership, "re");
    if (file == NULL) {
        return cores;
    }
    while (fgets(line, sizeof(line), file) != NULL) {
        char *rest = line;
        (void)strsep(&rest, ":");
        char *controllers = strsep(&rest, ":");
        if (rest != NULL && (controllers[0] == '\0' || lists_cpu(controllers))) {
            cores = smaller(cores, quota_with_parents(root, rest, controllers[0] == '\0'));
        }
    }
    (void)fclose(file);
    return cores;
}

static unsigned usable;

static void count_usable(void)
{
    cpu_set_t allowed;
    long cores = sched_getaffinity(0, sizeof(allowed), &allowed) == 0
                     ? CPU_COUNT(&allowed)
                     : sysconf(_SC_NPROCESSORS_ONLN);
    usable = smaller(cores > 1 ? (unsigned)cores : 1,
                     cores_of_cgroup("/proc/self/cgroup", "/sys/fs/cgroup"));
}

unsigned cores_usable(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, count_usable);
    return usable;
}
