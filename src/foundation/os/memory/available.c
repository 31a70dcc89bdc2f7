#include "foundation/os/memory/available.h"

#include "foundation/base/checksum.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define KIB               1024
#define NO_LIMIT          (UINT64_C(1) << 62) /* and above, in version 1 */
#define STRICT_OVERCOMMIT 2

/* How the two versions of control groups name the same things. */
typedef struct group_files {
    const char *limit, *usage;
    const char *other_limit, *other_usage; /* with swap space; or where the group is throttled */
    const char *cache[2], *unwritten[2];   /* lines of memory.stat */
    const char *files, *shared;            /* the same: all page cache, and tmpfs among it */
    const char *events;                    /* has the line oom_kill, since Linux 4.13 */
} group_files;

static const group_files versions[] = {[1] = {"memory.limit_in_bytes",
                                              "memory.usage_in_bytes",
                                              "memory.memsw.limit_in_bytes",
                                              "memory.memsw.usage_in_bytes",
                                              {"total_active_file", "total_inactive_file"},
                                              {"total_dirty", "total_writeback"},
                                              "total_cache",
                                              "total_shmem",
                                              "memory.oom_control"},
                                       [2] = {"memory.max",
                                              "memory.current",
                                              "memory.high",
                                              "memory.current",
                                              {"active_file", "inactive_file"},
                                              {"file_dirty", "file_writeback"},
                                              "file",
                                              "shmem",
                                              "memory.events"}};

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static void read_counters(const char *directory, const char *file, char text[static CAIRN_COUNTERS_BYTES])
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_file_read_start(cairn_path_join(path, directory, file), text, CAIRN_COUNTERS_BYTES);
}

static uint64_t read_limit(const cairn_memory_group *group, const char *file, const char *name)
{
    uint64_t limit = 0;

    return cairn_counter_read(group->path, file, name, &limit) && limit < NO_LIMIT ? limit : UINT64_MAX;
}

/* In a container, version 1 still tells the limit of the groups above the mount point. */
static uint64_t hard_limit(const cairn_memory_group *group)
{
    const uint64_t own = read_limit(group, versions[group->version].limit, NULL);

    return group->version == 1 && group->path[group->mount_bytes] == '\0'
               ? smaller(own, read_limit(group, "memory.stat", "hierarchical_memory_limit"))
               : own;
}

/* ---------------------------------------------------------------- bounds */

static void add_bound(cairn_memory_bounds *bounds, cairn_bound_kind kind, uint64_t limit, uint64_t used)
{
    if (bounds->count < CAIRN_BOUNDS_MAX) {
        bounds->of[bounds->count++] = (cairn_memory_bound){.kind = kind, .limit = limit, .left = minus(limit, used)};
    }
}

/* The kernel lists pages that were offered by MADV_FREE with those of files. They may be another
 * rank's copy, and count as used. */
static uint64_t offered_pages(uint64_t listed, uint64_t files, uint64_t shared)
{
    return minus(listed, minus(files, shared));
}

static void add_group_limit(cairn_memory_bounds *bounds, const cairn_memory_group *group, uint64_t limit,
                            const char *usage_file)
{
    const group_files *files = &versions[group->version];
    char stat[CAIRN_COUNTERS_BYTES];
    uint64_t usage = 0;

    if (limit != UINT64_MAX && cairn_counter_read(group->path, usage_file, NULL, &usage)) {
        read_counters(group->path, "memory.stat", stat);
        const uint64_t listed = cairn_counter_in(stat, files->cache[0]) + cairn_counter_in(stat, files->cache[1]);
        const uint64_t needed =
            cairn_counter_in(stat, files->unwritten[0]) + cairn_counter_in(stat, files->unwritten[1]) +
            offered_pages(listed, cairn_counter_in(stat, files->files), cairn_counter_in(stat, files->shared));

        add_bound(bounds, CAIRN_BOUND_RESIDENT, limit, minus(usage, minus(listed, needed)));
    }
}

