/* Hydra, the mpiexec of MPICH's family, as the launcher. It starts cairn-rank (src/command/rank),
 * which starts the rank. It passes on the whole environment, and binds no rank unless the user
 * asks for that. docs/internals/hydra.md explains the workarounds. */
#include "command/scheduler/job.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/hydra/hosts.h"
#include "foundation/base/fail.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <unistd.h>

#define HOST_OPTIONS "f", "hostfile", "machinefile", "machine", "hosts", "host", "hostlist"

/* Returns the first of these options that the user has given, or NULL. Hydra takes one dash or
 * two. */
static const char *find_option(const cairn_run_options *options, const char *const *names)
{
    char **const words =
        options->launcher_arguments != NULL ? cairn_shell_split_leniently(options->launcher_arguments) : NULL;
    const char *found = NULL;

    for (char **word = words; word != NULL && *word != NULL; word++) {
        const char *const name = *word + strspn(*word, "-");
        const size_t length = strcspn(name, "=");

        for (const char *const *at = names; name != *word && found == NULL && *at != NULL; at++) {
            found = strlen(*at) == length && strncmp(*at, name, length) == 0 ? *at : NULL;
        }
    }
    free(words);
    return found;
}

static bool has_own_hosts(const cairn_run_options *options)
{
    return find_option(options, CAIRN_ARGV(HOST_OPTIONS)) != NULL;
}

static cairn_status check(const cairn_run_options *options, cairn_error *error)
{
    const struct {
        const char *const *names;
        const char *reason;
    } conflicts[] = {
        {CAIRN_ARGV("disable-auto-cleanup"),
         "Hydra would announce a failure by SIGUSR1, which requests a snapshot, and leave the ranks waiting"},
        {CAIRN_ARGV("errfile-pattern", "errfile", "pmi-port"), "Cairn would not learn how the ranks end"},
    };

    for (size_t i = 0; i < sizeof conflicts / sizeof conflicts[0]; i++) {
        const char *const option = find_option(options, conflicts[i].names);

        if (option != NULL) {
            return cairn_fail(error, CAIRN_E_INVALID, "--mpirun-args: -%s does not work with Cairn: %s", option,
                              conflicts[i].reason);
        }
    }
    if (options->hostfile != NULL && has_own_hosts(options)) {
        return cairn_fail(error, CAIRN_E_INVALID, "--hostfile and --mpirun-args both name hosts: Hydra takes one list");
    }
    return cairn_carrier_check(options, error);
}

static cairn_status probe(const cairn_run_options *options, const cairn_program *program, cairn_launcher_traits *traits,
                          cairn_error *error)
{
    (void)program;
    *traits = (cairn_launcher_traits){.is_local = options->hostfile == NULL && !cairn_in_batch_job() &&
                                                  !has_own_hosts(options) && getenv("HYDRA_HOST_FILE") == NULL};
    if (cairn_carrier.hydra[0] == '\0') {
        return cairn_fail(error, CAIRN_E_NOT_FOUND,
                          "the MPI that Cairn was built with has no mpiexec.hydra: use --launcher srun");
    }
    /* One from PATH is used only if that MPI has moved. It may be another MPI's. */
    if (!cairn_find_in_path(cairn_carrier.hydra, traits->path) && !cairn_find_in_path("mpiexec.hydra", traits->path)) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s, which Cairn was built with, is gone, and PATH has none",
                          cairn_carrier.hydra);
    }
    return cairn_find_rank_program(traits->rank_program, error);
}

static bool needs_hostfile(const cairn_launch_plan *plan)
{
    return plan->placement.hostfile[0] != '\0' && !has_own_hosts(plan->options);
}

/* A step has that file already, and a list of names is in Hydra's format. */
static cairn_status prepare(const cairn_launch_plan *plan, cairn_error *error)
{
    return needs_hostfile(plan) && plan->options->layout == NULL ? cairn_hydra_write_hosts(plan, error) : CAIRN_OK;
}

/* The ranks need Cairn's variables, even if the user keeps the others from them. */
static void add_variables(cairn_command *command)
{
    for (cairn_config variable = 0; variable < CONFIG_COUNT; variable++) {
        const char *const name = cairn_config_name(variable);
        const char *const change = cairn_strings_find(&command->environment, name);

        if (cairn_config_is_forwarded(variable) && cairn_command_has_env(command, name)) {
            cairn_command_add(command,
                              CAIRN_ARGV("-genv", name, change != NULL ? change + strlen(name) + 1 : getenv(name)));
        }
    }
}

static void build(const cairn_launch_plan *plan, const cairn_scratch *scratch, cairn_command *command)
{
    char path[CAIRN_PATH_BYTES];

    (void)scratch;
    if (plan->options->allocation.nodes.count > 0) {
        cairn_scheduler_prepare_launcher(SCHEDULER_HYDRA, &command->environment);
    }
    if (find_option(plan->options, CAIRN_ARGV("genvnone", "genvlist", "envnone", "envlist")) != NULL ||
        getenv("HYDRA_ENV") != NULL) {
        add_variables(command);
    }
    if (needs_hostfile(plan)) {
        (void)cairn_rundir_path(path, plan->options->dir, RUNDIR_HOSTS_BY_RANK, NULL);
        cairn_command_add(command, CAIRN_ARGV("-f", path));
    }
    if (plan->options->layout != NULL) { /* the ranks of a step bind themselves */
        cairn_command_add(command, CAIRN_ARGV("-bind-to", "none"));
    }
    if (find_option(plan->options, CAIRN_ARGV("outfile-pattern", "outfile")) == NULL) {
        cairn_command_add(command, CAIRN_ARGV("-outfile-pattern"));
        cairn_strings_add(&command->arguments, "/proc/self/fd/%d", CAIRN_RANKS_OUTPUT_FD);
    }
    cairn_command_add(command, CAIRN_ARGV("-n"));
    cairn_strings_add(&command->arguments, "%u", cairn_plan_ranks(plan));
}

static void reach(const cairn_launch_plan *plan, cairn_command *command)
{
    (void)plan;
    cairn_command_add(command, CAIRN_ARGV("-hosts"));
}

const cairn_launcher cairn_hydra = {
    .name = "mpirun",
    .separates_output = true,
    .takes_no_input = true,
    .needs_own_path = true,
    .wraps_ranks = true,
    .keeps_sigtstp = true,
    .one_per_host = "-ppn 1",
    .check = check,
    .probe = probe,
    .prepare = prepare,
    .build = build,
    .reach = reach,
};
