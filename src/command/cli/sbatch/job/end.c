/* The end of a start: the run ends with it, or continues after a requeue or in a successor. */
#include "command/cli/sbatch/job/start.h"

#include "command/cli/sbatch/contents.h"
#include "command/supervisor/launcher/allocation.h"
#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "foundation/rundir/requests/stop_request.h"
#include "foundation/rundir/state.h"

#define NODE_POLL_SECONDS 3.0
#define NODE_WAIT_SECONDS 600.0 /* twice the default of SlurmdTimeout */

cairn_status job_save(job *j, cairn_error *error)
{
    return fields_write(j->dir, RUNDIR_SBATCH_STATE, &j->state, error);
}

static int end_run(job *j, int status)
{
    fields_set(&j->state, "status", "%d", status);
    cairn_strings_remove(&j->state, "continues");
    (void)job_save(j, NULL);
    chain_end(j->dir, &j->state);
    NOTE("the run ends with status %d", status);
    return status;
}

/* The user's log gets the reason why the run does not continue. */
int job_abandon(job *j, int status, const char *why)
{
    NOTE("%s", why);
    slurm_log(NULL, j->start.id, "%s. To resume the run: cairn sbatch --resume %s", why, j->start.id);
    return end_run(j, status);
}

static int continue_run(job *j, const char *why)
{
    const char *const most = fields_get(&j->submission, "requeues");
    slurm_job next;

    if (most != NULL && fields_number(&j->state, "starts") > cairn_leading_u64(most, 0)) {
        return job_abandon(j, CAIRN_EXIT_GAVE_UP, "not requeued, since the limit of CAIRN_REQUEUES is reached");
    }
    if (fields_get(&j->state, "next") == NULL) {
        NOTE("%s; requeueing", why);
        const slurm_fate fate = slurm_requeue(&j->start, false);

        if (fate == SLURM_REQUEUED) {
            return CAIRN_EXIT_STOPPED;
        }
        if (fate == SLURM_CANCELLED) {
            return job_abandon(j, CAIRN_EXIT_STOPPED, "cancelled");
        }
        if (!chain_extend(j->dir, &j->submission, &j->state)) {
            return job_abandon(j, CAIRN_EXIT_AGAIN, "the job could neither be requeued nor followed by another");
        }
    } else if (slurm_read_job(fields_get(&j->state, "next"), &next) && !slurm_job_is_active(&next)) {
        return job_abandon(j, CAIRN_EXIT_STOPPED, "stopped, and the job that was to follow has been cancelled");
    }
    NOTE("%s; job %s continues", why, fields_get(&j->state, "next"));
    fields_set(&j->state, "continues", "1");
    (void)job_save(j, NULL);
    chain_hand_over(j->dir, &j->state);
    return CAIRN_EXIT_STOPPED;
}

/* On a node that was cut off, this start may outlive the beginning of the next one. */
static bool is_superseded(const job *j)
{
    cairn_strings stored = {0};
    const bool is = fields_read(j->dir, RUNDIR_SBATCH_STATE, &stored, NULL) == CAIRN_OK &&
                    (!fields_equal(&stored, "job", j->start.id) || fields_get(&stored, "continues") != NULL ||
                     fields_number(&stored, "restarts") != j->start.restarts);

    cairn_strings_free(&stored);
    return is;
}

/* If Slurm is ending the job, this does not wait for the last snapshot: SIGKILL may come first. */
void job_follow_slurm(job *j)
{
    slurm_job said;
    const slurm_fate fate = j->exit_status == CONTINUE ? slurm_fate_of(&j->start, &said) : SLURM_SILENT;

    if (j->exit_status == CONTINUE && (fate == SLURM_REQUEUED || is_superseded(j))) {
        NOTE("another start continues the run");
        j->exit_status = CAIRN_EXIT_STOPPED;
    } else if (fate == SLURM_INTERRUPTED) {
        j->exit_status = continue_run(j, "Slurm is ending the job");
    } else if (fate == SLURM_CANCELLED) {
        j->exit_status = job_abandon(j, CAIRN_EXIT_STOPPED, "cancelled");
    }
}

static bool runs_with_failed_node(const job *j)
{
    slurm_job said;
    cairn_allocation now = {0};
    cairn_hosts failed = {.hostfile = ""};
    bool is_found = false;

    if (slurm_fate_of(&j->start, &said) == SLURM_RUNNING &&
        cairn_nodelist_parse(&now.nodes, said.nodes, NULL) == CAIRN_OK) {
        (void)cairn_allocation_find_lost(&now, &failed, &(cairn_console){.out = -1, .err = -1});
    }
    for (uint32_t i = 0; i < now.nodes.count; i++) {
        is_found = is_found || cairn_hosts_is_lost(&failed, now.nodes.names[i]);
    }
    cairn_nodelist_free(&failed.lost);
    cairn_allocation_free(&now);
    return is_found;
}

/* The job cannot leave a node that does not respond until Slurm sets that down. If it was requeued
 * before, Slurm starts it in that instant, without the usual delay, and that start may fail. */
static void await_node_down(const job *j)
{
    const double until = cairn_monotonic() + NODE_WAIT_SECONDS;

    while (runs_with_failed_node(j) && cairn_monotonic() < until) {
        cairn_sleep(NODE_POLL_SECONDS);
    }
}

int job_conclude(job *j, int status)
{
    char by[128];

    if (status == CAIRN_EXIT_OK && j->exit_status == CONTINUE && !is_superseded(j)) {
        (void)end_run(j, status);
        contents_remove_bulk(j->dir);
        return status;
    }
    if (status == CAIRN_EXIT_STOPPED && j->exit_status == CONTINUE && cairn_rundir_has(j->dir, RUNDIR_LOST_HOSTS) &&
        cairn_stop_read(j->dir, by, sizeof by) == CAIRN_STOP_NONE) {
        await_node_down(j);
    }
    job_follow_slurm(j);
    if (j->exit_status != CONTINUE) {
        return j->exit_status;
    }
    if (contents_is_own_status(j->dir, status)) {
        return end_run(j, status);
    }
    const cairn_stop_kind request = cairn_stop_read(j->dir, by, sizeof by);
    if (status == CAIRN_EXIT_STOPPED && request == CAIRN_STOP_FOR_GOOD) {
        return job_abandon(j, status, "stopped by `cairn stop`");
    }
    if (status == CAIRN_EXIT_STOPPED && (request == CAIRN_STOP_YIELD || cairn_rundir_is_held(j->dir, false, NULL))) {
        return job_abandon(j, status, "another `cairn run` has taken over");
    }
    if (status == CAIRN_EXIT_STOPPED || status == 128 + SIGKILL || status == 128 + SIGTERM) {
        return continue_run(j, status == CAIRN_EXIT_STOPPED ? "stopped after a last snapshot" : "cairn run was killed");
    }
    return job_abandon(j, status, "the run cannot continue");
}
