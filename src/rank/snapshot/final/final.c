/* In cairn_finalize, the ranks' tentative cuts become the final snapshot (tentative.h). */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/notify.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <inttypes.h>

/* The ranks find the maximum of each. */
enum { FACT_PASSED, FACT_NOT_PASSED, FACT_UNABLE, FACT_UNCOPIED, FACT_FAILED, FACT_LATEST, FACTS };

static cairn_status agree(cairn_process *p, uint64_t *values, size_t count)
{
    cairn_exit_call(p);
    const cairn_status status = cairn_allreduce(p, values, values, count, CAIRN_U64, CAIRN_MAX);

    cairn_enter(p);
    return status;
}

/* Returns NULL if the snapshot can be taken. */
static const char *find_obstacle(const cairn_process *p, const uint64_t facts[FACTS])
{
    if (!p->checkpoint->restored_once) {
        return "the job has not called cairn_restore";
    }
    if (facts[FACT_UNABLE] != 0) {
        return "this launch cannot commit snapshots any more";
    }
    if (facts[FACT_PASSED] == 0) {
        return "the job has passed no safe point in this launch";
    }
    if (facts[FACT_PASSED] != ~facts[FACT_NOT_PASSED]) {
        return "the ranks' last safe points are of different steps";
    }
    if (facts[FACT_UNCOPIED] != 0) {
        return p->checkpoint->tentative->from != CAIRN_NO_STEP
                   ? "the job has ended before the step of --final-from"
                   : "the job has ended earlier than cairn_progress suggested; --final-from 0 allows for that";
    }
    if (facts[FACT_FAILED] != 0 && p->checkpoint->files != NULL) {
        return "the state could not be copied, or the files not be cut: their rollback needs a loop with the same "
               "steps on every rank for that";
    }
    return facts[FACT_FAILED] != 0 ? "a whole copy of the state did not fit into memory, or a save callback failed"
                                   : NULL;
}

/* The core has been told that the program is finished. It is reopened at one more safe point. */
static cairn_status run_attempt(cairn_process *p, uint64_t latest)
{
    checkpoint *own = p->checkpoint;
    uint64_t nothing = 0;
    waiting w = {0};

    cl_restart(own->core);
    cairn_checkpoint_skip(p, latest);
    own->tentative->is_final = true;
    own->stop_begun = false;
    own->at_safepoint = true;
    cairn_core_event(p, CL_SAFEPOINT, CL_NO_STEP);
    cairn_status status = agree(p, &nothing, 1); /* a core that is still finished would abandon it */

    if (status == CAIRN_OK && p->self == COORDINATOR) {
        own->level.wanted = CAIRN_LEVEL_SHARED;
        cairn_snapshot_begin(p, "the job has ended, and this is its final snapshot");
    }
    while (status == CAIRN_OK && own->can_snapshot && !own->undecided &&
           (cl_latest(own->core) == latest || cl_attempt(own->core) != 0)) {
        status = cairn_pause(p, &w);
    }
    own->at_safepoint = false;
    cairn_core_event(p, CL_FINISHED, 0);
    return status;
}

static const char *explain_failure(const cairn_process *p, cairn_status status)
{
    if (p->gone > 0) {
        return "a rank is lost";
    }
    if (status != CAIRN_OK) {
        return cairn_status_text(status);
    }
    return p->checkpoint->tentative->is_inconsistent
               ? "before its last safe point, a rank has received a message that was sent after the sender's"
               : "it could not be written or committed";
}

static void report_success(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    char path[CAIRN_PATH_BYTES];
    char step[48] = "";

    if (cairn_config_is_set(CONFIG_RUN) && cairn_rundir_path(path, p->dir, RUNDIR_FINAL, NULL) == CAIRN_OK) {
        (void)cairn_replace_file(path, "", 0, NULL);
    }
    if (own->tentative->id < TENTATIVE_SERVED) {
        (void)snprintf(step, sizeof step, " (step %" PRIu64 ")", own->tentative->id - 1);
    }
    if (!cairn_config_is_set(CONFIG_QUIET)) {
        char dir[CAIRN_PATH_BYTES];

        (void)cairn_shell_quote(dir, sizeof dir, p->dir);
        cairn_notify(CAIRN_NOTE,
                     "final snapshot %" PRIu64 "%s; to extend the run: cairn resume %s --from-finished -- ...",
                     own->stats.last, step, dir);
    }
}

cairn_status cairn_final_snapshot(cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    const tentative *last = own->tentative;

    if (last == NULL || p->stopped || own->captured != NULL) {
        return CAIRN_OK;
    }
    uint64_t facts[FACTS] = {
        [FACT_PASSED] = last->passed,
        [FACT_NOT_PASSED] = ~last->passed,
        [FACT_UNABLE] = !own->can_snapshot || own->undecided || cairn_consensus_over(p),
        [FACT_UNCOPIED] = last->id == 0,
        [FACT_FAILED] = last->cut == NULL || last->cut->dead,
        [FACT_LATEST] = cl_latest(own->core),
    };

    cairn_tentative_stop_holding(p);
    cairn_status status = agree(p, facts, FACTS);
    const char *obstacle = status == CAIRN_OK ? find_obstacle(p, facts) : explain_failure(p, status);

    if (obstacle == NULL) {
        status = run_attempt(p, facts[FACT_LATEST]);
        obstacle = own->stats.last > facts[FACT_LATEST] ? NULL : explain_failure(p, status);
    }
    if (p->self == cairn_coordinator(p) && obstacle == NULL) {
        report_success(p);
    } else if (p->self == cairn_coordinator(p) && status != CAIRN_E_STOPPED) {
        cairn_notify(CAIRN_WARNING, "the final snapshot was NOT taken: %s", obstacle);
    }
    return status == CAIRN_E_TIMEOUT ? status : p->fatal;
}
