/* Replaces a launcher by the stand-in (transparent/standin), or refuses it outside a job script.
 * The new process examines its own executable, so it does not matter how that was found and
 * started. A wrapper of the same name runs until it reaches the real launcher.
 *
 * In a script, the commands that change a batch system's jobs are replaced too, so that no rollback
 * repeats them (supervisor/steps/command.h).
 *
 * A container's runtime is replaced by cairn-container (transparent/container). So is a launcher or
 * such a command within a container, which the supervisor could not run.
 *
 * Below a launcher that runs natively, nothing is replaced. */
#include "foundation/base/array.h"
#include "foundation/rundir/steps/native.h"
#include "foundation/scheduler/scheduler.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/standin.h"

#include <cairn/status.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <unistd.h>

typedef enum launcher_kind { NO_LAUNCHER, LAUNCHER, UNSUPPORTED, PROXY, COMMAND, RUNTIME } launcher_kind;

/* The first row that matches counts. A site may have renamed a launcher, such as to srun.real, so a
 * name may have an extension if the library confirms it. */
static const struct launcher {
    const char *name;    /* of the executable */
    const char *library; /* a part of the name of one that it has loaded, or of its own path; or NULL */
    launcher_kind kind;
} launchers[] = {
    {"mpiexec.hydra", NULL, LAUNCHER},
    {"hydra_pmi_proxy", NULL, PROXY}, /* of a Hydra that has another name */
    {"hydra_bstrap_proxy", NULL, PROXY},
    {"mpiexec.gforker", NULL, UNSUPPORTED},
    {"mpirun_rsh", NULL, UNSUPPORTED},
    {"aprun", NULL, UNSUPPORTED},
    {"mpiexec", "/pals/", UNSUPPORTED}, /* Cray's */
    {"mpirun", "/pals/", UNSUPPORTED},
    {"orterun", NULL, LAUNCHER},
    {"prterun", NULL, LAUNCHER},
    {"prte", NULL, LAUNCHER},
    {"orterun", "libopen-rte", LAUNCHER},
    {"mpirun", "libopen-pal", LAUNCHER},
    {"mpiexec", "libopen-pal", LAUNCHER},
    {"mpirun", "libpmix", LAUNCHER},
    {"mpiexec", "libpmix", LAUNCHER},
    {"srun", NULL, LAUNCHER},
    {"srun", "libslurm", LAUNCHER},
    {"sbcast", NULL, COMMAND}, /* standin/broadcast.c */
    {"apptainer", NULL, RUNTIME},
    {"singularity", NULL, RUNTIME},
    {"bwrap", NULL, RUNTIME},
};

static int has_name(struct dl_phdr_info *object, size_t bytes, void *part)
{
    (void)bytes;
    return strstr(basename(object->dlpi_name), part) != NULL;
}

static bool matches(const struct launcher *row, const char *path)
{
    const char *const name = basename(path);
    const size_t stem = strcspn(name, ".");

    if (row->library == NULL) {
        return strcmp(name, row->name) == 0;
    }
    return stem == strlen(row->name) && memcmp(name, row->name, stem) == 0 &&
           (row->library[0] == '/' ? strstr(path, row->library) != NULL
                                   : dl_iterate_phdr(has_name, (void *)(uintptr_t)row->library) != 0);
}

static bool is_refused_by_system(const char *name, const char *subcommand)
{
    const size_t length = strlen(name);

    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        for (const char *const *row = (*system)->refused_launchers; *row != NULL; row++) {
            if (strcspn(*row, " ") == length && strncmp(*row, name, length) == 0 &&
                ((*row)[length] == '\0' || strcmp(*row + length + 1, subcommand) == 0)) {
                return true;
            }
        }
    }
    return false;
}

static launcher_kind kind_of(const char *path, const char *first_argument)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(launchers); i++) {
        if (matches(&launchers[i], path)) {
            return launchers[i].kind;
        }
    }
    if (is_refused_by_system(basename(path), first_argument)) {
        return UNSUPPORTED;
    }
    return cairn_scheduler_find_command(basename(path)) != NULL ? COMMAND : NO_LAUNCHER;
}

