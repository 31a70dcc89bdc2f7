/* `cairn qsub` on OpenPBS and PBS Professional (../submitter.h). Only operators may requeue a job
 * there, so a run is a chain of jobs (../chain.h). A successor is submitted only at the end of a
 * job, since PBS itself reruns a job whose node is lost. */
#include "command/scheduler/pbs.h"
#include "command/cli/sbatch/dependency.h"
#include "command/cli/sbatch/submission.h"
#include "command/scheduler/call.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/output/file.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"

#include <ctype.h>
#include <unistd.h>

#define WARNING             "cairn: qsub: warning: "
#define STAGES              "PBS would remove these files at the first time limit; copy them in the script"
#define PREDECESSOR_SECONDS 600.0
#define RESOURCE            "Resource_List."
#define KILLED              "=>> PBS: job killed: "
#define EXCEEDED            " exceeded limit "
#define TAIL_BYTES          65536

static const qsub_option options[] = {
    {"-J", QSUB_VALUE, QSUB_FIRST_JOB, "array", NULL},
    {"-a", QSUB_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-h", QSUB_NO_VALUE, QSUB_FIRST_JOB, NULL, NULL},
    {"-z", QSUB_NO_VALUE, QSUB_WITHHELD, "quiet", NULL},
    {"--", QSUB_YES_OR_NO, QSUB_WITHHELD, "binary", NULL},
    {"-C", QSUB_VALUE, QSUB_EACH_JOB, "prefix", NULL},
    {"-N", QSUB_VALUE, QSUB_EACH_JOB, "job-name", NULL},
    {"-o", QSUB_VALUE, QSUB_EACH_JOB, "output", NULL},
    {"-e", QSUB_VALUE, QSUB_EACH_JOB, "error", NULL},
    {"-k", QSUB_VALUE, QSUB_EACH_JOB, "keep", NULL},
    {"-m", QSUB_VALUE, QSUB_EACH_JOB, "mail", NULL},
    {"-r", QSUB_YES_OR_NO, QSUB_EACH_JOB, "rerun", NULL},
    {"-l", QSUB_RESOURCES, QSUB_EACH_JOB, "gpus", "gpu"},
    {"-I", QSUB_NO_VALUE, QSUB_REFUSED, "an interactive job cannot be continued; call `cairn COMMAND` in it", NULL},
    {"-W", QSUB_VALUE, QSUB_FIRST_JOB, "dependency", "depend="},
    {"-W", QSUB_VALUE, QSUB_FIRST_JOB, "throttle", "max_run_subjobs="},
    {"-W", QSUB_YES_OR_NO, QSUB_WITHHELD, "wait", "block="},
    {"-W", QSUB_VALUE, QSUB_REFUSED, STAGES, "stagein="},
    {"-W", QSUB_VALUE, QSUB_REFUSED, STAGES, "stageout="},
    {"-W", QSUB_VALUE, QSUB_REFUSED, "PBS would remove that directory at the first time limit", "sandbox=P"},
    {"-W", QSUB_VALUE, QSUB_REFUSED, "PBS would remove that directory at the first time limit", "sandbox=p"},
    {0},
};

static const qsub_syntax syntax = {
    .directive = "#PBS",
    .options = options,
    .flags = " -f -V -X ",
    .others = " -A -c -j -M -p -P -q -R -S -u -v ",
    .is_posix = true,
};

/* Torque and Slurm have a qsub too. */
static bool is_installed(void)
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV("qsub", "--version"));
    const bool is = output != NULL && strstr(output, "pbs_version") != NULL;

    free(output);
    return is;
}

static bool read_cluster(char name[CAIRN_JOB_WORD_BYTES])
{
    char *const output = cairn_scheduler_query(CAIRN_ARGV("qstat", "-Bf"));
    const char *at = output;
    const bool has_responded = cairn_take_text(&at, "Server: ");

    if (has_responded) {
        (void)snprintf(name, CAIRN_JOB_WORD_BYTES, "pbs@%.*s", (int)strcspn(at, "/\n"), at);
    }
    free(output);
    return has_responded;
}

