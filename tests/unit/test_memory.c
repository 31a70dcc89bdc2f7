/* Goal: a process knows what it may take, on a bare host and under the limits of either version of control groups.
 * Method: small trees that stand for /proc and /sys. */
#include "foundation/os/durable.h"
#include "foundation/os/memory/margin.h"
#include "foundation/os/memory/polled.h"
#include "foundation/os/path.h"
#include "support/unit.h"

#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define MIB ((uint64_t)1 << 20)

static char root[] = "/tmp/cairn-unit-memory-XXXXXX";

static void put(const char *name, const char *text)
{
    char path[600], parent[CAIRN_PATH_BYTES];
    cairn_error error;

    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    (void)cairn_path_parent(parent, path);
    CU_ASSERT_FATAL(cairn_make_directories(parent, &error) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_replace_file(path, text, strlen(text), &error) == CAIRN_OK);
}

static void a_bare_host(void)
{
    CU_ASSERT(cairn_memory_available(root) == 0);
    put("proc/meminfo", "MemTotal:       16000000 kB\nMemFree:          100000 kB\nMemAvailable:    8000000 kB\n");
    CU_ASSERT(cairn_memory_available(root) == UINT64_C(8192000000));
}

static void groups_of_version_2(void)
{
    put("proc/self/cgroup", "0::/job/step\n");
    CU_ASSERT(cairn_memory_available(root) == UINT64_C(8192000000));
    put("sys/fs/cgroup/job/step/memory.max", "max\n");
    put("sys/fs/cgroup/job/step/memory.current", "1000000\n");
    CU_ASSERT(cairn_memory_available(root) == UINT64_C(8192000000));
    put("sys/fs/cgroup/job/memory.max", "5000000\n"); /* the limit is its parent's */
    put("sys/fs/cgroup/job/memory.current", "3000000\n");
    CU_ASSERT(cairn_memory_available(root) == 2000000);
    put("sys/fs/cgroup/job/memory.stat", "anon 1500000\nfile 1500000\ninactive_file 900000\nactive_file 600000\n");
    CU_ASSERT(cairn_memory_available(root) == 3500000);
    put("sys/fs/cgroup/job/memory.stat", "file 900000\nshmem 200000\ninactive_file 1500000\n"); /* MADV_FREE */
    CU_ASSERT(cairn_memory_available(root) == 2700000);
    put("sys/fs/cgroup/job/memory.stat",
        "file 1500000\ninactive_file 1500000\nfile_dirty 400000\nfile_writeback 100000\n");
    CU_ASSERT(cairn_memory_available(root) == 3000000);
    put("sys/fs/cgroup/job/step/memory.high", "1200000\n");
    CU_ASSERT(cairn_memory_available(root) == 200000);
    put("sys/fs/cgroup/job/step/memory.max", "900000\n"); /* more than there may be */
    CU_ASSERT(cairn_memory_available(root) == 1);
    put("proc/self/cgroup", "0::/\n");
    CU_ASSERT(cairn_memory_available(root) == UINT64_C(8192000000));
    put("sys/fs/cgroup/memory.max", "4000000\n"); /* a container's own root */
    put("sys/fs/cgroup/memory.current", "1000000\n");
    CU_ASSERT(cairn_memory_available(root) == 3000000);
}

static void groups_of_version_1(void)
{
    put("proc/self/cgroup", "5:cpu,cpuacct:/x\n4:hugetlb,memory:/docker/0123\n1:name=systemd:/\n0::/none\n");
    put("sys/fs/cgroup/memory.max", "max\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("sys/fs/cgroup/memory/memory.usage_in_bytes", "1000000\n");
    CU_ASSERT(cairn_memory_available(root) == UINT64_C(8192000000));
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "7000000\n");
    put("sys/fs/cgroup/memory/memory.stat",
        "active_file 1\ntotal_cache 300000\ntotal_inactive_file 200000\ntotal_active_file 100000\n");
    CU_ASSERT(cairn_memory_available(root) == 6300000);
    put("sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 5000000\n"); /* of an invisible group */
    CU_ASSERT(cairn_memory_available(root) == 4000000);
    put("sys/fs/cgroup/memory/memory.stat", "");
}