/* For qsub and qrsh, -V exports the environment and -h holds the job. */
static bool is_ambiguous(launcher_kind kind, const char *option, int argc)
{
    return strlen(option) == 2 && (kind == COMMAND || (kind == UNSUPPORTED && argc > 2));
}

/* Only the options before the first word that may be the program are examined. */
static bool starts_nothing(launcher_kind kind, int argc, char **argv)
{
    static const char *const queries[] = {"--version", "-version", "-V",    "--help",     "-help",      "-h",
                                          "--usage",   "--info",   "-info", "--mpi=list", "--test-only"};

    for (int i = 1; i < argc && strchr("-0123456789", argv[i][0]) != NULL && strcmp(argv[i], "--") != 0; i++) {
        for (size_t k = 0; k < CAIRN_COUNT_OF(queries); k++) {
            if (strcmp(argv[i], queries[k]) == 0 && !is_ambiguous(kind, argv[i], argc)) {
                return true;
            }
        }
        if (strcmp(argv[i], "--mpi") == 0 && i + 1 < argc && strcmp(argv[i + 1], "list") == 0) {
            return true;
        }
    }
    return false;
}

/* A command that is in no batch system's row always counts. */
static bool changes_jobs(const cairn_scheduler_command *command, char **argv)
{
    if (command == NULL || command->subcommands == NULL) {
        return true;
    }
    for (argv++; *argv != NULL && strncasecmp(*argv, command->query, strlen(*argv)) != 0; argv++) {
        for (const char *const *change = command->subcommands; *change != NULL; change++) {
            if (strncasecmp(*argv, *change, strlen(*argv)) == 0) {
                return true;
            }
        }
    }
    return false;
}

static bool is_replaced(launcher_kind kind, const char *path, int argc, char **argv)
{
    if (kind == RUNTIME) {
        return argc > 1;
    }
    if (kind == LAUNCHER || kind == UNSUPPORTED || kind == PROXY) {
        return argc > 1 && !starts_nothing(kind, argc, argv);
    }
    return kind != NO_LAUNCHER && argc > 0 && cairn_agent_script_dir() != NULL && !starts_nothing(kind, argc, argv) &&
           changes_jobs(cairn_scheduler_find_command(basename(path)), argv);
}

/* It waits for the owner to end the run: a script might ignore an exit status, and continue. */
static _Noreturn void refuse(int exit_status, const char *name, const char *reason)
{
    char text[sizeof cairn_self.control->refusal.text];

    (void)snprintf(text, sizeof text, "%.100s %s", name, reason);
    cairn_agent_end_run(exit_status, text);
}

/* Returns only after a failure. */
static void start_standin(const char *launcher, bool is_supported, char **argv)
{
    static char unsupported[] = CAIRN_NATIVE_LAUNCHER "=1";
    const char *const tools = cairn_self.control->tools;
    char path[sizeof cairn_self.control->tools + sizeof CAIRN_STANDIN_NAME];
    size_t count = 0;

    while (environ != NULL && environ[count] != NULL) {
        count++;
    }
    char **const variables = (char **)calloc(count + 4, sizeof *variables);
    /* The ranks of a joined step inherit the first library. */
    bool is_complete =
        variables != NULL &&
        asprintf(&variables[count], "LD_PRELOAD=%s/libcairn-remote.so:%s/" CAIRN_AGENT_NAME, tools, tools) > 0 &&
        asprintf(&variables[count + 1], CAIRN_STANDIN_LAUNCHER "=%s", launcher) > 0;

    for (size_t i = 0; is_complete && i < count; i++) {
        variables[i] = environ[i];
        is_complete = strncmp(environ[i], "LD_", strlen("LD_")) != 0 ||
                      asprintf(&variables[i], CAIRN_STANDIN_HIDDEN "%s", environ[i]) > 0;
    }
    if (is_complete) {
        variables[count + 2] = is_supported ? NULL : unsupported;
        (void)snprintf(path, sizeof path, "%s/" CAIRN_STANDIN_NAME, tools);
        (void)cairn_exec(SYS_execve, (const long[6]){(long)path, (long)argv, (long)variables});
    }
    free((void *)variables);
}

