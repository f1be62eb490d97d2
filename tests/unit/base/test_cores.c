/* The number of cores follows the affinity, and the quotas of both versions of cgroups. */
#include "test.h"

#include <limits.h>
#include <sched.h>
#include <sys/stat.h>

#include "tessera/base/cores.h"

static const char *root;

static void put(const char *name, const char *text)
{
    FILE *file = fopen(test_path(root, name), "we");
    assert_non_null(file);
    check(fputs(text, file) >= 0);
    check_ok(fclose(file));
}

static unsigned cores_in(const char *membership)
{
    put("membership", membership);
    return cores_of_cgroup(test_path(root, "membership"), root);
}

static void the_tightest_quota_of_a_group_and_its_parents_counts(void **state)
{
    (void)state;
    root = test_dir();
    check_ok(mkdir(test_path(root, "slice"), 0700));
    check_ok(mkdir(test_path(root, "slice/unit"), 0700));
    put("slice/unit/cpu.max", "max 100000\n");
    check_int(cores_in("0::/slice/unit\n"), UINT_MAX);
    put("slice/cpu.max", "250000 100000\n");
    check_int(cores_in("0::/slice/unit\n"), 3);
    put("slice/unit/cpu.max", "1000 100000\n");
    check_int(cores_in("0::/slice/unit\n"), 1);
    put("cpu.max", "400000 100000\n");
    check_int(cores_in("0::/\n"), 4);
    check_int(cores_in("\n0\n0:\n"), UINT_MAX);
}

static void a_container_of_version_1_has_its_group_at_the_root(void **state)
{
    (void)state;
    root = test_dir();
    check_ok(mkdir(test_path(root, "cpu"), 0700));
    put("cpu/cpu.cfs_period_us", "100000\n");
    put("cpu/cpu.cfs_quota_us", "-1\n");
    check_int(cores_in("3:cpuacct,cpu:/docker/1\n"), UINT_MAX);
    put("cpu/cpu.cfs_quota_us", "200000\n");
    check_int(cores_in("4:memory:/\n3:cpuacct,cpu:/docker/1\n0::/\n"), 2);
    check_int(cores_in("3:cpuset:/docker/1\n"), UINT_MAX);
}

static void the_affinity_counts(void **state)
{
    (void)state;
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    check_ok(sched_setaffinity(0, sizeof(one), &one));
    check_int(cores_usable(), 1);
}

TEST_MAIN(cmocka_unit_test(the_tightest_quota_of_a_group_and_its_parents_counts),
          cmocka_unit_test(a_container_of_version_1_has_its_group_at_the_root),
          cmocka_unit_test(the_affinity_counts))