static void other_mount_points(void)
{
    put("proc/self/cgroup", "0::/pod/job/step\n");
    put("proc/self/mountinfo", "1 0 0:1 / /v1 rw - cgroup cgroup rw,memory\n"
                               "2 0 0:2 /po /other rw - cgroup2 cgroup2 rw\n"
                               "3 0 0:2 /pod /my\\040groups rw shared:9 - cgroup2 cgroup2 rw\n"
                               "4 0 0:2 /pod/job/step /step rw - cgroup2 cgroup2 rw\n");
    put("my groups/job/memory.max", "700\n");
    put("my groups/job/memory.current", "200\n");
    CU_ASSERT(cairn_memory_available(root) == 500);
    put("proc/self/cgroup", "4:memory:/job\n0::/pod/job/step\n");
    put("v1/job/memory.limit_in_bytes", "900\n");
    put("v1/job/memory.usage_in_bytes", "100\n");
    CU_ASSERT(cairn_memory_available(root) == 800);
    put("proc/self/cgroup", "4:memory:/../v1/job\n"); /* outside the namespace */
    CU_ASSERT(cairn_memory_available(root) == UINT64_C(8192000000));
    put("proc/self/mountinfo", "");
}

static cairn_memory_spare spare_for(uint32_t ranks)
{
    const cairn_memory_bounds bounds = cairn_memory_bounds_read(root, &(cairn_memory_group){0});

    return cairn_memory_spare_of(&bounds, ranks);
}

static void margins(void)
{
    put("proc/meminfo", "MemTotal: 16777216 kB\nMemAvailable: 4194304 kB\nDirty: 1048576 kB\n");
    CU_ASSERT(spare_for(4).resident == (3072 - 1024 - 64) * MIB && !spare_for(4).is_short);
    CU_ASSERT(spare_for(4).mappable == UINT64_MAX && spare_for(4).is_tight);
    CU_ASSERT(spare_for(64).step * 64 == 512 * MIB);
    put("proc/meminfo", "MemTotal: 16777216 kB\nMemAvailable: 1048576 kB\n");
    CU_ASSERT(spare_for(4).resident == 0 && !spare_for(4).is_short);
    put("proc/meminfo", "MemTotal: 16777216 kB\nMemAvailable: 262144 kB\n"
                        "CommitLimit: 8388608 kB\nCommitted_AS: 4194304 kB\n");
    CU_ASSERT(spare_for(4).is_short && spare_for(4).mappable == UINT64_MAX);
    put("proc/sys/vm/overcommit_memory", "2\n");
    CU_ASSERT(spare_for(4).mappable == (4096 - 512 - 64) / 8 * MIB);
    put("proc/sys/vm/overcommit_memory", "0\n");

    /* So high that a sanitizer's mappings still fit. */
    const struct rlimit limit = {.rlim_cur = (rlim_t)1 << 60, .rlim_max = RLIM_INFINITY};

    put("proc/self/status", "VmSize: 562949953421312 kB\n"); /* half of that */
    CU_ASSERT_FATAL(setrlimit(RLIMIT_AS, &limit) == 0);
    CU_ASSERT(spare_for(4).mappable == ((limit.rlim_cur / 16 * 7) - (16 * MIB)) / 2);
}