/* Returns only after a failure. The program then runs as it is, and cannot be saved. */
static void start_container_tool(char *executable, int argc, char **argv)
{
    static char use[] = "replace";
    char path[sizeof cairn_self.control->tools + sizeof CAIRN_CONTAINER_TOOL];
    char **const words = (char **)calloc((size_t)argc + 4, sizeof *words);

    if (words == NULL) {
        return;
    }
    (void)snprintf(path, sizeof path, "%s/" CAIRN_CONTAINER_TOOL, cairn_self.control->tools);
    words[0] = path;
    words[1] = use;
    words[2] = executable;
    memcpy((void *)(words + 3), (const void *)argv, (size_t)argc * sizeof *words);
    (void)cairn_exec(SYS_execve, (const long[6]){(long)path, (long)words, (long)environ});
    free((void *)words);
}

/* Only the script's own call is recorded (rundir/steps/requeued.h). */
static void warn_of_requeue(const cairn_scheduler_command *command, char **argv)
{
    static const char text[] = "a step has called `scontrol requeue`. If that names this job, the step continues "
                               "where it was, and the script does not begin again as it would under sbatch. To "
                               "have it begin again, call scontrol in the script itself";

    while (argv[1] != NULL && argv[1][0] == '-') {
        argv++;
    }
    if (command == NULL || command->subcommands == NULL || argv[1] == NULL || strncasecmp(argv[1], "req", 3) != 0) {
        return;
    }
    cairn_agent_warn(text);
}

bool cairn_agent_belongs_to_script(void)
{
    const cairn_tree_control *const control = cairn_agent_attach();

    return control != NULL && (control->script.dir[0] != '\0' || control->script.is_step);
}

void cairn_agent_note_libcairn(void)
{
    if (cairn_agent_attach() != NULL && !cairn_agent_belongs_to_script()) {
        cairn_self.control->has_wrong_form = true;
        refuse(CAIRN_EXIT_USAGE, program_invocation_short_name,
               "is linked with Cairn, and saves its own state. Start its wrapper with: cairn run --named-state -n N -- "
               "COMMAND");
    }
}

void cairn_agent_need_own_mpi(void)
{
    if (cairn_agent_attach() != NULL) {
        cairn_self.control->needs_own_mpi = true;
    }
}

bool cairn_agent_keeps_own_mpi(void)
{
    return cairn_agent_attach() != NULL && cairn_self.control->commands_keep_mpi != 0;
}

void cairn_agent_note_lone_front(void)
{
    if (cairn_agent_attach() != NULL) {
        cairn_self.control->has_lone_front = true;
    }
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = text; (at = strstr(at, word)) != NULL; at++) {
        if ((at == text || strchr(" /\"'-", at[-1]) != NULL) && strchr(" \"'", at[strlen(word)]) != NULL) {
            return true;
        }
    }
    return false;
}

/* Whether the command has a daemon or another host start processes. A remote shell of any name has
 * the launcher's daemon among its arguments. */
static bool leaves_tree(launcher_kind kind, const char *name, int argc, char **argv)
{
    static const char *const daemons[] = {"orted", "prted", "hydra_pmi_proxy", "hydra_bstrap_proxy", "hnp", "dvm"};

    if (kind == PROXY || strcmp(name, "mpiexec.gforker") == 0 || strcmp(name, "cairn-task") == 0) {
        return false;
    }
    if (kind == UNSUPPORTED || strcmp(name, "ssh") == 0 ||
        (kind == LAUNCHER && strncmp(name, "srun", strlen("srun")) == 0)) {
        return !starts_nothing(kind, argc, argv);
    }
    for (int i = 1; i < argc; i++) {
        for (size_t k = 0; k < CAIRN_COUNT_OF(daemons); k++) {
            if (has_word(argv[i], daemons[k])) {
                return true;
            }
        }
    }
    return false;
}

