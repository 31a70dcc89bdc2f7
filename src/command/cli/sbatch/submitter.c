/* Finds the submitter (submitter.h) of this process or of a DIR. `cairn sbatch` always means Slurm.
 * Several systems have a qsub, so `cairn qsub` takes the one in whose job it runs, or else the
 * first that is installed. */
#include "command/cli/sbatch/submitter.h"

static const cairn_scheduler_submitter *chosen;

static bool has_this_job(const cairn_scheduler_submitter *one)
{
    return cairn_scheduler_has_job() && one->system == cairn_scheduler_current();
}

static const cairn_scheduler_submitter *find(const char *command)
{
    for (int pass = 0; pass < 2; pass++) {
        for (const cairn_scheduler_submitter *const *at = cairn_scheduler_submitters; *at != NULL; at++) {
            if (strcmp((*at)->command, command) == 0 && (pass == 0 ? has_this_job(*at) : (*at)->is_installed())) {
                return *at;
            }
        }
    }
    return NULL;
}

const cairn_scheduler_submitter *submitter(void)
{
    for (const cairn_scheduler_submitter *const *at = cairn_scheduler_submitters; chosen == NULL && *at != NULL; at++) {
        if (has_this_job(*at)) {
            return *at;
        }
    }
    return chosen != NULL ? chosen : cairn_scheduler_submitters[0];
}

bool submitter_may_be(const cairn_scheduler_submitter *one)
{
    return one == submitter() || (chosen == NULL && one->is_installed != NULL && one->is_installed());
}

const cairn_scheduler_submitter *submitter_choose(const char *command)
{
    const cairn_scheduler_submitter *const slurm = cairn_scheduler_submitters[0];
    const cairn_scheduler_submitter *const found = strcmp(command, slurm->command) == 0 ? slurm : find(command);

    if (found != NULL) {
        chosen = found;
        cairn_scheduler_choose(found->system);
    }
    return found;
}

const cairn_scheduler_submitter *submitter_of(const char *system)
{
    const cairn_scheduler_submitter *const *at = cairn_scheduler_submitters;

    while (*at != NULL && !fields_equal(system, (*at)->system->key)) {
        at++;
    }
    return *at != NULL ? *at : cairn_scheduler_submitters[0];
}

const char *submitter_command_of(const char *dir)
{
    batch_submission submission = {0};

    (void)FIELDS_READ(dir, &submission, NULL);
    const char *const command = submitter_of(submission.system)->command;

    FIELDS_FREE(&submission);
    return command;
}

const char *submitter_read_job(const char *dir, const char *id, cairn_scheduler_job *job)
{
    batch_queued queued = {0};

    (void)FIELDS_READ(dir, &queued, NULL);
    const cairn_scheduler *const system = submitter_of(queued.system)->system;

    FIELDS_FREE(&queued);
    cairn_scheduler_choose(system);
    const bool has_responded = cairn_scheduler_read_job(id, job);

    cairn_scheduler_choose(chosen != NULL ? chosen->system : NULL);
    return has_responded ? system->name : NULL;
}

cairn_scheduler_start submitter_this_start(void)
{
    const cairn_scheduler_start own = cairn_scheduler_this_start();
    cairn_scheduler_start start = own;

    (void)cairn_scheduler_plain_id(own.id, start.id);
    return start;
}
