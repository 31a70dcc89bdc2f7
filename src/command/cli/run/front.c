/* `cairn [OPTIONS] [--] COMMAND [ARGS]`: a transparent run of the command as the user would type it
 * without Cairn, unless it names its state (named.h). This only completes the settings, and run.c starts
 * the run.
 *
 * `cairn run COMMAND`, at the end of this file, starts ranks, and the executable chooses their engine.
 * No script is read, and no job is started twice: a line that leaves its form open is refused. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/run/default_dir.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/line.h"
#include "command/cli/run/linked.h"
#include "command/cli/run/named.h"
#include "command/cli/run/remember.h"
#include "command/cli/suggest.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/container.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/translation/typed.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/given.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"

#include <ctype.h>
#include <dlfcn.h>
#include <sys/stat.h>
#include <unistd.h>

#define LAST_OF_SHELLS 9 /* the highest descriptor that every shell can redirect */

static bool is_assignment(const char *word)
{
    const size_t length = strspn(word, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");

    return length > 0 && word[length] == '=' && !isdigit((unsigned char)word[0]);
}

/* The first word of a command that has no "--" before it. The supervisor diagnoses a path. */
static int check_word(const char *word, const char *const *commands)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    if (cairn_cli_refuse_reserved(word, commands)) {
        return CAIRN_EXIT_USAGE;
    }
    if (strchr(word, '/') != NULL || run_find_program(word, path)) {
        return RUN_CONTINUE;
    }
    if (stat(word, &file) == 0 && S_ISREG(file.st_mode)) {
        fprintf(stderr, "cairn: %s: is not executable (chmod +x fixes that)\n", word);
        return CAIRN_EXIT_USAGE;
    }
    return cairn_cli_no_such_command(word, commands);
}

/* Variables before the command are set by env, so that they are part of the run's arguments. */
static int read_job(cairn_strings *job, char **words, const char *const *commands)
{
    char **name = words;

    for (; *name != NULL && is_assignment(*name); name++) {
        if (cairn_starts_with(*name, "CAIRN_")) {
            fprintf(stderr, "cairn: %s: Cairn's own variables go before the word cairn\n", *name);
            return CAIRN_EXIT_USAGE;
        }
    }
    if (*name == NULL) {
        fprintf(stderr, "cairn: the command is missing: %s [OPTIONS] COMMAND [ARGS] (see %s --help)\n",
                cairn_program_name(), cairn_program_name());
        return CAIRN_EXIT_USAGE;
    }
    if (name != words) {
        cairn_strings_add(job, "env");
    }
    for (char **word = words; *word != NULL; word++) {
        cairn_strings_add(job, "%s", *word);
        if (commands != NULL && strcmp(*word, "--start-over") == 0) {
            fprintf(stderr, "cairn: warning: %s is passed to %s; Cairn's options go directly after the word cairn\n",
                    *word, *name);
        }
    }
    if (job->has_failed || job->items == NULL) {
        fprintf(stderr, "cairn: no memory for the command\n");
        return CAIRN_EXIT_FAILURE;
    }
    if (commands == NULL) {
        return RUN_CONTINUE;
    }
    /* One of the variables may be PATH. */
    return name == words                                ? check_word(*name, commands)
           : cairn_cli_refuse_reserved(*name, commands) ? CAIRN_EXIT_USAGE
                                                        : RUN_CONTINUE;
}

/* In a job script that Cairn runs, this process has the agent (transparent/image/agent). */
static bool is_in_script(void)
{
    const char *(*script_dir)(void) = NULL;

    *(void **)&script_dir = dlsym(RTLD_DEFAULT, "cairn_agent_script_dir");
    return script_dir != NULL && script_dir() != NULL;
}

/* The script's run saves the command already, so it only takes the place of this process. */
static int pass_to_script(const run_settings *settings)
{
    const char *const *const job = settings->run.job;
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (settings->given.count > 0) {
        fprintf(stderr,
                "cairn: this job script runs under Cairn already: give the options to that command, and start ranks "
                "with mpirun\n");
        return CAIRN_EXIT_USAGE;
    }
    (void)cairn_exec(run_find_program(job[0], path) ? path : job[0], (char *const *)job, &error);
    fprintf(stderr, "cairn: %s\n", error.text);
    return CAIRN_EXIT_USAGE;
}