/* ---------------------------------------------------------------- submitting */

/* Later jobs are submitted in another environment, and must get the same directives. */
static void keep_prefix(batch_submission *submission)
{
    const char *const prefix = getenv(QSUB_PREFIX_VARIABLE);

    if (prefix != NULL) {
        cairn_strings_add(&submission->variables, QSUB_PREFIX_VARIABLE "=%s", prefix);
    } else {
        cairn_strings_add(&submission->variables, QSUB_PREFIX_VARIABLE);
    }
}

static const char *complete(const cairn_strings *seen, batch_submission *submission)
{
    const char *const keep = request_value(seen, "keep");
    const char *const mail = request_value(seen, "mail");
    const char *const array = request_value(seen, "array");
    const char *const dependencies = request_value(seen, "dependency");
    const bool writes_directly = keep != NULL && strchr(keep, 'd') != NULL;

    qsub_add_default(submission, seen, "job-name", "-N", submission->name);
    keep_prefix(submission);
    submission->has_own_log = !writes_directly;
    if (keep != NULL && !writes_directly && strpbrk(keep, "oe") != NULL) {
        fprintf(stderr, WARNING "-k: each job of the run keeps a log under its own id, and the last has all lines\n");
    }
    if (mail != NULL && strpbrk(mail, "be") != NULL) {
        fprintf(stderr, WARNING "-m: each job of the run sends mail, and only the last has the script's status\n");
    }
    if (fields_equal(request_value(seen, "rerun"), "no")) {
        fprintf(stderr, WARNING "-r n: after the loss of a node, the run waits for `cairn qsub --resume`\n");
    }
    if (dependencies != NULL && strstr(dependencies, "afternotok") != NULL) {
        fprintf(stderr, WARNING "afternotok: PBS deletes this job if it awaits a run of `cairn qsub` that another job "
                                "awaits with afterok, and that reaches its time limit\n");
    }
    if (array != NULL && (strchr(array, '%') != NULL || request_has(seen, "throttle"))) {
        fprintf(stderr, WARNING "-J: the limit of simultaneous tasks counts only the first job of each\n");
    }
    return NULL;
}

/* Without -f, qsub leaves a process behind. It takes PBS_O_WORKDIR from PWD. */
static void prepare_call(const batch_submission *submission, cairn_strings *argv, cairn_strings *environment)
{
    cairn_strings_add(argv, "-f");
    if (submission->continues) {
        cairn_strings_add(environment, "PWD=%s", submission->cwd);
    }
}

/* An array must have two tasks, so a plain job continues a task. */
static void continue_job(const batch_state *state, batch_submission *submission, cairn_strings *words)
{
    const char *const logs[][2] = {{"-o", state->output}, {"-e", state->error}};

    for (size_t i = 0; i < sizeof logs / sizeof *logs; i++) {
        if (logs[i][1] != NULL) {
            cairn_strings_add(words, "%s", logs[i][0]);
            cairn_strings_add(words, "%s", logs[i][1]);
        }
    }
    if (state->task != NULL) {
        submission->task = state->task;
    }
}

/* A site's hook may print other lines. */
static bool parse_submitted(const char *output, char id[CAIRN_JOB_ID_BYTES], char cluster[CAIRN_JOB_WORD_BYTES])
{
    cluster[0] = '\0';
    for (const char *at = output; *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        char line[CAIRN_PATH_BYTES];

        (void)snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n"), at);
        if (strchr(line, ' ') == NULL && cairn_scheduler_plain_id(line, id)) {
            return true;
        }
    }
    return false;
}

/* The ids of the user's jobs in these states, one a line, to be freed; or NULL. */
static char *select_jobs(const char *states)
{
    char user[CAIRN_USER_NAME_BYTES];

    return cairn_scheduler_query(CAIRN_ARGV("qselect", "-u", cairn_user_name(user, getuid()), "-s", states));
}

