/* Each `save` is followed by one `continue` or, in a restored program, by one `restore`. No snapshot
 * is taken of a program for which one of these has failed, so a failure never replaces saved work.
 *
 * The hook is the companion's child, outside the tree and the journal. The program runs during every
 * call, and the companion is outside the gate, so that its driver thread sends the heartbeats. */
#include "transparent/companion/hook.h"

#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/closed.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "transparent/companion/native.h"
#include "transparent/companion/risk.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define TIMEOUT_SECONDS 300.0
#define LINE_BYTES      240

/* Exit statuses of `save`. */
#define STATUS_AT_RISK   10 /* the hook has released something that it may be unable to restore */
#define STATUS_ONLY_STOP 11 /* it has done nothing, and would act at a stop */

/* As in a shell. */
#define STATUS_NOT_EXECUTABLE 126
#define STATUS_SIGNAL         128 /* plus its number */

/* Of the present life of the program. */
static struct {
    bool is_prepared;    /* for the next cut */
    bool is_last;        /* that was taken for the last one of a stop */
    bool is_released;    /* `continue` is due */
    bool is_at_risk;     /* `save` has said so */
    bool is_stuck;       /* it has failed, and is repeated before the next attempt */
    bool is_repeating;   /* the last attempt of a stop has met an obstacle for the first time */
    cairn_error refusal; /* of the prepared cut; CAIRN_OK: there is none */
} own;

bool hook_is_on(void)
{
    return cairn_config_is_set(CONFIG_HOOK) && !native_is_on();
}

uint8_t hook_flags(void)
{
    return (own.is_released ? HOOK_CALLED : 0) | (own.is_at_risk ? HOOK_AT_RISK : 0);
}