/* Several copies would fight for the default DIR, and none would be a rank of the others' job. */
static int refuse_behind_launcher(const run_settings *settings)
{
    const bool is_hydra = getenv("MPI_LOCALNRANKS") != NULL; /* the shell of `srun --pty` has PMI_SIZE too */
    const char *const size = getenv(is_hydra ? "PMI_SIZE" : "OMPI_COMM_WORLD_SIZE");

    if (settings->run.dir != NULL || size == NULL || cairn_leading_u64(size, 0) <= 1) {
        return RUN_CONTINUE;
    }
    fprintf(stderr, "cairn: a launcher has started %s copies of cairn. Put it first: %s mpirun -n %s %s ...\n", size,
            cairn_program_name(), size, settings->run.job[0]);
    return CAIRN_EXIT_USAGE;
}

static bool runs_without_companion(const char *name)
{
    char path[CAIRN_PATH_BYTES];

    if (!run_find_program(name, path)) {
        return false;
    }
    const cairn_inspection found = cairn_inspect_mpi(path);

    return cairn_companion_static_cure(&found) != NULL;
}

/* Without -n the command runs once, as a job script. An unfinished run keeps its form. */
static run_form choose_form(const cairn_run_options *options)
{
    const run_form continued = run_continued_form(options);

    if (continued != RUN_FORM_NONE && continued != RUN_FORM_SCRIPT) {
        return continued;
    }
    if (runs_without_companion(options->job[0])) {
        return RUN_FORM_RANK;
    }
    if (options->container == NULL || run_is_launcher(options->job)) {
        return RUN_FORM_SCRIPT;
    }
    if (continued == RUN_FORM_SCRIPT) {
        fprintf(stderr, "cairn: warning: the unfinished run continues outside the container, except for its steps. "
                        "--start-over begins anew\n");
        return RUN_FORM_SCRIPT;
    }
    if (cairn_container_environment(options->container) != NULL) {
        return RUN_FORM_ENCLOSED;
    }
    fprintf(stderr, "cairn: warning: a trial could not pass a descriptor into the container, so the command runs as "
                    "with -n 1, and gets a launcher's streams\n");
    return RUN_FORM_RANK;
}

static int choose_mode(run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;
    int status = RUN_CONTINUE;

    if (!settings->script && cairn_typed_launcher(options->job) != NULL) {
        return run_take_option(settings, run_find_option("transparent"), NULL);
    }
    const run_form form = options->ranks == 0 && !settings->script ? choose_form(options) : RUN_FORM_NONE;

    if (form == RUN_FORM_RANK) {
        status = run_take_option(settings, run_find_option("processes"), "1");
    } else if (form == RUN_FORM_ENCLOSED) {
        status = run_take_option(settings, run_find_option("enclosed"), NULL);
    }
    return status == RUN_CONTINUE
               ? run_take_option(settings, run_find_option(options->ranks == 0 ? "script" : "transparent"), NULL)
               : status;
}

/* These say that the job names its state, or have no meaning otherwise. */
static bool has_option_for_named_state(const run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;
    const bool is_from_path = options->from != NULL && options->from[strspn(options->from, "0123456789")] != '\0';

    return settings->named_state || options->undo_files != CAIRN_UNDO_BY_DEFAULT || options->from_finished ||
           is_from_path || cairn_config_is_set(CONFIG_PLAN);
}

/* Whether the line has a redirection such as `3>file`, or `<(COMMAND)`. Other descriptors are seldom meant
 * for the program, and some terminals leave them open. */
static bool has_further_descriptors(const char *const *job)
{
    bool has = false;

    for (int number = STDERR_FILENO + 1; number <= LAST_OF_SHELLS; number++) {
        has = has || cairn_given_find(number) != nullptr;
    }
    for (; *job != nullptr; job++) {
        has = has || strstr(*job, "/dev/fd/") != nullptr;
    }
    return has;
}

/* For named state Cairn calls a launcher itself. That would close `3>file`, and leave out a command such
 * as `timeout` before the user's launcher. And the files of a wrapper would not roll back. Such a line is
 * saved whole, as in a script. An unfinished run keeps its engine. */
static bool must_run_whole(const run_settings *settings)
{
    const char *const *const job = settings->run.job;

    if (has_option_for_named_state(settings)) {
        return false;
    }
    if (run_program_links(*run_program_of(job)) != RUN_LINKS_CAIRN) {
        return run_find_stored(settings) != RUN_STORED_NAMED_STATE;
    }
    if (run_is_launcher(job) || settings->run.ranks > 0) {
        return run_is_launcher(job) && cairn_typed_launcher(job) != job;
    }
    const run_stored stored = run_find_stored(settings);

    return stored == RUN_STORED_SCRIPT || (stored == RUN_STORED_NOTHING && has_further_descriptors(job));
}

static int start_in_front(run_settings *settings)
{
    const int status = refuse_behind_launcher(settings);

    if (status != RUN_CONTINUE) {
        return status;
    }
    if (run_names_state(settings) && !must_run_whole(settings)) {
        settings->is_named_in_front = true;
        return run_start_named(settings);
    }
    settings->is_in_front = true;
    settings->complete = choose_mode;
    return run_start(settings);
}

