/* Slurm's srun as the launcher. The ranks find each other through the plugin of Slurm that
 * the carrier speaks. */
#include "command/scheduler/call.h"
#include "command/scheduler/slurm.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/openmpi/archive.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/paths.h"

static cairn_status check(const cairn_run_options *options, cairn_error *error)
{
    if (cairn_carrier_check(options, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    if (cairn_run_tolerates_failures(options)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s needs --launcher mpirun: under srun one failed rank ends all others, and the job is "
                          "relaunched",
                          options->survive ? "--survive" : "--spares");
    }
    if (options->hostfile != NULL) {
        return cairn_fail(error, CAIRN_E_INVALID, "--launcher srun takes its hosts from Slurm, not from --hostfile");
    }
    if (options->allocation.nodes.count == 0 || cairn_scheduler_current() != &cairn_slurm) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--launcher srun: not in a Slurm allocation (SLURM_JOB_ID is not set)");
    }
    return CAIRN_OK;
}

/* Sites set SLURM_MPI_TYPE for their default MPI. Open MPI takes only a version of PMIx from it. */
static bool has_chosen_plugin(const cairn_run_options *options)
{
    const char *const type = getenv("SLURM_MPI_TYPE");

    return (options->launcher_arguments != NULL && strstr(options->launcher_arguments, "--mpi") != NULL) ||
           (type != NULL && type[0] != '\0' && (cairn_carrier.is_mpich || cairn_starts_with(type, "pmix")));
}

static cairn_status probe(const cairn_run_options *options, const cairn_program *program, cairn_launcher_traits *traits,
                          cairn_error *error)
{
    const cairn_scheduler_call list = {.child = {.argv = CAIRN_ARGV("srun", "--mpi=list")},
                                       .timeout = CAIRN_SCHEDULER_QUERY_SECONDS,
                                       .with_stderr = true};
    char path[CAIRN_PATH_BYTES];
    char *output = NULL;

    *traits = (cairn_launcher_traits){0};
    if (cairn_archive_probe(program, traits, error) != CAIRN_OK) {
        return error->status;
    }
    if (!cairn_find_in_path("srun", path)) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "srun: not found in PATH");
    }
    if (has_chosen_plugin(options)) {
        return CAIRN_OK;
    }
    if (cairn_scheduler_run(&list, &output, error) < 0) {
        return error->status;
    }
    for (const char *const *plugin = cairn_carrier.srun_plugins; *plugin != NULL; plugin++) {
        if (traits->srun_plugin == NULL && cairn_slurm_lists_plugin(output, *plugin)) {
            traits->srun_plugin = *plugin;
        }
    }
    free(output);
    return traits->srun_plugin != NULL
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_NOT_FOUND,
                            "srun has no %s plugin (see `srun --mpi=list`), which %s needs: use --launcher mpirun, or "
                            "choose a plugin with --srun-args --mpi=NAME",
                            cairn_carrier.is_mpich ? cairn_carrier.srun_plugins[0] : "PMIx", cairn_carrier.family);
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
    if (plan->traits->srun_plugin != NULL) {
        cairn_strings_add(&command->arguments, "--mpi=%s", plan->traits->srun_plugin);
    }
    if (plan->program->preload_list != NULL) {
        /* srun would prefer the LD_PRELOAD of its own environment to that of --export. */
        cairn_command_unsetenv(command, "LD_PRELOAD");
        cairn_strings_add(&command->arguments, "--export=ALL,LD_PRELOAD=%s", plan->program->preload_list);
    } else {
        cairn_command_add(command, CAIRN_ARGV("--export=ALL"));
    }
    if (cairn_plan_has_launcher_input(plan)) { /* srun would give it to every task */
        cairn_command_add(command, CAIRN_ARGV("--input=0"));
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
    .keeps_sigtstp = true,
    .has_detached_ranks = true,
    /* The PMIx plugin of Slurm 22.05 sometimes releases ranks from the last fence of MPI_Init
     * before another rank has entered it. That rank crashes on the messages that they send. */
    .spurious_crashes = 3,
    .check = check,
    .probe = probe,
    .build = build,
};
