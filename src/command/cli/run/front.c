/* `cairn [OPTIONS] [--] COMMAND [ARGS]`: a transparent run of the command as the user would type it
 * without Cairn. This only completes the settings, and run.c starts the run.
 *
 * `cairn run COMMAND` is the same, unless something asks for ranks. A wrapper can hide its program,
 * so that is a guess: if the job calls MPI_Init, it rolls back and starts again with ranks. */
#include "command/cli/cli.h"
#include "command/cli/common.h"
#include "command/cli/run/default_dir.h"
#include "command/cli/run/detect.h"
#include "command/cli/run/line.h"
#include "command/cli/run/linked.h"
#include "command/cli/run/remember.h"
#include "command/cli/suggest.h"
#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/container.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/translation/typed.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/rank/container_runtime.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/config.h"
#include "protocols/snapshot/interval.h"

#include <ctype.h>
#include <dlfcn.h>
#include <sys/stat.h>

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

/* The process of a program that links Cairn cannot be saved, and need not be. */
static int refuse_linked(run_settings *settings)
{
    const char *const *const job = settings->run.job;
    const char *const *const program = run_program_of(job);
    char path[CAIRN_PATH_BYTES];
    cairn_pack line = {0};

    if (!run_find_program(*program, path) || run_program_links(path) != RUN_LINKS_CAIRN) {
        return RUN_CONTINUE;
    }
    for (const char *const *word = job; run_is_launcher(job) && word + 1 < program; word++) {
        if (strcmp(*word, "-n") == 0 || strcmp(*word, "-np") == 0) {
            cairn_strings_add(&settings->given, "processes=%s", word[1]);
        }
    }
    run_line_of_run(&line, cairn_program_name(), &settings->given, program);
    fprintf(stderr, "cairn: %s is linked with Cairn, and saves its own state. Start it with: %s\n", path,
            cairn_shell_text(&line));
    free(line.data);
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
    if (options->container == NULL || run_detect_mode(options->job, true) == RUN_AS_SCRIPT) {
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

/* Names a given option that a script only passes on to its steps, or returns NULL. */
static const char *option_for_steps(const cairn_run_options *options)
{
    cairn_intervals levels;

    if (options->interval != NULL && cairn_intervals_parse(options->interval, &levels) &&
        (levels.local >= 0 || levels.memory >= 0)) {
        return "an interval for `local` or `memory`";
    }
    if (options->spares > 0) {
        return "--spares";
    }
    if (options->watch != NULL) {
        return "--watch";
    }
    return options->wait_timeout > 0 ? "--wait-timeout" : NULL;
}

static int check_without_ranks(const cairn_run_options *options)
{
    const char *const option = option_for_steps(options);

    if ((option == NULL && options->kill_count == 0) || run_detect_mode(options->job, true) == RUN_AS_SCRIPT) {
        return RUN_CONTINUE;
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        if (options->kills[i].rank > 0) {
            return cairn_cli_usage_error("run", "--kill: there is no rank %u; a command without a launcher is rank 0",
                                         options->kills[i].rank);
        }
    }
    if (option != NULL) {
        fprintf(stderr, "cairn: warning: %s applies only to the ranks of a launcher. Without one, give Cairn -n 1\n",
                option);
    }
    return RUN_CONTINUE;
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
    } else if (form != RUN_FORM_NONE) {
        status = check_without_ranks(options);
    }
    if (status == RUN_CONTINUE && form == RUN_FORM_ENCLOSED) {
        status = run_take_option(settings, run_find_option("enclosed"), NULL);
    }
    return status == RUN_CONTINUE
               ? run_take_option(settings, run_find_option(options->ranks == 0 ? "script" : "transparent"), NULL)
               : status;
}

static int start_in_front(run_settings *settings)
{
    int status = refuse_behind_launcher(settings);

    settings->is_in_front = true;
    settings->complete = choose_mode;
    if (status == RUN_CONTINUE) {
        status = refuse_linked(settings);
    }
    return status == RUN_CONTINUE ? run_start(settings) : status;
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

/* These options choose a mode, place ranks, serve only named state, or come from the batch scripts. */
static bool has_option_for_ranks(const run_settings *settings)
{
    const cairn_run_options *const options = &settings->run;
    bool has = options->ranks > 0;

    for (const char *const *name =
             CAIRN_ARGV("transparent", "script", "undo-files", "no-undo-files", "mpi", "hostfile", "launcher",
                        "mpirun-args", "srun-args", "copies", "survive", "resume-with", "hang-timeout",
                        "final-snapshot", "from", "from-finished", "take-over");
         *name != NULL; name++) {
        has = has || cairn_strings_find(&settings->given, *name) != NULL;
    }
    for (uint32_t i = 0; i < options->kill_count; i++) {
        has = has || options->kills[i].is_percent ||
              (options->kills[i].rank > 0 && run_detect_mode(options->job, true) != RUN_AS_SCRIPT);
    }
    return has;
}

static bool wants_ranks(const run_settings *settings)
{
    const char *const *const job = settings->run.job;
    const bool is_named_rehearsal = cairn_config_is_set(CONFIG_PLAN);
    char companion[CAIRN_PATH_BYTES];

    if (has_option_for_ranks(settings) || is_named_rehearsal || is_in_script() ||
        cairn_companion_find(companion, NULL) != CAIRN_OK || run_has_named_snapshots(settings)) {
        return true;
    }
    if (run_is_launcher(job)) {
        return false;
    }
    const run_links links = run_job_links(job);

    /* Neither the program in a container nor its MPI_Init may be visible. */
    if (links == RUN_LINKS_CAIRN || cairn_is_container_runtime(cairn_path_base(*run_program_of(job)))) {
        return true;
    }
    return (links == RUN_LINKS_MPI || run_shows_ranks(job)) && run_detect_mode(job, true) != RUN_AS_SCRIPT;
}

int cairn_cli_run(int argc, char **argv)
{
    run_settings settings = run_default_settings(&cairn_run_usage);
    int status = run_read_options(&settings, argc, argv, NULL);

    settings.run.job = (const char *const *)argv + optind;
    if (status == RUN_CONTINUE && optind < argc && !wants_ranks(&settings)) {
        run_settings guess = settings;

        guess.may_be_wrapper = !run_is_launcher(guess.run.job);
        status = start_in_front(&guess);
        settings.given = guess.given; /* a refusal may have extended the list */
    }
    if (status == RUN_CONTINUE || status == RUN_WRONG_GUESS) {
        settings.run.has_changed_mode = status == RUN_WRONG_GUESS;
        status = run_start(&settings);
    }
    cairn_strings_free(&settings.given);
    return status;
}
