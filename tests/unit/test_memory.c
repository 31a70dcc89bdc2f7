/* Goal: a process knows what it may take, on a bare host and under the limits of either version of control groups.
 * Method: small trees that stand for /proc and /sys. */
#include "foundation/os/durable.h"
#include "foundation/os/memory/available.h"
#include "foundation/os/path.h"
#include "support/unit.h"

#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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
    put("sys/fs/cgroup/memory/memory.stat", "active_file 1\ntotal_inactive_file 200000\ntotal_active_file 100000\n");
    CU_ASSERT(cairn_memory_available(root) == 6300000);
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

static void end(void)
{
    CU_ASSERT(cairn_memory_available("") > 0);
    CU_ASSERT(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

UNIT_MAIN("memory", {"a folder", begin}, {"a bare host", a_bare_host}, {"groups of version 2", groups_of_version_2},
          {"groups of version 1", groups_of_version_1}, {"kills", kills}, {"this host, and the end", end})