/* The journal sees nothing of such processes, and must know that before they exist. */
static void note_gap(const char *name)
{
    char path[sizeof cairn_self.control->native_gap];
    char text[200];
    const int bytes = snprintf(text, sizeof text, "%.100s has started processes that Cairn cannot watch\n", name);

    memcpy(path, cairn_self.control->native_gap, sizeof path);
    const long file = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    *basename(path) = '\0';
    const long directory = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC);

    if (CAIRN_SYSTEM_CALL(SYS_write, file, text, bytes) < 0 || CAIRN_SYSTEM_CALL(SYS_fsync, file) < 0) {
        refuse(CAIRN_EXIT_CANNOT_WRITE, name, "cannot start, because the journal in DIR cannot be written");
    }
    (void)CAIRN_SYSTEM_CALL(SYS_fsync, directory); /* not every file system can */
    (void)CAIRN_SYSTEM_CALL(SYS_close, directory);
    (void)CAIRN_SYSTEM_CALL(SYS_close, file);
}

/* The launcher would export the agent, which is the last entry, to hosts or containers that lack it. */
static void withdraw_agent(void)
{
    char *const list = getenv("LD_PRELOAD");
    char *const last = list != NULL ? strrchr(list, ':') : NULL;

    if (last != NULL) {
        *last = '\0';
    } else {
        (void)unsetenv("LD_PRELOAD");
    }
}

/* This is the agent's first constructor, so no snapshot has a launcher before its replacement. */
__attribute__((constructor(101))) static void replace_launcher(int argc, char **argv)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    char path[PATH_MAX];
    const long length = CAIRN_SYSTEM_CALL(SYS_readlinkat, AT_FDCWD, "/proc/self/exe", path, sizeof path - 1);

    path[length > 0 ? length : 0] = '\0';
    const launcher_kind kind = control != NULL ? kind_of(path, argc > 1 ? argv[1] : "") : NO_LAUNCHER;
    if (kind == COMMAND && argc > 1 && control->script.is_step) {
        warn_of_requeue(cairn_scheduler_find_command(basename(path)), argv);
    }
    if (control != NULL && control->native_gap[0] != '\0') {
        if (leaves_tree(kind, basename(path), argc, argv)) {
            note_gap(basename(path));
            withdraw_agent();
        }
        return;
    }
    if (!is_replaced(kind, path, argc, argv)) {
        return;
    }
    if (kind == RUNTIME || cairn_holder_at("/proc/self/ns/mnt") != 0) {
        start_container_tool(path, argc, argv);
        return;
    }
    const char *const name = basename(argv[0]);
    if (control->script.is_step) {
        cairn_agent_need_own_mpi();
        refuse(CAIRN_EXIT_USAGE, name,
               "was called by a rank of another launcher. To have it saved, call it directly, or in a job script");
    }
    if (kind == PROXY) {
        refuse(
            CAIRN_EXIT_USAGE, path,
            "is a launcher that Cairn does not support: use Open MPI's mpirun, Hydra's mpiexec.hydra (MPICH, MVAPICH, "
            "Intel MPI) or Slurm's srun");
    }
    if (control->script.dir[0] == '\0') {
        cairn_self.control->has_wrong_form = true;
        refuse(CAIRN_EXIT_USAGE, name,
               "was called by a rank. A job script runs once, and its launchers become steps: cairn --start-over "
               "COMMAND, without `run` and -n");
    }
    start_standin(path, kind != UNSUPPORTED, argv);
    char reason[200];
    (void)snprintf(reason, sizeof reason, "cannot be replaced by " CAIRN_STANDIN_NAME ": %s", strerror(errno));
    refuse(CAIRN_EXIT_FAILURE, name, reason);
}