static char *list_jobs(void)
{
    char *const output = select_jobs("BEHQRSTUW");
    char id[CAIRN_JOB_ID_BYTES];
    cairn_pack ids = {0};

    if (output == NULL) {
        return NULL;
    }
    for (char *rest = output, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (cairn_scheduler_plain_id(line, id)) {
            cairn_pack_printf(&ids, "%s\n", id);
        }
    }
    free(output);
    return cairn_pack_string(&ids);
}

/* The id does not show whether it is that of an array. */
static void cancel(const char *id)
{
    char own[CAIRN_JOB_ID_BYTES];

    if (cairn_scheduler_request(CAIRN_ARGV("qdel", cairn_scheduler_own_id(id, own)), NULL) != 0 &&
        strchr(own, '[') == NULL) {
        (void)cairn_text_append(own, sizeof own, "[]");
        (void)cairn_scheduler_request(CAIRN_ARGV("qdel", own), NULL);
    }
}

/* ---------------------------------------------------------------- in the job */

/* The plain jobs that continue a task get its variables. */
static void keep_task(batch_submission *submission)
{
    const char *const array = getenv("PBS_ARRAY_ID");

    if (array != NULL && strchr(cairn_scheduler_this_start().id, '[') != NULL) {
        FIELDS_SET(submission, array_id, "%s", array);
    } else if (submission->array_id != NULL) {
        (void)setenv("PBS_ARRAY_ID", submission->array_id, 1);
    }
    if (submission->task != NULL) {
        (void)setenv("PBS_ARRAY_INDEX", submission->task, 1);
    }
}

/* The job needs PBS's commands, which the submitter's PATH has. No job can depend on a task, so its
 * successor waits here until the task's log has been copied. */
static void enter_job(batch_submission *submission)
{
    const char *const before = submission->follows;
    const double until = cairn_monotonic() + PREDECESSOR_SECONDS;
    char path[CAIRN_PATH_BYTES];
    cairn_scheduler_job job;

    if (!cairn_find_in_path("qstat", path) && getenv("PATH") != NULL && submission->path != NULL &&
        cairn_path_format(path, NULL, "%s:%s", getenv("PATH"), submission->path) == CAIRN_OK) {
        (void)setenv("PATH", path, 1);
    }
    keep_task(submission);
    while (before != NULL && strchr(before, '_') != NULL && cairn_scheduler_read_job(before, &job) && job.is_active &&
           cairn_monotonic() < until) {
        cairn_sleep(1);
    }
}

/* The login shell, which has started the wrapper, would have run such a script itself. */
static bool add_shell(const batch_submission *submission, bool names_interpreter, cairn_strings *argv)
{
    (void)submission;
    if (!names_interpreter) {
        cairn_strings_add(argv, "%s", getenv("SHELL") != NULL ? getenv("SHELL") : "/bin/sh");
    }
    return !names_interpreter;
}

/* In a directory, PBS names the file by the job's id. */
static bool find_log(int fd, char path[CAIRN_PATH_BYTES])
{
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    char *const text = pbs_describe(CAIRN_ARGV(start.id));
    const bool is_found = pbs_attribute(text, fd == STDOUT_FILENO ? "Output_Path" : "Error_Path", path);

    if (is_found && path[strlen(path) - 1] == '/') {
        (void)cairn_text_append(path, CAIRN_PATH_BYTES, "%s.%s", start.id, fd == STDOUT_FILENO ? "OU" : "ER");
    }
    free(text);
    return is_found;
}

/* Finds the last line like "=>> PBS: job killed: mem 2048kb exceeded limit 1024kb". */
static bool find_excess(const char *log, size_t bytes, char excess[CAIRN_JOB_WORD_BYTES])
{
    bool is_found = false;

    for (const char *at = log; (at = memmem(at, bytes - (size_t)(at - log), KILLED, strlen(KILLED))) != NULL;) {
        at += strlen(KILLED);
        const size_t length = strcspn(at, "\n");

        if (memmem(at, length, EXCEEDED, strlen(EXCEEDED)) != NULL) {
            (void)snprintf(excess, CAIRN_JOB_WORD_BYTES, "%.*s", (int)length, at);
            is_found = true;
        }
    }
    return is_found;
}

