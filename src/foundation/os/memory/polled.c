#include "foundation/os/memory/polled.h"

#include "foundation/arch/core.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"

#include <sys/resource.h>

static uint64_t own_limit(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_RSS, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

uint64_t cairn_polled_limit(uint64_t of_job)
{
    const uint64_t limit = own_limit() != RLIM_INFINITY ? own_limit() : of_job;

    return limit != 0 && limit < cairn_memory_group_limit("") ? limit : 0;
}

static uint64_t resident_bytes(pid_t pid)
{
    char path[CAIRN_PATH_BYTES];
    char line[128]; /* "SIZE RESIDENT ...", in pages */
    const char *at = line;
    uint64_t size = 0;

    if (!cairn_file_read_line(cairn_proc_path(path, pid, "statm"), line, sizeof line) || !cairn_take_u64(&at, &size)) {
        return 0;
    }
    return cairn_take_spaces(&at) ? cairn_leading_u64(at, 0) * CAIRN_PAGE_BYTES : 0;
}

void cairn_polled_add_bound(cairn_memory_bounds *bounds, uint64_t limit)
{
    const uint64_t own = own_limit();
    uint64_t used = 0;

    if (limit == 0 || bounds->count == CAIRN_BOUNDS_MAX) {
        return;
    }
    CAIRN_PROC_EACH(pid) {
        struct rlimit its;

        if (prlimit(pid, RLIMIT_RSS, NULL, &its) == 0 && its.rlim_cur <= own) { /* it fails for other users */
            used += resident_bytes(pid);
        }
    }
    bounds->of[bounds->count++] =
        (cairn_memory_bound){.kind = CAIRN_BOUND_RESIDENT, .limit = limit, .left = limit > used ? limit - used : 0};
}
