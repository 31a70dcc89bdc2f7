#include "command/supervisor/launcher/script.h"

#include "command/supervisor/launcher/container.h"
#include "command/supervisor/launcher/openmpi/archive.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/requeued.h"
#include "foundation/scheduler/scheduler.h"
#include "protocols/snapshot/interval.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* CONFIG_SCRIPT_COMMAND. It has no name, since the environment may hold secrets. */
static int command_file = -1;

/* ---------------------------------------------------------------- the script's command */

static bool has_name(const char *variable, const char *name)
{
    return cairn_starts_with(variable, name) && variable[strlen(name)] == '=';
}

/* With these, a command that is linked with libcairn would join the run, or stop at the end of an
 * earlier allocation. */
static bool is_withheld(const char *variable)
{
    static const char *const names[] = {
#define SETTING(id, name, type, help)
#define INTERNAL(id, name, type, help) name,
#define CLIENT(id, name, type, help)
#include "foundation/rundir/config.def"
#undef SETTING
#undef INTERNAL
#undef CLIENT
    };
    bool found =
        has_name(variable, cairn_config_name(CONFIG_DIR)) || has_name(variable, cairn_config_name(CONFIG_END_TIME));

    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        found = found || has_name(variable, names[i]);
    }
    return found;
}

static void pack_word(cairn_pack *words, const char *word)
{
    cairn_pack_bytes(words, word, strlen(word) + 1);
}

/* A script of `cairn sbatch` counts only the requeues after which it begins again. */
static void pack_environment(cairn_pack *words, char *const *environment, const cairn_run_options *options)
{
    const char *const dir = options->dir;
    const char *const restarts = cairn_scheduler_variable_name(SCHEDULER_RESTARTS);
    const bool counts_own = !options->own_restart && cairn_scheduler_current() == &cairn_slurm &&
                            cairn_rundir_has(dir, RUNDIR_SBATCH_SUBMISSION);
    cairn_requeued requeued;

    for (char *const *variable = environment; *variable != NULL; variable++) {
        if (!is_withheld(*variable) && !(counts_own && has_name(*variable, restarts))) {
            pack_word(words, *variable);
        }
    }
    if (counts_own && cairn_requeued_read(dir, &requeued, NULL) == CAIRN_OK && requeued.count > 0) {
        cairn_pack_printf(words, "%s=%u", restarts, requeued.count);
        cairn_pack_u8(words, 0);
    }
}

/* The script gets the user's environment, and not the companion's. */
static cairn_status write_command(const cairn_run_options *options, const cairn_program *program, cairn_error *error)
{
    /* Only a process with the agent replaces a launcher by its stand-in. */
    const bool is_launcher = cairn_is_launcher_name(cairn_path_base(program->path));
    cairn_pack words = {0};
    size_t count = 0;
    char *const *const environment = options->is_enclosed ? cairn_container_environment(options->container) : environ;

    if (environment == NULL) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "--container: the container does not start, or closes the descriptors above 2");
    }
    while (options->job[count] != NULL) {
        count++;
    }
    cairn_pack_command_head(&words, count + is_launcher, cairn_given_all()->signals);
    if (is_launcher) {
        pack_word(&words, "/usr/bin/env");
    }
    for (size_t i = 0; i < count; i++) {
        pack_word(&words, i == 0 ? program->path : options->job[i]);
    }
    pack_environment(&words, environment, options);
    cairn_close(&command_file);
    errno = ENOMEM;
    const bool is_written = cairn_pack_ok(&words) && (command_file = memfd_create("cairn-script", MFD_CLOEXEC)) >= 0 &&
                            cairn_write_all(command_file, words.data, words.bytes);
    const cairn_status status = is_written ? CAIRN_OK : cairn_fail_errno(error, errno, "the script's command", "store");

    free(words.data);
    return status;
}

int cairn_script_command_file(void)
{
    return command_file;
}

static cairn_status probe(const cairn_run_options *options, const cairn_program *program, cairn_launcher_traits *traits,
                          cairn_error *error)
{
    *traits = (cairn_launcher_traits){.is_local = true};
    const cairn_status status = cairn_archive_probe(program, traits, error);

    return status == CAIRN_OK && options->kind.is_script ? write_command(options, program, error) : status;
}

/* ---------------------------------------------------------------- the companion's environment */

