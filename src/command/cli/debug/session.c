/* Two children: `cairn resume` of the copy, and gdb. The first has a session of its own, so that
 * the terminal and Ctrl-C are gdb's. It writes into a pipe, since Cairn would take a regular file
 * for the run's output. Both end if this process is killed. */
#include "command/cli/debug/debug.h"

#include "command/cli/common.h"
#include "command/cli/rehearse/rehearse.h"
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/string_list.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/debugging.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS       50
#define SIGNAL_STATUS 128 /* as in a shell, plus the signal's number */
#define NOT_FOUND     127

typedef struct child {
    pid_t pid; /* 0: it has ended, with `status` */
    int status;
} child;

static void add_words(cairn_strings *words, const char *const *list)
{
    for (; *list != NULL; list++) {
        cairn_strings_add(words, "%s", *list);
    }
}

/* Frees the words. */
static cairn_status start(cairn_child description, cairn_strings *words, child *started, cairn_error *error)
{
    description.argv = (const char *const *)words->items;
    const cairn_status status = words->has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "no memory for a command line")
                                                  : cairn_child_start(&description, &started->pid, error);

    cairn_strings_free(words);
    return status;
}

static bool has_ended(child *c)
{
    int status = 0;

    if (c->pid > 0 && waitpid(c->pid, &status, WNOHANG) == c->pid) {
        *c = (child){.status = WIFSIGNALED(status) ? SIGNAL_STATUS + WTERMSIG(status) : WEXITSTATUS(status)};
    }
    return c->pid == 0;
}

/* Waits a moment for the job's output, and passes it on unless `to` is negative. Returns whether
 * there was any. */
static bool pass_output(int from, int to)
{
    char text[4096];
    const ssize_t bytes =
        poll(&(struct pollfd){.fd = from, .events = POLLIN}, 1, POLL_MS) > 0 ? read(from, text, sizeof text) : 0;

    if (bytes > 0 && to >= 0) {
        (void)cairn_write_all(to, text, (size_t)bytes);
    }
    return bytes > 0;
}

/* ---------------------------------------------------------------- the job */

/* Nothing may take a rank that gdb holds for failed, or begin anew after its crash. */
static cairn_status start_job(const debug_session *s, int output, child *job, cairn_error *error)
{
    char self[CAIRN_PATH_BYTES];
    cairn_strings words = {0};

    add_words(&words, CAIRN_ARGV("cairn", "resume", s->copy_dir, "--workdir", s->copy_workdir, "--quiet",
                                 "--interval=off", "--restarts=0", "--grace=0", "--hang-timeout=0", "--without=spares",
                                 "--without=copies", "--without=local", "--without=mtbf", "--without=wait-timeout"));
    if (s->from > 0 && s->step == 0) { /* a step finds it in its mark */
        cairn_strings_add(&words, "--from=%" PRIu64, s->from);
    }
    const cairn_child resume = {
        .program = cairn_proc_path(self, getpid(), "exe"),
        .fds = {{STDIN_FILENO, CAIRN_CHILD_NULL}, {STDOUT_FILENO, output}, {STDERR_FILENO, output}},
        .close_others = true,
        .new_session = true,
        .death_signal = SIGTERM};

    return start(resume, &words, job, error);
}

/* ---------------------------------------------------------------- gdb */

static void add_mark(cairn_strings *words, const debug_session *s, cairn_rundir_entry mark)
{
    char path[CAIRN_PATH_BYTES];
    char quoted[CAIRN_SHELL_COMMAND_BYTES];

    (void)cairn_rundir_path(path, s->copy_part, mark, NULL);
    (void)cairn_shell_quote(quoted, sizeof quoted, path);
    cairn_strings_add(words, "-ex");
    cairn_strings_add(words, "shell touch %s", quoted);
}

/* A restored thread waits in the agent, and not on its own stack. So gdb lets each thread in turn
 * return from the snapshot's signal, which leaves it at the instruction where it was saved. */
static void add_gdb(cairn_strings *words, const debug_session *s, const cairn_debuggee *debuggee)
{
    static const char *const to_program[] = {
        "set scheduler-locking on",
        "pipe catch syscall rt_sigreturn | cat >/dev/null",
        "pipe thread apply all continue | cat >/dev/null",
        "delete $bpnum",
        "pipe thread apply all stepi | cat >/dev/null",
        "set scheduler-locking replay",
        "backtrace",
    };

    /* After a new build, gdb would replace the snapshot's executable with the new one. */
    add_words(words, CAIRN_ARGV("gdb", "-q", "-iex", "set sysroot /", "-iex", "set exec-file-mismatch off", "-p"));
    cairn_strings_add(words, "%" PRIu32, debuggee->pid);
    if (debuggee->program[0] != '\0') {
        add_words(words, CAIRN_ARGV("-se", debuggee->program));
    }
    add_mark(words, s, RUNDIR_ATTACHED);
    for (size_t i = 0; i < CAIRN_COUNT_OF(to_program); i++) {
        add_words(words, CAIRN_ARGV("-ex", to_program[i]));
    }
    add_mark(words, s, RUNDIR_PROMPTED);
    add_words(words, (const char *const *)s->gdb_arguments);
}

