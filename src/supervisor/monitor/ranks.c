#include "supervisor/monitor/ranks.h"

#include "os/proc.h"
#include "os/time.h"

#include <stdlib.h>

bool cairn_ranks_init(cairn_ranks *ranks, uint32_t launch, uint32_t count, uint64_t newest_snapshot)
{
    *ranks = (cairn_ranks){.launch = launch,
                           .count = count,
                           .of = calloc(count, sizeof *ranks->of),
                           .newest_snapshot = newest_snapshot,
                           .active_at = cairn_monotonic()};
    for (uint32_t i = 0; ranks->of != NULL && i < count; i++) {
        ranks->of[i] = CAIRN_NO_HEARTBEAT;
    }
    return ranks->of != NULL;
}

void cairn_ranks_free(cairn_ranks *ranks)
{
    free(ranks->of);
    ranks->of = NULL;
}

static void take_heartbeat(void *context, uint32_t rank, const cairn_heartbeat *now)
{
    cairn_ranks *const ranks = context;
    cairn_heartbeat *const before = &ranks->of[rank];
    const bool is_first = !cairn_rank_has_joined(before);

    if (is_first || now->activity != before->activity || now->done != before->done || now->step != before->step ||
        now->phase != before->phase) {
        ranks->active_at = cairn_monotonic();
    }
    if (now->pid != before->pid) {
        ranks->replaced_messages += before->messages;
        ranks->replaced_bytes += before->bytes;
    }
    if (now->attempt > ranks->newest_snapshot) {
        ranks->newest_snapshot = now->attempt;
    }
    ranks->joined += is_first;
    *before = *now;
}

void cairn_ranks_update(cairn_ranks *ranks, const char *dir)
{
    (void)cairn_heartbeats_read(dir, ranks->launch, ranks->count, take_heartbeat, ranks);
}

bool cairn_rank_is_dead(const cairn_heartbeat *rank)
{
    return cairn_rank_has_joined(rank) && rank->exit < 0 && cairn_heartbeat_is_near(rank) &&
           cairn_proc_has_ended(rank->pid);
}

uint32_t cairn_ranks_in_phases(const cairn_ranks *ranks, cairn_phase first, cairn_phase last)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < ranks->count; i++) {
        count += ranks->of[i].phase >= first && ranks->of[i].phase <= last;
    }
    return count;
}

bool cairn_ranks_lack_consensus(const cairn_ranks *ranks)
{
    for (uint32_t i = 0; i < ranks->count; i++) {
        if (ranks->of[i].vote == CAIRN_VOTE_OVER) {
            return true;
        }
    }
    return false;
}