static void kills(void)
{
    put("proc/self/cgroup", "0::/all/job/step\n");
    put("sys/fs/cgroup/all/memory.events", "oom 9\noom_kill 9\n"); /* of other jobs */
    put("sys/fs/cgroup/all/job/memory.max", "5000000\n");
    put("sys/fs/cgroup/all/job/step/memory.events", "oom 1\noom_kill 0\noom_group_kill 0\n");
    CU_ASSERT(cairn_memory_kills_read(root).count == 0);
    put("sys/fs/cgroup/all/job/memory.events", "oom 3\noom_kill 2\n"); /* in an earlier step */
    const cairn_memory_kills of_job = cairn_memory_kills_read(root);
    CU_ASSERT(of_job.count == 2 && of_job.limit == 5000000);
    put("sys/fs/cgroup/all/job/step/memory.events", "oom_kill 2\n");
    CU_ASSERT(cairn_memory_kills_read(root).group == of_job.group); /* the same for all steps */

    put("proc/self/cgroup", "4:memory:/job\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("sys/fs/cgroup/memory/job/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n");
    CU_ASSERT(cairn_memory_kills_read(root).count == 1 && cairn_memory_kills_read(root).limit == 0);

    put("proc/vmstat", "pgfault 7\noom_kill 4\n");
    CU_ASSERT(cairn_memory_kills_read(root).count == 1);
    put("proc/self/cgroup", "0::/\n"); /* no group counts them */
    CU_ASSERT(cairn_memory_kills_read(root).count == 4);
}

static int remove_one(const char *path, const struct stat *about, int type, struct FTW *where)
{
    (void)about;
    (void)type;
    (void)where;
    return remove(path);
}

static void begin(void)
{
    CU_ASSERT_FATAL(mkdtemp(root) != NULL);
}

static uint64_t left_under(uint64_t limit)
{
    cairn_memory_bounds bounds = {0};

    cairn_polled_add_bound(&bounds, limit);
    return bounds.count == 1 ? bounds.of[0].left : UINT64_MAX;
}

/* No other process has so low a limit, so only this one counts. */
static void a_polled_limit(void)
{
    static volatile char pages[8 << 20];
    const uint64_t limit = (40 << 20) - 1;
    struct rlimit before;

    CU_ASSERT_FATAL(getrlimit(RLIMIT_RSS, &before) == 0);
    CU_ASSERT(before.rlim_cur != RLIM_INFINITY || (cairn_polled_limit(0) == 0 && cairn_polled_limit(limit) == limit));
    CU_ASSERT_FATAL(setrlimit(RLIMIT_RSS, &(struct rlimit){limit, before.rlim_max}) == 0);
    CU_ASSERT(cairn_polled_limit(2 * limit) == limit && left_under(0) == UINT64_MAX);
    const uint64_t at_first = left_under(2 * limit);

    for (size_t i = 0; i < sizeof pages; i += 1024) {
        pages[i] = 1;
    }
    CU_ASSERT(at_first < 2 * limit && left_under(2 * limit) < at_first - (sizeof pages / 2));
    CU_ASSERT(setrlimit(RLIMIT_RSS, &before) == 0);
}

static void cpu_quotas(void)
{
    put("proc/self/mountinfo", "40 36 0:36 / /both rw - cgroup cgroup rw,cpu,cpuacct\n"
                               "41 36 0:37 / /sets rw - cgroup cgroup rw,cpuset\n");
    put("proc/self/cgroup", "0::/pod/box\n");
    put("sys/fs/cgroup/pod/box/cpu.max", "max 100000\n");
    CU_ASSERT(cairn_group_processors(root, 64) == 64);
    put("sys/fs/cgroup/pod/cpu.max", "250000 100000\n");
    CU_ASSERT(cairn_group_processors(root, 64) == 3 && cairn_group_processors(root, 2) == 2);
    put("sys/fs/cgroup/pod/box/cpu.max", "1000 100000\n");
    CU_ASSERT(cairn_group_processors(root, 64) == 1);

    put("proc/self/cgroup", "6:cpuset:/other\n5:cpu,cpuacct:/box\n0::/pod/box\n");
    put("both/box/cpu.cfs_period_us", "50000\n");
    put("both/box/cpu.cfs_quota_us", "-1\n");
    CU_ASSERT(cairn_group_processors(root, 64) == 64);
    put("both/box/cpu.cfs_quota_us", "200000\n");
    CU_ASSERT(cairn_group_processors(root, 64) == 4);
}

static void end(void)
{
    CU_ASSERT(cairn_memory_available("") > 0);
    CU_ASSERT(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

UNIT_MAIN("memory", {"a folder", begin}, {"a bare host", a_bare_host}, {"groups of version 2", groups_of_version_2},
          {"groups of version 1", groups_of_version_1}, {"other mount points", other_mount_points},
          {"margins", margins}, {"kills", kills}, {"a polled limit", a_polled_limit}, {"CPU quotas", cpu_quotas},
          {"this host, and the end", end})