/* ssh hands its command to a shell, which begins in the home directory. */
static void add_gdb_by_ssh(cairn_strings *words, const debug_session *s, const cairn_debuggee *debuggee)
{
    char here[CAIRN_PATH_BYTES];
    cairn_strings gdb = {0};
    cairn_pack line = {0};

    add_gdb(&gdb, s, debuggee);
    cairn_shell_join(&line, CAIRN_ARGV("cd", getcwd(here, sizeof here) != NULL ? here : "."));
    cairn_pack_printf(&line, "; exec ");
    if (!gdb.has_failed) {
        cairn_shell_join(&line, (const char *const *)gdb.items);
    }
    add_words(words, CAIRN_ARGV("ssh", isatty(STDIN_FILENO) ? "-t" : "-T", debuggee->host, cairn_shell_text(&line)));
    words->has_failed |= gdb.has_failed || !cairn_pack_ok(&line);
    cairn_strings_free(&gdb);
    free(line.data);
}

static cairn_status start_gdb(const debug_session *s, const cairn_debuggee *debuggee, child *gdb, cairn_error *error)
{
    cairn_strings words = {0};

    if (debuggee->place == cairn_place()) {
        add_gdb(&words, s, debuggee);
    } else if (s->is_in_slurm) { /* with --mem=0 it shares the memory of the ranks' step */
        add_words(&words,
                  CAIRN_ARGV("srun", "--overlap", "--nodes=1", "--ntasks=1", "--ntasks-per-node=1", "--mpi=none",
                             "--mem=0", "--nodelist", debuggee->host, isatty(STDIN_FILENO) ? "--pty" : "--unbuffered"));
        add_gdb(&words, s, debuggee);
    } else {
        add_gdb_by_ssh(&words, s, debuggee);
    }
    return start((cairn_child){.death_signal = SIGTERM, .default_signals = true}, &words, gdb, error);
}

/* ---------------------------------------------------------------- their sequence */

static int run_gdb(const debug_session *s, const cairn_debuggee *debuggee, int output)
{
    child gdb = {0};
    cairn_error error;

    fprintf(stderr,
            "cairn: debug: rank %" PRIu32 " is process %" PRIu32 " on %s. All ranks are stopped until you type "
            "`continue`, and `quit` ends them\n",
            s->rank, debuggee->pid, debuggee->host);
    (void)signal(SIGINT, SIG_IGN);
    (void)signal(SIGQUIT, SIG_IGN);
    if (start_gdb(s, debuggee, &gdb, &error) != CAIRN_OK) {
        (void)cairn_cli_fail("debug", &error);
        return NOT_FOUND;
    }
    while (!has_ended(&gdb) && rehearse_caught_signal() == 0) {
        (void)pass_output(output, STDERR_FILENO);
    }
    if (gdb.pid > 0) {
        (void)kill(gdb.pid, SIGTERM);
        (void)cairn_child_wait(gdb.pid);
    }
    return gdb.status;
}

/* Whether Cairn is ending the job for a reason that the user has to learn. */
static bool is_refused(const debug_session *s)
{
    cairn_run_record *record = NULL;
    cairn_ending ending;
    const bool is = cairn_run_record_read(s->copy_part, &record, NULL) == CAIRN_OK &&
                    cairn_ending_read(s->copy_part, record->launches - 1, &ending) && !ending.is_own;

    cairn_run_record_free(record);
    return is;
}

static int follow_job(const debug_session *s, child *job, int output)
{
    cairn_debuggee debuggee;

    while (!cairn_debuggee_read(s->copy_part, &debuggee)) {
        const bool is_over = has_ended(job);

        if (rehearse_caught_signal() != 0) {
            return CAIRN_EXIT_FAILURE;
        }
        if (!pass_output(output, STDERR_FILENO) && is_over) {
            fprintf(stderr, "cairn: debug: the copy cannot be resumed; the run itself is unchanged\n");
            return CAIRN_EXIT_NO_SNAPSHOT;
        }
    }
    if (debuggee.pid == 0) {
        return cairn_cli_usage_error("debug", "rank %" PRIu32 " had ended before the snapshot", s->rank);
    }
    const int status = run_gdb(s, &debuggee, output);

    for (bool waits = is_refused(s); waits && rehearse_caught_signal() == 0;) {
        const bool is_over = has_ended(job);

        waits = pass_output(output, STDERR_FILENO) || !is_over;
    }
    return status;
}

int debug_session_run(const debug_session *s)
{
    int output[2] = {-1, -1};
    child job = {0};
    cairn_error error;

    if (pipe2(output, O_CLOEXEC) != 0) {
        (void)cairn_fail_errno(&error, errno, "a pipe", "create");
        return cairn_cli_fail("debug", &error);
    }
    const int status = start_job(s, output[1], &job, &error) == CAIRN_OK ? follow_job(s, &job, output[0])
                                                                         : cairn_cli_fail("debug", &error);

    if (!has_ended(&job)) {
        (void)kill(job.pid, SIGTERM);
    }
    while (!has_ended(&job)) { /* it would advise the user to resume the copy */
        (void)pass_output(output[0], -1);
    }
    cairn_close(&output[0]);
    cairn_close(&output[1]);
    return status;
}
