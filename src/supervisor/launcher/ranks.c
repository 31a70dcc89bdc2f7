/* How many ranks a launch has, where they go, and what the user has told mpirun of that himself. */
#include "rundir/environment.h"
#include "rundir/environment_number.h"
#include "supervisor/run.h"

#include <stdlib.h>
#include <string.h>

/* Under another batch system than Slurm mpirun itself knows the hosts. */
static bool has_allocation(void)
{
    static const char *const names[] = {"SLURM_JOB_ID", "SLURM_JOBID", "PBS_JOBID", "LSB_JOBID", "PE_HOSTFILE"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (getenv(names[i]) != NULL) {
            return true;
        }
    }
    return false;
}

uint32_t cairn_run_slots(const cairn_run_options *options, const char *hostfile)
{
    char line[1024];
    uint32_t slots = 0;
    FILE *file;

    if (hostfile == NULL) {
        const char *tasks = has_allocation() ? getenv("SLURM_NTASKS") : NULL;
        return tasks != NULL ? (uint32_t)strtoul(tasks, NULL, 10) : options->cores;
    }
    file = fopen(hostfile, "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        const char *text = line + strspn(line, " \t"), *given = strstr(line, "slots");
        if (*text == '#' || *text == '\n' || *text == '\0') {
            continue;
        }
        given = given == NULL ? NULL : strchr(given, '=');
        slots += given == NULL ? 1 : (uint32_t)strtoul(given + 1, NULL, 10);
    }
    if (file != NULL) {
        fclose(file);
    }
    return slots;
}

/* Where ranks can be spawned: process/recovery/spawn.c. */
bool cairn_run_has_anchor(const cairn_run *run)
{
    return run->options.in_place && !run->options.srun && run->dialect->spawns &&
           cairn_environment_number(CAIRN_ENV_SPAWNS, 1.0) > 0.0;
}

uint32_t cairn_run_ranks(const cairn_run *run)
{
    return run->options.count + run->options.spares + cairn_run_has_anchor(run);
}

static bool is_in_environment(const char *prefix, const char *name)
{
    char variable[128];

    (void)snprintf(variable, sizeof variable, "%s%s", prefix, name);
    return getenv(variable) != NULL;
}

bool cairn_run_is_chosen(const cairn_run *run, const char *name)
{
    const char *arguments = run->options.mpirun_args;

    return is_in_environment("OMPI_MCA_", name) || is_in_environment(run->dialect->launcher_environment, name) ||
           (arguments != NULL && strstr(arguments, name) != NULL);
}

bool cairn_run_is_local(const cairn_run *run)
{
    const cairn_run_options *options = &run->options;

    return !options->srun && options->hostfile == NULL && !has_allocation() &&
           !is_in_environment(run->dialect->launcher_environment, run->dialect->hostfile) &&
           (options->mpirun_args == NULL || strstr(options->mpirun_args, "host") == NULL);
}
