/* How many cores this process can keep busy. A container or a systemd unit may confine it to a few
 * cores of a large machine, and threads for all the others would only take memory. Thread: any. */
#ifndef TESSERA_BASE_CORES_H
#define TESSERA_BASE_CORES_H

/* The smaller of what the CPU affinity and the cgroup allow, and at least 1. Only the first call
 * asks the system. */
unsigned cores_usable(void);
/* The tightest CPU quota of a process's cgroups and their parents, rounded up to whole cores, or
 * UINT_MAX if there is none. @membership is a file like /proc/self/cgroup, and @root is where the
 * cgroups are mounted. */
unsigned cores_of_cgroup(const char *membership, const char *root);

#endif