/* A node ends a job that exceeds a limit without telling the server. It appends the reason to the
 * job's standard error just before the signal. */
static cairn_scheduler_fate explain_signal(char cause[SUBMITTER_CAUSE_BYTES])
{
    char tail[TAIL_BYTES + 1] = "";
    char excess[CAIRN_JOB_WORD_BYTES];

    if (!cairn_output_fd_is_file(STDERR_FILENO)) {
        return FATE_RUNNING;
    }
    int fd = cairn_output_fd_reopen(STDERR_FILENO);
    const uint64_t size = cairn_output_fd_size(fd);
    const ssize_t bytes = cairn_pread_all(fd, tail, TAIL_BYTES, size > TAIL_BYTES ? size - TAIL_BYTES : 0);

    cairn_close(&fd);
    if (bytes <= 0 || !find_excess(tail, (size_t)bytes, excess)) {
        return FATE_RUNNING;
    }
    if (cairn_starts_with(excess, "walltime ") || cairn_starts_with(excess, "cput ")) {
        return FATE_INTERRUPTED;
    }
    (void)snprintf(cause, SUBMITTER_CAUSE_BYTES, "PBS has ended the job (%s), so give it more with -l", excess);
    return FATE_CANCELLED;
}

/* ---------------------------------------------------------------- chains */

static void add_predecessor(const batch_state *state, cairn_strings *words)
{

    if (strchr(state->job, '_') == NULL) {
        cairn_strings_add(words, "-W");
        cairn_strings_add(words, "depend=afterany:%s", state->job);
    }
}

/* The attribute also lists the jobs that wait for this one, which must not be set again. */
static void add_dependent(const char *job, cairn_pack *lines)
{
    char list[CAIRN_PATH_BYTES];
    char name[CAIRN_PATH_BYTES];
    const char *separator = " ";

    if (!pbs_attribute(job, "depend", list) || !pbs_attribute(job, "Job_Name", name)) {
        return;
    }
    cairn_pack_printf(lines, "%.*s", (int)strcspn(job, "\n"), job);
    for (char *rest = list, *group; (group = strsep(&rest, ",")) != NULL;) {
        if (cairn_starts_with(group, "after")) {
            cairn_pack_printf(lines, "%s%s", separator, group);
            separator = ",";
        }
    }
    cairn_pack_printf(lines, "%s %s\n", separator[0] == ' ' ? " " : "", name);
}

static char *list_dependents(bool has_each_task)
{
    char *const held = select_jobs("HW");
    char **const ids = held != NULL ? cairn_shell_split(held) : NULL;
    char *text = NULL;
    cairn_pack lines = {0};

    (void)has_each_task;
    if (ids != NULL) {
        text = ids[0] != NULL ? pbs_describe((const char *const *)ids) : strdup("");
    }
    const bool has_responded = text != NULL;

    for (const char *at = text; at != NULL && (at = strstr(at, PBS_JOB_HEADING)) != NULL;) {
        at += strlen(PBS_JOB_HEADING);
        add_dependent(at, &lines);
    }
    free(held);
    free((void *)ids);
    free(text);
    return has_responded ? cairn_pack_string(&lines) : NULL;
}

/* The list is like "afterok:12.head@head:13[].head@head,afterany:14". */
static bool rewrite(const char *list, void (*change)(dependency *term, void *context), void *context,
                    cairn_pack *result)
{
    dependency term = {0};
    bool is_changed = false;

    for (const char *at = list; *at != '\0';) {
        const int length = (int)strcspn(at, ",:");
        char word[CAIRN_PATH_BYTES];
        char given[CAIRN_JOB_ID_BYTES];

        (void)snprintf(word, sizeof word, "%.*s", length, at);
        if (at == list || at[-1] == ',') {
            (void)snprintf(term.type, sizeof term.type, "%.40s", word);
        } else if (cairn_starts_with(term.type, "after") && strcmp(term.type, "after") != 0 &&
                   cairn_scheduler_plain_id(word, given)) {
            memcpy(term.id, given, sizeof given);
            term.is_array = strstr(word, "[]") != NULL;
            change(&term, context);
            if (strcmp(term.id, given) != 0) {
                is_changed = true;
                (void)cairn_scheduler_own_id(term.id, word);
            }
        }
        cairn_pack_printf(result, "%s%.1s", word, at + length);
        at += length + (at[length] != '\0');
    }
    return is_changed && cairn_pack_string(result) != NULL;
}

