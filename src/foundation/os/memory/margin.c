#include "foundation/os/memory/margin.h"

#define WRITER_BYTES   ((uint64_t)16 << 20) /* a rank's buffers, and its pages that are not yet on disk */
#define WRITERS_SHARE  8                    /* at most: the host's ranks may each have a limit of their own */
#define GROWTH_SHARE   16
#define STEP_BYTES_MAX ((uint64_t)64 << 20)

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

cairn_memory_spare cairn_memory_spare_of(const cairn_memory_bounds *bounds, uint32_t ranks)
{
    cairn_memory_spare spare = {.mappable = UINT64_MAX, .resident = UINT64_MAX, .step = STEP_BYTES_MAX};

    for (size_t i = 0; i < bounds->count; i++) {
        const cairn_memory_bound *bound = &bounds->of[i];
        const uint64_t users = bound->kind == CAIRN_BOUND_PROCESS || ranks == 0 ? 1 : ranks;
        const uint64_t margin =
            (bound->limit / GROWTH_SHARE) + smaller(users * WRITER_BYTES, bound->limit / WRITERS_SHARE);
        const uint64_t rest = bound->left > margin ? bound->left - margin : 0;

        spare.is_tight = spare.is_tight || bound->left < bound->limit / 3;
        spare.is_short = spare.is_short || bound->left < margin / 2;
        if (bound->kind == CAIRN_BOUND_RESIDENT) {
            /* If all ranks take the last step at once, they use a quarter of the margin. */
            spare.step = smaller(spare.step, margin / 4 / users);
            spare.resident = smaller(spare.resident, rest);
        } else {
            spare.mappable = smaller(spare.mappable, rest / 2 / users);
        }
    }
    return spare;
}