/* The parameters that begin with mca_ tell Open MPI where it is installed. */
static bool is_for_steps(const char *variable)
{
    static const char *const prefixes[] = {"OMPI_MCA_", "PRTE_MCA_",  "PMIX_MCA_",       "OMPI_COMM_WORLD_",
                                           "PMI_",      "PMIX_RANK=", "PMIX_NAMESPACE=", "PMIX_SERVER_",
                                           "PMIX_ID=",  "MPI_LOCAL"};
    bool found = cairn_scheduler_is_seen_by_mpi(variable);

    for (size_t i = 0; i < CAIRN_COUNT_OF(prefixes); i++) {
        found = found || cairn_starts_with(variable, prefixes[i]);
    }
    return found && strstr(variable, "_MCA_mca_base_component_path=") == NULL &&
           !has_name(variable, cairn_scheduler_variable_name(SCHEDULER_END_TIME));
}

/* Steps rely on the script's snapshots, so these are always in DIR. */
static void set_storage(const cairn_run_options *options, cairn_command *command)
{
    const char *const interval = options->interval != NULL ? options->interval : cairn_config_text(CONFIG_INTERVAL);
    cairn_intervals levels;

    cairn_command_unsetenv(command, cairn_config_name(CONFIG_LOCAL));
    cairn_command_unsetenv(command, cairn_config_name(CONFIG_COPIES));
    if (interval != NULL && cairn_intervals_parse(interval, &levels) && (levels.local >= 0 || levels.memory >= 0)) {
        const double seconds = levels.shared >= 0 ? levels.shared : levels.flush;

        cairn_command_setenv(command, cairn_config_name(CONFIG_INTERVAL),
                             levels.shared_auto ? "auto"
                             : seconds >= 0     ? "%.15g"
                                                : "off",
                             seconds);
    }
}

static void name_log(int fd, cairn_config variable, cairn_command *command)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    cairn_command_setenv(command, cairn_config_name(variable), "%s",
                         fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && cairn_proc_fd_path(fd, path) ? path : "");
}

static void set_environment(const cairn_launch_plan *plan, cairn_command *command)
{
    char text[CAIRN_PATH_BYTES];

    for (char **variable = environ; *variable != NULL; variable++) {
        if (is_for_steps(*variable)) {
            (void)snprintf(text, sizeof text, "%.*s", (int)strcspn(*variable, "="), *variable);
            cairn_command_unsetenv(command, text);
        }
    }
    set_storage(plan->options, command);
    if (!plan->options->kind.is_script) { /* a launcher that runs natively has a task instead */
        return;
    }
    /* For the companion, this variable only allows the script to fall back. */
    cairn_command_setenv(command, cairn_config_name(CONFIG_NATIVE), "%s",
                         plan->options->no_native || plan->options->container != NULL ? "" : "1");
    name_log(STDOUT_FILENO, CONFIG_SCRIPT_OUTPUT, command);
    name_log(STDERR_FILENO, CONFIG_SCRIPT_ERRORS, command);
    cairn_command_setenv(command, cairn_config_name(CONFIG_SCRIPT_COMMAND), "/proc/self/fd/%d", command_file);
    cairn_command_setenv(command, cairn_config_name(CONFIG_NO_TERMINAL), "%d",
                         (isatty(STDOUT_FILENO) ? 0 : 1) | (isatty(STDERR_FILENO) ? 0 : 2));
}

static void build(const cairn_launch_plan *plan, const cairn_scratch *scratch, cairn_command *command)
{
    (void)scratch;
    set_environment(plan, command);
    cairn_command_setenv(command, "UCX_MEM_EVENTS", "no"); /* a linked UCX would patch the C library for 0.3 s */
}

static const cairn_launcher no_launcher = {
    .name = "cairn-companion", .is_the_rank = true, .probe = probe, .build = build};

cairn_run_options cairn_script_options(const cairn_run_options *of_run)
{
    cairn_run_options own = *of_run;

    own.cannot_pause = !cairn_launcher_can_pause(of_run->launcher, of_run->hostfile == NULL && !cairn_in_batch_job());
    own.launcher = &no_launcher;
    own.launcher_arguments = NULL;
    own.is_enclosed = of_run->is_enclosed && of_run->container != NULL;
    own.container = own.is_enclosed ? of_run->container : NULL;
    own.hostfile = NULL;
    own.local = NULL;
    own.copies = NULL;
    own.in_place = false;
    own.spares = 0;
    return own;
}