static void add_host(cairn_memory_bounds *bounds, const char *root)
{
    char text[CAIRN_COUNTERS_BYTES];
    uint64_t mode = 0;

    read_counters(root, "proc/meminfo", text);
    const uint64_t total = cairn_counter_in(text, "MemTotal");
    const uint64_t offered = offered_pages(
        cairn_counter_in(text, "Active(file)") + cairn_counter_in(text, "Inactive(file)"),
        cairn_counter_in(text, "Cached") + cairn_counter_in(text, "Buffers"), cairn_counter_in(text, "Shmem"));
    const uint64_t left = minus(cairn_counter_in(text, "MemAvailable"),
                                offered + cairn_counter_in(text, "Dirty") + cairn_counter_in(text, "Writeback"));

    if (total != 0) {
        add_bound(bounds, CAIRN_BOUND_RESIDENT, total * KIB, minus(total, left) * KIB);
    }
    if (cairn_counter_read(root, "proc/sys/vm/overcommit_memory", NULL, &mode) && mode == STRICT_OVERCOMMIT) {
        add_bound(bounds, CAIRN_BOUND_COMMIT, cairn_counter_in(text, "CommitLimit") * KIB,
                  cairn_counter_in(text, "Committed_AS") * KIB);
    }
}

static void add_process_limit(cairn_memory_bounds *bounds, const char *root, unsigned resource, const char *counter)
{
    struct rlimit limit;
    uint64_t used = 0;

    if (getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY &&
        cairn_counter_read(root, "proc/self/status", counter, &used)) {
        add_bound(bounds, CAIRN_BOUND_PROCESS, limit.rlim_cur, used * KIB);
    }
}

cairn_memory_bounds cairn_memory_bounds_read(const char *root, const cairn_memory_group *group)
{
    cairn_memory_bounds bounds = {0};

    add_host(&bounds, root);
    add_process_limit(&bounds, root, RLIMIT_AS, "VmSize");
    add_process_limit(&bounds, root, RLIMIT_DATA, "VmData");
    for (cairn_memory_group at = *group; at.version != 0; cairn_memory_group_ascend(&at)) {
        const group_files *files = &versions[at.version];

        add_group_limit(&bounds, &at, hard_limit(&at), files->usage);
        add_group_limit(&bounds, &at, read_limit(&at, files->other_limit, NULL), files->other_usage);
    }
    return bounds;
}

uint64_t cairn_memory_available(const char *root)
{
    const cairn_memory_group group = cairn_memory_group_find(root);
    const cairn_memory_bounds bounds = cairn_memory_bounds_read(root, &group);
    uint64_t left = UINT64_MAX;

    for (size_t i = 0; i < bounds.count; i++) {
        left = bounds.of[i].kind == CAIRN_BOUND_RESIDENT ? smaller(left, bounds.of[i].left) : left;
    }
    return left == UINT64_MAX ? 0 : left + (left == 0);
}

uint64_t cairn_memory_installed(const char *root)
{
    uint64_t total = 0;

    return cairn_counter_read(root, "proc/meminfo", "MemTotal", &total) ? total * KIB : 0;
}

uint64_t cairn_memory_group_limit(const char *root)
{
    uint64_t limit = UINT64_MAX;

    for (cairn_memory_group at = cairn_memory_group_find(root); at.version != 0; cairn_memory_group_ascend(&at)) {
        limit = smaller(limit, hard_limit(&at));
    }
    return limit;
}

/* ---------------------------------------------------------------- kills */

/* A group that is made anew under an old name counts from 0 again, but has another inode. */
static uint64_t identify(const char *path)
{
    struct stat about;

    return cairn_digest_of(path, strlen(path)).low ^ (stat(path, &about) == 0 ? (uint64_t)about.st_ino << 24 : 0);
}

/* A group of version 2 counts the kills of all groups below it. So a Slurm job still knows those of
 * a step that has ended. Groups without a limit may hold other jobs: only the nearest counts. */
cairn_memory_kills cairn_memory_kills_read(const char *root)
{
    cairn_memory_kills kills = {0};
    bool is_counted = false;

    for (cairn_memory_group at = cairn_memory_group_find(root); at.version != 0; cairn_memory_group_ascend(&at)) {
        const uint64_t limit = hard_limit(&at);
        uint64_t count = 0;

        if (limit != UINT64_MAX && (kills.limit == 0 || limit < kills.limit)) {
            kills.limit = limit;
        }
        if ((!is_counted || limit != UINT64_MAX) &&
            cairn_counter_read(at.path, versions[at.version].events, "oom_kill", &count) && count >= kills.count) {
            kills.count = count;
            kills.group = identify(at.path);
            is_counted = true;
        }
    }
    if (!is_counted) {
        (void)cairn_counter_read(root, "proc/vmstat", "oom_kill", &kills.count);
    }
    return kills;
}