cairn_status hook_check(const companion *c, cairn_error *error)
{
    if (c->snapshot > 0 && c->saved.hook != 0 && !hook_is_on()) {
        return cairn_fail(error, CAIRN_E_STATE, "a hook has prepared the program for it, so it needs --hook");
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- one call */

/* A restored tree has further keepers. A zombie has no executable. */
static void add_processes(const companion *c, cairn_strings *words)
{
    char executable[CAIRN_PATH_BYTES];
    size_t count = 0;
    pid_t *const pids = cairn_descendants(cairn_tree_keeper(c->program.tree), &count);

    for (size_t i = 0; i < count; i++) {
        const bool is_keeper =
            cairn_proc_program(pids[i], executable) && cairn_starts_with(cairn_path_base(executable), "cairn-keeper");

        if (!is_keeper && !cairn_proc_has_ended(pids[i])) {
            cairn_strings_add(words, "%d", (int)pids[i]);
        }
    }
    free(pids);
}

static const char *read_last_line(int fd, char line[static LINE_BYTES])
{
    const off_t size = lseek(fd, 0, SEEK_END);
    ssize_t bytes = pread(fd, line, LINE_BYTES - 1, size < LINE_BYTES ? 0 : size - (LINE_BYTES - 1));

    while (bytes > 0 && line[bytes - 1] == '\n') {
        bytes--;
    }
    line[bytes > 0 ? bytes : 0] = '\0';
    const char *const newline = strrchr(line, '\n');

    return newline != NULL ? newline + 1 : line;
}

/* Returns as cairn_child_run. The output is no pipe, since the hook may leave a daemon running. */
static int run(const companion *c, const char *event, int output, cairn_error *error)
{
    const char *const hook = cairn_config_text(CONFIG_HOOK);
    const double timeout = cairn_config_number(CONFIG_HOOK_TIMEOUT, TIMEOUT_SECONDS);
    char shipped[CAIRN_PATH_BYTES];
    char awaited[CAIRN_LONG_WAIT_BYTES];
    cairn_strings words = {0};
    cairn_strings variables = {0};
    int status = -1;

    cairn_strings_add(&words, "%s", hook[0] == '/' ? hook : cairn_path_join(shipped, c->tools, "cairn-cuda-hook"));
    cairn_strings_add(&words, "%s", event);
    add_processes(c, &words);
    cairn_strings_add(&variables, "%s=%u", cairn_config_name(CONFIG_HOOK_RANK), c->rank);
    cairn_strings_add(&variables, "%s=%d", cairn_config_name(CONFIG_HOOK_STOP), own.is_last);
    cairn_strings_add(&variables, "%s=%d", cairn_config_name(CONFIG_HOOK_AT_RISK), own.is_at_risk);
    cairn_strings_add(&variables, "%s=%g", cairn_config_name(CONFIG_HOOK_TIMEOUT), timeout);
    (void)snprintf(awaited, sizeof awaited, CAIRN_LONG_WAIT_FOR_HOOK " (%.200s), for up to %g s", hook, timeout);
    if (words.has_failed || variables.has_failed) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    } else {
        const cairn_child child = {.argv = (const char *const *)words.items,
                                   .env = (const char *const *)variables.items,
                                   .fds = {{STDOUT_FILENO, output}, {STDERR_FILENO, output}},
                                   .close_others = true,
                                   .new_session = true,
                                   .default_signals = true,
                                   .death_signal = SIGKILL,
                                   .awaited_in_resume = strcmp(event, "restore") == 0 ? awaited : NULL};

        status = cairn_child_run(&child, false, timeout, NULL, error);
    }
    cairn_strings_free(&words);
    cairn_strings_free(&variables);
    return status;
}

/* Returns the hook's exit status as a shell would, or -1 after a timeout. Unless that is 0, `error`
 * describes it as a failure. */
static int call(const companion *c, const char *event, cairn_error *error)
{
    char line[LINE_BYTES];
    cairn_error cause = {0};
    int output = memfd_create("cairn-hook", MFD_CLOEXEC);

    if (output < 0) {
        (void)cairn_fail(error, CAIRN_E_STATE, "the hook cannot be started: %s", strerror(errno));
        return STATUS_NOT_EXECUTABLE;
    }
    const int status = run(c, event, output, &cause);
    const char *const said = read_last_line(output, line);

    cairn_close(&output);
    if (status >= 0) {
        (void)cairn_fail(&cause, CAIRN_E_STATE, "exit status %d", status);
    }
    CAIRN_DEBUG(DEBUG_SNAPSHOT, "the hook's `%s` has ended (%s) %s", event, cause.text, said);
    (void)cairn_fail(error, CAIRN_E_STATE, "the hook's `%s` has failed (%.200s)%s%s", event, cause.text,
                     said[0] != '\0' ? ": " : "", said);
    return status < 0 && cause.status != CAIRN_E_TIMEOUT ? STATUS_NOT_EXECUTABLE : status;
}

/* ---------------------------------------------------------------- around a snapshot */

static bool is_running(companion *c)
{
    return !c->is_ending && program_observe(c) == PROGRAM_RUNS && c->program.tree != NULL;
}

/* After a failure the program may still finish by itself, so it is left running. */
static void call_continue(companion *c)
{
    own.is_prepared = false;
    own.is_stuck = is_running(c) && call(c, "continue", &own.refusal) != 0;
    own.is_released = own.is_stuck;
}

static void warn_if_stuck(companion *c)
{
    char text[WARNING_BYTES];

    if (own.is_stuck) {
        (void)snprintf(text, sizeof text, "%.500s. It is called again before the next snapshot", own.refusal.text);
        obstacles_warn(c, CAIRN_WARNING, text);
    }
}

static void call_save(companion *c)
{
    const int status = call(c, "save", &own.refusal);
    const bool has_declined = status == STATUS_ONLY_STOP && !own.is_last;

    own.is_released = !has_declined;
    own.is_at_risk = status == STATUS_AT_RISK && own.is_last;
    if (has_declined) {
        (void)cairn_fail(&own.refusal, CAIRN_E_STATE, CAIRN_OBSTACLE_HOOK);
    } else if (status == 0 || (own.is_at_risk && risk_check(c, &own.refusal) == CAIRN_OK)) {
        own.refusal.status = CAIRN_OK;
    }
}

void hook_prepare(void *context, bool is_last)
{
    companion *const c = context;

    if (own.is_prepared && own.is_last == is_last) {
        return;
    }
    hold_release(c); /* the last attempt is over */
    if (own.is_released) {
        call_continue(c);
    }
    own.is_prepared = true;
    own.is_last = is_last;
    own.is_at_risk = false;
    if (own.is_stuck) {
        return;
    }
    own.refusal.status = CAIRN_OK;
    if (is_running(c)) {
        call_save(c);
    }
}

cairn_status hook_admit(companion *c, uint64_t attempt, cairn_error *error)
{
    if (!hook_is_on()) {
        return CAIRN_OK;
    }
    if (!own.is_prepared || own.is_last != cairn_captured_is_last(c->process)) {
        return cairn_fail(error, CAIRN_E_AGAIN, "the hook has not been called yet");
    }
    if (own.refusal.status != CAIRN_OK) {
        *error = own.refusal;
        return error->status;
    }
    return own.is_at_risk ? cairn_closed_mark(c->process->dir, c->process->run, attempt, error) : CAIRN_OK;
}

/* The program runs between `save` and the cut, and may open something then. A stop would not try
 * again by itself. */
void hook_note_obstacle(cairn_error *obstacle)
{
    if (own.is_last && obstacle->status == CAIRN_E_STATE) {
        own.is_repeating = !own.is_repeating;
        obstacle->status = own.is_repeating ? CAIRN_E_AGAIN : CAIRN_E_STATE;
    }
}

void hook_after_cut(void)
{
    own.is_prepared = false;
}

void hook_review(companion *c)
{
    if (own.is_prepared) { /* the attempt may have ended without this rank's cut */
        cairn_enter(c->process);
        own.is_prepared = cairn_captured_is_awaited(c->process);
        cairn_exit_call(c->process);
    }
    if (own.is_released && !own.is_prepared && !own.is_stuck && !c->is_stopped_for_it) {
        call_continue(c);
        warn_if_stuck(c);
    }
}

/* ---------------------------------------------------------------- after a restore */

/* A licence or a server may be back later, so a failure keeps the snapshot unless it was at risk.
 * Nor does it tell against the snapshot if the hook was killed, or has not found a command. */
static void fail_restore(companion *c, int status, const cairn_error *cause)
{
    if (program_observe(c) == PROGRAM_KILLED) { /* the event loop recovers from that */
        return;
    }
    if (status > STATUS_SIGNAL) {
        cairn_notify(CAIRN_WARNING, "rank %u: %s", c->rank, cause->text);
        ending_abort(c);
    }
    if (own.is_at_risk && status < STATUS_NOT_EXECUTABLE) {
        risk_go_back(c, cause);
        ending_abort(c);
    }
    const cairn_ending ending = ending_of_refusal(c, cause);

    ending_declare(c, &ending);
}

/* A rank that a spare has replaced may have died during its `restore`. The note of that wait would
 * make a later stop go without a snapshot. */
static void forget_wait(const companion *c)
{
    char path[CAIRN_PATH_BYTES];

    if (c->rank == 0 && hook_is_on() && cairn_rundir_path(path, c->process->dir, RUNDIR_WAITING, NULL) == CAIRN_OK) {
        (void)unlink(path);
    }
}

void hook_begin(companion *c)
{
    const uint8_t flags = c->snapshot > 0 && c->program.tree != NULL ? c->saved.hook : 0;
    cairn_error error;

    forget_wait(c);
    memset(&own, 0, sizeof own);
    own.is_at_risk = (flags & HOOK_AT_RISK) != 0;
    const int status = flags != 0 ? call(c, "restore", &error) : 0;

    if (status != 0) {
        fail_restore(c, status, &error);
    }
}
