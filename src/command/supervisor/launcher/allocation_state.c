#include "command/supervisor/launcher/allocation_state.h"

#include "command/scheduler/slurm.h"

static cairn_allocation_state state_of_nodes(const char *list, uint32_t count, const char *script_host)
{
    cairn_nodelist nodes;
    bool has_head = script_host == NULL;

    if (cairn_nodelist_parse(&nodes, list, NULL) != CAIRN_OK) {
        return CAIRN_ALLOCATION_UNKNOWN;
    }
    const bool is_whole = nodes.count >= count;

    for (uint32_t i = 0; !has_head && i < nodes.count; i++) {
        has_head = strcmp(nodes.names[i], script_host) == 0;
    }
    cairn_nodelist_free(&nodes);
    if (!has_head) {
        return CAIRN_ALLOCATION_HEADLESS;
    }
    return is_whole ? CAIRN_ALLOCATION_WHOLE : CAIRN_ALLOCATION_SHRUNK;
}

cairn_allocation_state cairn_allocation_ask_state(const char *id, uint32_t nodes, const char *script_host,
                                                  cairn_scheduler_job *job)
{
    if (!cairn_scheduler_read_job(id, job)) {
        return CAIRN_ALLOCATION_UNKNOWN;
    }
    if (!slurm_job_is_active(job) || slurm_job_is(job, "COMPLETING")) {
        return CAIRN_ALLOCATION_ENDED;
    }
    return slurm_job_is(job, "RUNNING") ? state_of_nodes(job->nodes, nodes, script_host) : CAIRN_ALLOCATION_UNKNOWN;
}

const char *cairn_allocation_why_give_up(void)
{
    cairn_idle idle = {0};
    cairn_scheduler_job job;

    if (!slurm_is_interactive()) {
        return NULL;
    }
    const cairn_allocation_state state = cairn_allocation_ask_state(cairn_scheduler_this_start().id, 0, NULL, &job);

    return cairn_idle_decide(&idle, state, 0) == CAIRN_IDLE_GIVE_UP ? idle.why : NULL;
}