static bool set_dependencies(const char *id, const char *list)
{
    cairn_pack attribute = {0};

    cairn_pack_printf(&attribute, "depend=%s", list);
    const bool is_set =
        cairn_pack_string(&attribute) != NULL &&
        cairn_scheduler_request(CAIRN_ARGV("qalter", "-W", (const char *)attribute.data, id), NULL) == 0;

    free(attribute.data);
    return is_set;
}

static bool has_afterok(const char *list, const char *id)
{
    char plain[CAIRN_JOB_ID_BYTES];
    char word[CAIRN_JOB_ID_BYTES];

    for (const char *at = strstr(list, "afterok:"); at != NULL && *at != ',' && *at != '\0'; at += *at == ':') {
        (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(at, ",:"), at);
        if (cairn_scheduler_plain_id(word, plain) && strcmp(plain, id) == 0) {
            return true;
        }
        at += strcspn(at, ",:");
    }
    return false;
}

/* Whether each job in "ID:ID" that exists has ceased to wait for the success of job `id`. */
static bool have_moved(char *dependents, const char *id)
{
    char list[CAIRN_PATH_BYTES];
    bool have = true;

    for (char *dependent; have && (dependent = strsep(&dependents, ":")) != NULL;) {
        dependent[strcspn(dependent, "@")] = '\0';
        char *const text = pbs_describe(CAIRN_ARGV(dependent));

        have = text != NULL && (text[0] == '\0' || (pbs_attribute(text, "depend", list) && !has_afterok(list, id)));
        free(text);
    }
    return have;
}

/* After qalter has given a job another predecessor, the former one still deletes it: with afterok
 * if it fails, and with afternotok if it succeeds. So a job that others have awaited with afterok
 * exits with 0, unless that would start one of them. A task has the dependents of its array. */
static int status_of_link(void)
{
    const char *const array = getenv("PBS_ARRAY_ID");
    const cairn_scheduler_start start = cairn_scheduler_this_start();
    char *const text = pbs_describe(CAIRN_ARGV(array != NULL && strchr(start.id, '[') != NULL ? array : start.id));
    char list[CAIRN_PATH_BYTES];
    char id[CAIRN_JOB_ID_BYTES];
    char *const group = pbs_attribute(text, "depend", list) ? strstr(list, "beforeok:") : NULL;

    free(text);
    if (group == NULL) {
        return CAIRN_EXIT_STOPPED;
    }
    group[strcspn(group, ",")] = '\0';
    (void)snprintf(id, sizeof id, "%.*s", (int)strspn(start.id, "0123456789"), start.id);
    return have_moved(group + strlen("beforeok:"), id) ? CAIRN_EXIT_OK : CAIRN_EXIT_STOPPED;
}

/* All tasks of an array have the same options. */
static void read_any_task(const char *dir, batch_submission *submission)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, dir) {
        if (FIELDS_READ(cairn_path_join(path, dir, entry.name), submission, NULL) == CAIRN_OK) {
            return;
        }
    }
}

/* The server and its hooks add resources that a user may not request. */
static bool is_requested(const cairn_strings *texts, const char *name)
{
    char request[CAIRN_JOB_WORD_BYTES + 1];

    (void)snprintf(request, sizeof request, "%s=", name);
    FIELDS_EACH(text, *texts) {
        if (strstr(text, request) != NULL) {
            return true;
        }
    }
    return false;
}

/* Whether a resource is an amount, a placement or a licence, none of which the gate needs. */
static bool is_for_work(const char *name, const char *value)
{
    for (const char *const *known = CAIRN_ARGV("select", "place", "nodes", "host", "vnode", "software"); *known != NULL;
         known++) {
        if (strcmp(name, *known) == 0) {
            return true;
        }
    }
    return isdigit((unsigned char)value[0]) || strstr(name, "gpu") != NULL;
}

