/* Slurm's srun as the launcher. The ranks find each other through Slurm's PMIx plugin. */
#include "command/supervisor/launcher/launcher.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/paths.h"

static cairn_status check(const cairn_run_options *options, cairn_error *error)
{
    if (cairn_run_tolerates_failures(options)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s needs --launcher mpirun: under srun one failed rank ends all others, and the job is "
                          "relaunched",
                          options->survive ? "--survive" : "--spares");
    }
    if (options->hostfile != NULL) {
        return cairn_fail(error, CAIRN_E_INVALID, "--launcher srun takes its hosts from Slurm, not from --hostfile");
    }
    if (options->allocation.nodes.count == 0) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--launcher srun: not in a Slurm allocation (SLURM_JOB_ID is not set)");
    }
    return CAIRN_OK;
}

static cairn_status probe(const cairn_run_options *options, const cairn_program *program, cairn_launcher_traits *traits,
                          cairn_error *error)
{
    const cairn_child list = {.argv = CAIRN_ARGV("srun", "--mpi=list")};
    char path[CAIRN_PATH_BYTES];
    char *output = NULL;

    (void)options;
    (void)program;
    *traits = (cairn_launcher_traits){0};
    if (!cairn_find_in_path("srun", path)) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "srun: not found in PATH");
    }
    if (cairn_child_run(&list, true, CAIRN_SLURM_TIMEOUT, &output, error) < 0) {
        return error->status;
    }
    const bool has_pmix = cairn_slurm_lists_pmix(output);
    free(output);
    return has_pmix ? CAIRN_OK
                    : cairn_fail(error, CAIRN_E_NOT_FOUND,
                                 "srun has no PMIx plugin (see `srun --mpi=list`), which Open MPI needs: use "
                                 "--launcher mpirun");
}

static void set_environment(cairn_command *command)
{
    /* The layout of the allocation would conflict with that on the hosts that are left. And without
     * SLURM_NO_KILL a lost host ends the whole step, as it should. */
    static const char *const unwanted[] = {"SLURM_NTASKS_PER_NODE", "SLURM_TASKS_PER_NODE", "SLURM_NNODES",
                                           "SLURM_JOB_NUM_NODES",   "SLURM_NTASKS",         "SLURM_NPROCS",
                                           "SLURM_DISTRIBUTION",    "SLURM_NO_KILL"};
    const char *const cpus = getenv("SLURM_CPUS_PER_TASK");

    for (size_t i = 0; i < CAIRN_COUNT_OF(unwanted); i++) {
        cairn_command_unsetenv(command, unwanted[i]);
    }
    /* Since Slurm 22.05 srun does not inherit the allocation's --cpus-per-task. */
    if (cpus != NULL) {
        cairn_command_default_env(command, "SRUN_CPUS_PER_TASK", cpus);
    }
}

static void add_hosts(const cairn_nodelist *hosts, cairn_command *command)
{
    cairn_pack names = {0};

    for (uint32_t i = 0; i < hosts->count; i++) {
        cairn_pack_printf(&names, "%s%s", i > 0 ? "," : "", hosts->names[i]);
    }
    cairn_command_add(command, CAIRN_ARGV("--nodelist", cairn_pack_string(&names)));
    command->arguments.has_failed = command->arguments.has_failed || !cairn_pack_ok(&names);
    free(names.data);
}

/* The ranks of a step have their hosts already, and bind themselves. */
static void add_layout(const cairn_launch_plan *plan, cairn_command *command)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, plan->options->dir, RUNDIR_HOSTS_BY_RANK, NULL);
    cairn_command_setenv(command, "SLURM_HOSTFILE", "%s", path);
    cairn_command_add(command, CAIRN_ARGV("--distribution=arbitrary", "--overcommit", "--cpu-bind=none"));
}

static void build(const cairn_launch_plan *plan, const cairn_scratch *scratch, cairn_command *command)
{
    (void)scratch;
    set_environment(command);
    cairn_command_add(command, CAIRN_ARGV("--mpi=pmix"));
    if (plan->program->preload_list != NULL) {
        /* srun would prefer the LD_PRELOAD of its own environment to that of --export. */
        cairn_command_unsetenv(command, "LD_PRELOAD");
        cairn_strings_add(&command->arguments, "--export=ALL,LD_PRELOAD=%s", plan->program->preload_list);
    } else {
        cairn_command_add(command, CAIRN_ARGV("--export=ALL"));
    }
    cairn_command_add(command, CAIRN_ARGV("--kill-on-bad-exit=1", "--ntasks"));
    cairn_strings_add(&command->arguments, "%u", cairn_plan_ranks(plan));
    if (plan->options->layout != NULL) {
        add_layout(plan, command);
        return;
    }
    cairn_command_add(command, CAIRN_ARGV("--distribution=block"));
    add_hosts(&plan->placement.hosts, command);
    if (cairn_plan_ranks(plan) > plan->placement.slots) {
        cairn_command_add(command, CAIRN_ARGV("--overcommit"));
    }
}

const cairn_launcher cairn_srun = {
    .name = "srun",
    .tasks_are_ranks = true,
    .terminates_gently = true,
    /* The PMIx plugin of Slurm 22.05 sometimes releases ranks from the last fence of MPI_Init
     * before another rank has entered it. That rank crashes on the messages that they send. */
    .spurious_crashes = 3,
    .check = check,
    .probe = probe,
    .build = build,
};
