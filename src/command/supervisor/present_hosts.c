/* The hosts of each launch: those that the user has now, without those that are lost. */
#include "command/supervisor/launcher/allocation.h"
#include "command/supervisor/launcher/layout.h"
#include "command/supervisor/launcher/reach.h"
#include "command/supervisor/state.h"
#include "foundation/base/text.h"
#include "foundation/os/debug_log.h"
#include "foundation/rundir/paths.h"

/* From here on a Slurm allocation is treated like any hostfile. */
cairn_status cairn_supervisor_list_hosts(supervisor *s, cairn_error *error)
{
    const cairn_layout *const layout = s->options.layout;

    if (s->options.allocation.nodes.count > 0) {
        s->hosts.hostfile = s->allocation_hostfile;
        (void)cairn_rundir_path(s->allocation_hostfile, s->options.dir, RUNDIR_HOSTS, NULL);
        return cairn_allocation_write_hostfile(&s->options.allocation, s->allocation_hostfile, error);
    }
    s->hosts.hostfile = s->options.hostfile;
    for (size_t i = 0; layout != NULL && i < layout->silent.count; i++) {
        cairn_hosts_mark_lost(&s->hosts, layout->silent.items[i]);
    }
    s->warned_hosts = s->hosts.lost.count;
    return CAIRN_OK;
}

/* A batch system knows better, and a host that it has taken from a job does not return. */
static bool can_try_hosts(const supervisor *s)
{
    return s->options.launcher->reach != NULL && s->hosts.hostfile != NULL && s->options.allocation.nodes.count == 0;
}

/* If no host responds, the launcher is at fault. */
const char *cairn_supervisor_find_silent(supervisor *s, const cairn_launch_plan *plan)
{
    const uint32_t known = s->hosts.lost.count;
    cairn_allocation placed = {0};
    cairn_nodelist silent = {0};

    if (can_try_hosts(s) && cairn_allocation_read_hostfile(&placed, plan->placement.hostfile, 1, NULL) == CAIRN_OK &&
        placed.nodes.count > 1) {
        cairn_reach_by_plan(plan, &placed.nodes, &silent);
    }
    for (uint32_t i = 0; silent.count < placed.nodes.count && i < silent.count; i++) {
        CAIRN_DEBUG(DEBUG_FAILURE, "host %s is lost: the launcher cannot start a command there", silent.names[i]);
        cairn_hosts_mark_lost(&s->hosts, silent.names[i]);
    }
    cairn_nodelist_free(&silent);
    cairn_allocation_free(&placed);
    return s->hosts.lost.count > known ? s->hosts.lost.names[known] : NULL;
}

/* The slots of the hosts that are not lost. Like mpirun, this gives a host without "slots=" one for
 * each core, and takes it to be like this host. */
static uint32_t count_slots(const supervisor *s)
{
    cairn_allocation listed = {0};
    uint32_t slots = 0;

    (void)cairn_allocation_read_hostfile(&listed, s->hosts.hostfile, s->options.cores, NULL);
    for (uint32_t i = 0; i < listed.nodes.count; i++) {
        slots += cairn_hosts_is_lost(&s->hosts, listed.nodes.names[i]) ? 0 : listed.tasks[i];
    }
    cairn_allocation_free(&listed);
    return slots;
}

/* Takes back the lost hosts that respond. One that has failed the last launch stays out of the
 * next, since it may still respond. */
static void take_back_hosts(supervisor *s, const cairn_launch_plan *plan)
{
    cairn_nodelist lost = s->hosts.lost;
    cairn_nodelist earlier = {.names = lost.names, .count = s->hosts_left_out};

    s->hosts.lost = (cairn_nodelist){0};
    cairn_reach_by_plan(plan, &earlier, &s->hosts.lost);
    for (uint32_t i = 0; i < lost.count; i++) {
        if (i >= earlier.count) {
            cairn_hosts_mark_lost(&s->hosts, lost.names[i]);
        } else if (!cairn_hosts_is_lost(&s->hosts, lost.names[i])) {
            cairn_console_print(&s->console, CAIRN_NOTE, "host %s responds again", lost.names[i]);
        }
    }
    s->warned_hosts = s->hosts.lost.count;
    cairn_nodelist_free(&lost);
}

/* Whoever begins a run with too few slots means to. */
static bool may_have_lost_slots(const supervisor *s, const cairn_launch_plan *plan, uint32_t slots)
{
    if (s->has_launched) {
        return slots < s->slots;
    }
    return s->options.layout != NULL ? s->options.layout->is_refitted : plan->number > 0;
}

void cairn_supervisor_place(supervisor *s, cairn_launch_plan *plan)
{
    const cairn_run_options *const options = &s->options;
    const bool has_hosts = s->hosts.hostfile != NULL && !options->kind.is_native;

    if (s->has_launched && has_hosts && options->layout != NULL && options->layout->renew_hosts != NULL) {
        options->layout->renew_hosts(options->layout->context, &s->hosts);
    }
    if (has_hosts && s->hosts_left_out > 0 && can_try_hosts(s) && count_slots(s) < options->ranks) {
        take_back_hosts(s, plan);
    }
    const uint32_t slots = has_hosts ? count_slots(s) : 0;

    if (slots > 0 && slots < options->ranks && may_have_lost_slots(s, plan, slots)) {
        cairn_console_print(&s->console, CAIRN_WARNING,
                            "the hosts are overfilled: they now have %u slot%s for %u ranks, which may slow the run",
                            slots, cairn_plural(slots), options->ranks);
    }
    s->slots = slots > 0 ? slots : UINT32_MAX;
    s->hosts_left_out = s->hosts.lost.count;
    cairn_hosts_place(&s->hosts, options->dir, options->cores, &plan->placement);
}