/* Sites choose a job's file systems by resources of their own, such as storage=scratch/a. */
static void add_site_resources(const char *job, const char *dir, cairn_strings *words)
{
    batch_submission submission = {0};
    char attribute[CAIRN_JOB_WORD_BYTES];
    char value[CAIRN_PATH_BYTES];
    const char *const name = attribute + strlen(RESOURCE);

    read_any_task(dir, &submission);
    for (const char *at = job; at != NULL && (at = strstr(at, RESOURCE)) != NULL; at++) {
        (void)snprintf(attribute, sizeof attribute, "%.*s", (int)strcspn(at, " "), at);
        const bool is_users = is_requested(&submission.header, name) || is_requested(&submission.words, name);

        if (pbs_attribute(job, attribute, value) && is_users && !is_for_work(name, value)) {
            const char *const quote = strchr(value, ',') != NULL && strpbrk(value, "'\"") == NULL ? "\"" : "";

            cairn_strings_add(words, "-l%s=%s%s%s", name, quote, value, quote);
        }
    }
    FIELDS_FREE(&submission);
}

/* The job's own queue may take jobs only from the routing queue to which it was submitted. A
 * command gets no login shell, and so needs this PATH. */
static bool submit_gate(const char *name, const char *dir, const char *array, const char *after,
                        char id[CAIRN_JOB_ID_BYTES])
{
    char *const text = pbs_describe(CAIRN_ARGV(cairn_scheduler_this_start().id));
    char account[CAIRN_PATH_BYTES];
    char project[CAIRN_PATH_BYTES];
    char cairn[CAIRN_PATH_BYTES] = "cairn";
    cairn_strings words = {0};
    char *output = NULL;

    cairn_strings_add(&words, "qsub");
    cairn_strings_add(&words, "-Wdepend=afterany:%s%s", after, strcmp(after, array) == 0 ? "[]" : "");
    const char *const shared[][2] = {{"-q", getenv("PBS_O_QUEUE")},
                                     {"-A", pbs_attribute(text, "Account_Name", account) ? account : NULL},
                                     {"-P", pbs_attribute(text, "project", project) ? project : NULL}};
    for (size_t i = 0; i < sizeof shared / sizeof *shared; i++) {
        if (shared[i][1] != NULL) {
            cairn_strings_add(&words, "%s%s", shared[i][0], shared[i][1]);
        }
    }
    add_site_resources(text, dir, &words);
    (void)cairn_proc_program(0, cairn);
    for (const char *const *word = CAIRN_ARGV("-f", "-V", "-N", name, "-lwalltime=30:00", "-joe", "-o/dev/null", "--",
                                              cairn, "slurm-job", "gate", dir, array);
         *word != NULL; word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    const bool is_submitted = !words.has_failed &&
                              cairn_scheduler_request((const char *const *)words.items, &output) == 0 &&
                              parse_submitted(output, id, account);

    free(text);
    free(output);
    cairn_strings_free(&words);
    return is_submitted;
}

static const submitter_chains chains = {
    .is_only_way = true,
    .add_predecessor = add_predecessor,
    .list_dependents = list_dependents,
    .rewrite = rewrite,
    .set_dependencies = set_dependencies,
    .submit_gate = submit_gate,
    .status_of_link = status_of_link,
};

const cairn_scheduler_submitter cairn_pbs_submitter = {
    .system = &cairn_pbs,
    .command = "qsub",
    .is_installed = is_installed,
    .read_cluster = read_cluster,
    .syntax = &syntax,
    .complete = complete,
    .prepare_call = prepare_call,
    .continue_job = continue_job,
    .parse_submitted = parse_submitted,
    .list_jobs = list_jobs,
    .cancel = cancel,
    .chains = &chains,
    .enter_job = enter_job,
    .explain_signal = explain_signal,
    .add_shell = add_shell,
    .find_log = find_log,
    .stop_signals = 1U << SIGTERM,
};
