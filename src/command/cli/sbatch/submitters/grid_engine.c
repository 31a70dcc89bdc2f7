/* `cairn qsub` on Grid Engine (../submitter.h). A job that is requeued keeps its id and its logs,
 * and what depends on it goes on waiting, so a run needs no chain. A requeue is an exit with status
 * 99, or `qmod -rj` under FORBID_RESCHEDULE or after h_rt. Cairn adds -notify, and -r y unless the
 * user gives -r. */
#include "command/scheduler/grid_engine.h"
#include "command/cli/sbatch/submission.h"
#include "command/scheduler/call.h"
#include "command/supervisor/launcher/program.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <strings.h>

#define WARNING "cairn: qsub: warning: "

static const qsub_option options[] = {
    {"-t", QSUB_VALUE, QSUB_FIRST_JOB, "array", NULL},
    {"-tc", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-tcon", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-a", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-dl", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-now", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-h", QSUB_NO_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-hold_jid", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-hold_jid_ad", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-terse", QSUB_NO_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-verify", QSUB_NO_VALUE, QSUB_FIRST_JOB, "test-only", NULL},
    {"-sync", QSUB_YES_OR_NO, QSUB_WITHHELD, "wait", NULL},
    {"-b", QSUB_YES_OR_NO, QSUB_WITHHELD, "binary", NULL},
    {"-shell", QSUB_YES_OR_NO, QSUB_WITHHELD, "uses-shell", NULL},
    {"-help", QSUB_NO_VALUE, QSUB_WITHHELD, "help", NULL},
    {"-S", QSUB_VALUE, QSUB_WITHHELD, "shell", NULL},
    {"-C", QSUB_VALUE, QSUB_EACH_JOB, "prefix", NULL},
    {"-N", QSUB_VALUE, QSUB_EACH_JOB, "job-name", NULL},
    {"-wd", QSUB_VALUE, QSUB_EACH_JOB, "chdir", NULL},
    {"-i", QSUB_VALUE, QSUB_EACH_JOB, "input", NULL},
    {"-o", QSUB_VALUE, QSUB_EACH_JOB, "output", NULL},
    {"-e", QSUB_VALUE, QSUB_EACH_JOB, "error", NULL},
    {"-r", QSUB_YES_OR_NO, QSUB_EACH_JOB, "rerun", NULL},
    {"-notify", QSUB_NO_VALUE, QSUB_EACH_JOB, "notify", NULL},
    {"-l", QSUB_RESOURCES, QSUB_EACH_JOB, "soft-limit", "s_rt"},
    {"-l", QSUB_RESOURCES, QSUB_EACH_JOB, "gpus", "gpu"},
    {"-pe", QSUB_TWO_VALUES, QSUB_EACH_JOB, NULL, NULL},
    {"-adds", QSUB_LIST_ENTRY, QSUB_EACH_JOB, NULL, NULL},
    {"-mods", QSUB_LIST_ENTRY, QSUB_EACH_JOB, NULL, NULL},
    {"-clears", QSUB_TWO_VALUES, QSUB_EACH_JOB, NULL, NULL},
    {"-ckpt", QSUB_VALUE, QSUB_REFUSED, "Cairn takes the job's checkpoints itself", NULL},
    {"-@", QSUB_VALUE, QSUB_REFUSED, "give the options of that file in the script or on the command line", NULL},
    {"-clear", QSUB_NO_VALUE, QSUB_REFUSED, "it must be the script's first directive, on a line of its own", NULL},
    {0},
};

static const qsub_syntax syntax = {
    .directive = "#$",
    .options = options,
    .flags = " -cwd -hard -soft -V ",
    .others = " -ac -ar -A -c -dc -j -jc -js -jsv -m -M -masterq -P -p -pty -q -R -sc -v -w "
              "-clearp -masterl -mbind -par -rdi -rou -si -umask -xd -xdv ", /* these are Univa's */
};

static bool is_installed(void)
{
    char path[CAIRN_PATH_BYTES];

    return cairn_find_in_path("qconf", path);
}

static bool read_cluster(char name[CAIRN_JOB_WORD_BYTES])
{
    char *const master = cairn_scheduler_query(CAIRN_ARGV("qconf", "-sss"));
    const bool has_responded = master != NULL;

    if (has_responded) {
        (void)snprintf(name, CAIRN_JOB_WORD_BYTES, "grid-engine@%.*s", (int)strcspn(master, "/\n"), master);
    }
    free(master);
    return has_responded;
}

/* ---------------------------------------------------------------- submitting */

/* Whether a list in the cluster's configuration has this word, alone or with a true value. As in
 * Grid Engine, case is ignored, and the last such entry counts. */
static bool is_configured(const char *configuration, const char *list, const char *word)
{
    const char *at = configuration != NULL ? strstr(configuration, list) : NULL;
    bool is_set = false;

    while (at != NULL && *at != '\n' && *at != '\0') {
        const size_t length = strcspn(at, " \t,;\\\n");
        char entry[CAIRN_JOB_WORD_BYTES];
        char *value = entry;

        (void)snprintf(entry, sizeof entry, "%.*s", (int)length, at);
        if (strcasecmp(strsep(&value, "="), word) == 0) {
            is_set = value == NULL || value[0] == '1' || strcasecmp(value, "true") == 0;
        }
        if (!cairn_take_text(&at, "\\\n")) {
            at += length > 0 ? length : 1;
        }
    }
    return is_set;
}

static bool is_own_log(const char *pattern, bool is_array)
{
    return pattern == NULL ||
           (strstr(pattern, "$JOB_ID") != NULL && (!is_array || strstr(pattern, "$TASK_ID") != NULL));
}

/* The shell of -S runs only the script, so that its profile is read once, and under Cairn. env
 * starts the wrapper. Shells for single hosts are left to Grid Engine. */
static void take_shell(const char *shell, const char *configuration, batch_submission *submission)
{
    const bool is_plain = strpbrk(shell, ":,$") == NULL;

    cairn_strings_add(&submission->words, "-S");
    cairn_strings_add(&submission->words, "%s", is_plain ? "/usr/bin/env" : shell);
    if (is_plain) {
        FIELDS_SET(submission, shell, "%s", shell);
        submission->is_login_shell = is_configured(configuration, "login_shells", cairn_path_base(shell));
    }
}

static void take_signal(const cairn_strings *seen, batch_submission *submission)
{
    const bool has_soft_limit = request_has(seen, "soft-limit");

    if (!has_soft_limit && !request_has(seen, "notify")) {
        return;
    }
    FIELDS_SET(submission, signal, "B:%s", has_soft_limit ? "USR1" : "USR2");
    FIELDS_EACH(line, submission->script) {
        if (cairn_starts_with(line + strspn(line, " \t"), "trap ") && strstr(line, "USR") != NULL &&
            submission->total_time == NULL) {
            fprintf(stderr,
                    WARNING "the signal of %s is not sent, since the run continues after each time limit. If "
                            "the script needs it to end, give --cairn-total-time\n",
                    has_soft_limit ? "s_rt" : "-notify");
            return;
        }
    }
}

static const char *complete(const cairn_strings *seen, batch_submission *submission)
{
    char *const configuration = cairn_scheduler_query(CAIRN_ARGV("qconf", "-sconf"));
    const bool forbids_exit = is_configured(configuration, "qmaster_params", "FORBID_RESCHEDULE");
    const bool is_array = request_has(seen, "array");

    if (request_has(seen, "shell")) {
        take_shell(request_value(seen, "shell"), configuration, submission);
    }
    free(configuration);
    qsub_add_default(submission, seen, "job-name", "-N", submission->name);
    qsub_add_default(submission, seen, "rerun", "-r", "y");
    take_signal(seen, submission);
    submission->has_own_log =
        is_own_log(request_value(seen, "output"), is_array) && is_own_log(request_value(seen, "error"), is_array);
    if (!fields_equal(request_value(seen, "rerun"), "no")) {
        return NULL;
    }
    if (forbids_exit) {
        return "-r n: this cluster has FORBID_RESCHEDULE, so only a job with -r y can continue after its time limit";
    }
    fprintf(stderr, WARNING "-r n: after the loss of its first host, the run waits for `cairn qsub --resume`\n");
    return NULL;
}

/* Without -notify, qdel kills the job at once. */
static void prepare_call(const batch_submission *submission, cairn_strings *argv, cairn_strings *environment)
{
    (void)submission;
    (void)environment;
    cairn_strings_add(argv, "-notify");
}

/* The colon before a path says that it names no host. */
static void continue_job(const batch_state *state, batch_submission *submission, cairn_strings *words)
{
    const char *const given[][2] = {
        {"-i", state->input}, {"-o", state->output}, {"-e", state->error}, {"-t", state->task}};

    (void)submission;
    for (size_t i = 0; i < sizeof given / sizeof *given; i++) {
        if (given[i][1] != NULL) {
            cairn_strings_add(words, "%s", given[i][0]);
            cairn_strings_add(words, "%s%s", given[i][1][0] == '/' ? ":" : "", given[i][1]);
        }
    }
}

/* "Your job 12 (...", "Your job-array 12.1-4:1 (...", or with -terse only the id. */
static bool parse_submitted(const char *output, char id[CAIRN_JOB_ID_BYTES], char cluster[CAIRN_JOB_WORD_BYTES])
{
    cluster[0] = '\0';
    for (const char *at = output; *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        const bool is_sentence = cairn_take_text(&at, "Your job ") || cairn_take_text(&at, "Your job-array ");
        uint32_t number;

        if (cairn_take_u32(&at, &number) && (is_sentence || strchr("\n", at[strspn(at, ".-:0123456789")]) != NULL)) {
            (void)snprintf(id, CAIRN_JOB_ID_BYTES, "%u", number);
            return true;
        }
    }
    return false;
}

static void cancel(const char *id)
{
    char own[CAIRN_JOB_ID_BYTES];

    (void)cairn_scheduler_request(CAIRN_ARGV("qdel", cairn_scheduler_own_id(id, own)), NULL);
}

/* ---------------------------------------------------------------- in the job */

/* The C shells take -l only as their one option. */
static bool add_shell(const batch_submission *submission, bool names_interpreter, cairn_strings *argv)
{
    char value[CAIRN_PATH_BYTES];
    const char *shell = submission->shell;
    const bool is_login =
        shell != NULL ? submission->is_login_shell : strcmp(grid_engine_setting("use_login_shell", value), "1") == 0;
    const bool is_executed = strcmp(grid_engine_setting("shell_start_mode", value), "unix_behavior") == 0;

    shell = shell != NULL ? shell : grid_engine_setting("shell_path", value);
    if (submission->shell != NULL) {
        (void)setenv("SHELL", shell, 1);
    }
    if (names_interpreter && (is_executed || shell[0] == '\0')) {
        return false;
    }
    cairn_strings_add(argv, "%s", shell[0] != '\0' ? shell : "/bin/sh");
    if (is_login && strstr(cairn_path_base(shell), "csh") == NULL) {
        cairn_strings_add(argv, "-l");
    }
    return true;
}

const cairn_scheduler_submitter cairn_grid_engine_submitter = {
    .system = &cairn_grid_engine,
    .command = "qsub",
    .is_installed = is_installed,
    .read_cluster = read_cluster,
    .syntax = &syntax,
    .complete = complete,
    .prepare_call = prepare_call,
    .continue_job = continue_job,
    .parse_submitted = parse_submitted,
    .list_jobs = grid_engine_list_jobs,
    .cancel = cancel,
    .add_shell = add_shell,
    .stop_signals = 1U << SIGTERM | 1U << SIGUSR1 | 1U << SIGUSR2,
    .rerun_status = GRID_ENGINE_REQUEUE_STATUS,
};