int cairn_cli_front(int argc, char **argv, const char *const *commands)
{
    run_settings settings = run_default_settings(&cairn_run_usage);
    cairn_strings job = {0};

    cairn_cli_imply_command();
    int status = run_read_options(&settings, argc, argv, NULL);

    if (status == RUN_CONTINUE) {
        const bool is_separated = strcmp(argv[optind - 1], "--") == 0;
        status = read_job(&job, argv + optind, is_separated ? NULL : commands);
    }
    settings.run.job = (const char *const *)job.items;
    if (status == RUN_CONTINUE) {
        status = is_in_script() ? pass_to_script(&settings) : start_in_front(&settings);
    }
    cairn_strings_free(&job);
    cairn_strings_free(&settings.given);
    return status;
}

/* ---------------------------------------------------------------- cairn run */

static int refuse_without_number(const run_settings *settings)
{
    cairn_strings with_number = {0};
    cairn_pack once = {0};
    cairn_pack in_ranks = {0};

    cairn_strings_add(&with_number, "processes=N");
    for (size_t i = 0; i < settings->given.count; i++) {
        cairn_strings_add(&with_number, "%s", settings->given.items[i]);
    }
    run_line_in_front(&once, cairn_program_name(), &settings->given, settings->run.job);
    run_line_of_run(&in_ranks, cairn_program_name(), &with_number, settings->run.job);
    fprintf(stderr,
            "cairn: run: %s links neither MPI nor Cairn, so say how often it is to run\n"
            "  once, as a serial program or a job script: %s\n"
            "  in each of N ranks: %s\n",
            *run_program_of(settings->run.job), cairn_shell_text(&once), cairn_shell_text(&in_ranks));
    free(once.data);
    free(in_ranks.data);
    cairn_strings_free(&with_number);
    return CAIRN_EXIT_USAGE;
}

/* The batch scripts, which give --take-over, mean the tasks of their allocation. The supervisor says
 * what is wrong with a program that does not exist. */
static bool asks_for_ranks(const run_settings *settings, run_links links, run_stored stored)
{
    const cairn_run_options *const options = &settings->run;
    char path[CAIRN_PATH_BYTES];

    if (options->ranks > 0 || stored != RUN_STORED_NOTHING) {
        return options->ranks > 0 || stored != RUN_STORED_SCRIPT;
    }
    return links != RUN_LINKS_NOTHING || options->take_over > 0 || !run_find_program(options->job[0], path);
}

/* Chooses the engine: whether whole processes are saved. With --resume-with nothing is, and the
 * program keeps its own MPI. Within a job script, the launcher of the ranks becomes a step. */
static bool saves_processes(const run_settings *settings, run_links links, run_stored stored)
{
    if (settings->transparent || settings->script) {
        return true;
    }
    if (has_option_for_named_state(settings) || stored == RUN_STORED_NAMED_STATE || is_in_script()) {
        return false;
    }
    if (run_is_launcher(settings->run.job) || stored != RUN_STORED_NOTHING) {
        return true;
    }
    return links != RUN_LINKS_CAIRN && settings->resume_with == NULL;
}

static int start_with(run_settings *settings, const char *option)
{
    const int status = run_take_option(settings, run_find_option(option), NULL);

    return status == RUN_CONTINUE ? run_start(settings) : status;
}

static int start_ranks(run_settings *settings)
{
    const run_links links = run_job_links(settings->run.job);
    const run_stored stored = run_find_stored(settings);
    const bool is_launcher = run_is_launcher(settings->run.job);

    if (is_launcher && !settings->script && !is_in_script() && run_names_state(settings)) {
        return run_start_named(settings);
    }
    if (settings->script || !saves_processes(settings, links, stored)) {
        return run_start(settings);
    }
    if (settings->transparent) {
        const bool is_once = !is_launcher && !asks_for_ranks(settings, links, stored);

        return is_once ? start_with(settings, "script") : run_start(settings);
    }
    if (!is_launcher && asks_for_ranks(settings, links, stored)) {
        return start_with(settings, "transparent");
    }
    return is_launcher || stored == RUN_STORED_SCRIPT ? start_in_front(settings) : refuse_without_number(settings);
}

int cairn_cli_run(int argc, char **argv)
{
    run_settings settings = run_default_settings(&cairn_run_usage);
    int status = run_read_options(&settings, argc, argv, NULL);

    settings.run.job = (const char *const *)argv + optind;
    if (status == RUN_CONTINUE) {
        status = optind < argc ? start_ranks(&settings) : run_start(&settings);
    }
    cairn_strings_free(&settings.given);
    return status;
}
