#include "command/supervisor/steps/set.h"

#include "command/supervisor/steps/child.h"
#include "command/supervisor/steps/files.h"
#include "command/supervisor/steps/standin.h"
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/signals.h"
#include "foundation/rundir/steps/step.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/epoll.h>
#include <sys/inotify.h>
#include <sys/wait.h>
#include <unistd.h>

#define RETRY_SECONDS  2.0  /* after a snapshot of the script has failed */
#define STABLE_SECONDS 60.0 /* a child that has lived so long does not count against --restarts */
#define SIGNAL_STATUS  128

typedef enum step_state {
    STEP_UNREQUESTED, /* it stays so if the script has rolled back to before its creation */
    STEP_WAITING,
    STEP_RUNNING,
    STEP_ENDED, /* the script may still read its output */
    STEP_FORGOTTEN
} step_state;

typedef struct step {
    uint64_t number;
    step_state state;
    int watch; /* of inotify, until it is requested */
    pid_t child;
    double started;
    uint32_t deaths; /* of its children, in a row */
    bool is_told_to_end;

    /* These describe the current launch of the script. */
    cairn_pid_handle standin;
    bool is_abandoned; /* it had no stand-in when the outstanding snapshot was requested */
    uint64_t outlived; /* steps from this number on were created after its stand-in's end; 0: unknown */
} step;

struct cairn_steps {
    const cairn_run_options *options;
    cairn_console *console;
    double started;
    int events, inotify, notices[2];

    step *of; /* without those that are forgotten, so that old steps cost nothing */
    size_t count, capacity;
    uint64_t next; /* the first number that has no directory */

    pid_t launcher;               /* of the script */
    bool is_restored;             /* the script is known to have run in this launch */
    uint64_t newest_request;      /* the highest step that it has requested in this launch */
    char reply[CAIRN_PATH_BYTES]; /* to the outstanding request for a snapshot; "": there is none */
    double retry_at;

    int stop_signal; /* the last that was sent; 0: none */
    cairn_steps_outcome outcome;
};

static const char *path_of(char path[CAIRN_PATH_BYTES], const cairn_steps *steps, uint64_t number)
{
    (void)cairn_rundir_numbered(path, steps->options->dir, RUNDIR_STEP, number, NULL);
    return path;
}

static bool has_file(const cairn_steps *steps, uint64_t number, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, path_of(path, steps, number), entry, 0, NULL);
    return access(path, F_OK) == 0;
}

static void fail(cairn_steps *steps, uint64_t number, int exit_status)
{
    cairn_steps_outcome *const outcome = &steps->outcome;

    outcome->stopper = outcome->stopper > 0 ? outcome->stopper : number;
    if (outcome->failed == 0 && exit_status != CAIRN_EXIT_STOPPED) {
        outcome->failed = number;
        outcome->exit_status = exit_status;
    }
}

/* ---------------------------------------------------------------- finding requests */

/* The script runs on this host, so inotify works on any file system. Without it the ticks remain. */
static int watch(const cairn_steps *steps, cairn_rundir_entry entry, uint64_t number, uint32_t mask)
{
    char path[CAIRN_PATH_BYTES];

    (void)(number > 0 ? cairn_rundir_numbered(path, steps->options->dir, entry, number, NULL)
                      : cairn_rundir_path(path, steps->options->dir, entry, NULL));
    return inotify_add_watch(steps->inotify, path, mask);
}

static void find_directories(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    for (; access(path_of(path, steps, steps->next), F_OK) == 0; steps->next++) {
        const bool has_ended = has_file(steps, steps->next, RUNDIR_STEP_RESULT);

        if (has_ended && !has_file(steps, steps->next, RUNDIR_STEP_OUTPUT)) {
            continue;
        }
        if (!CAIRN_RESERVE(steps->of, steps->capacity, steps->count + 1)) {
            return;
        }
        if (has_ended) { /* an earlier supervisor may not have got so far */
            cairn_step_discard_state(path);
        }
        steps->of[steps->count++] =
            (step){.number = steps->next,
                   .state = has_ended ? STEP_ENDED : STEP_UNREQUESTED,
                   .watch = has_ended ? -1 : watch(steps, RUNDIR_STEP, steps->next, IN_MOVED_TO)};
    }
}

static void find_requests(cairn_steps *steps)
{
    find_directories(steps);
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state == STEP_UNREQUESTED && has_file(steps, s->number, RUNDIR_STEP_REQUEST)) {
            (void)inotify_rm_watch(steps->inotify, s->watch);
            s->state = STEP_WAITING;
            steps->is_restored = true;
            steps->newest_request = s->number > steps->newest_request ? s->number : steps->newest_request;
        }
    }
}

/* ---------------------------------------------------------------- children */

static void start_children(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state != STEP_WAITING || steps->outcome.stopper > 0) {
            continue;
        }
        s->started = cairn_monotonic();
        if (cairn_step_start(steps->options, path_of(path, steps, s->number), s->started - steps->started,
                             steps->notices[1], &s->child, &error) == CAIRN_OK) {
            s->state = STEP_RUNNING;
        } else {
            cairn_console_print(steps->console, "step %" PRIu64 ": %s", s->number, error.text);
            fail(steps, s->number, CAIRN_EXIT_GAVE_UP);
        }
    }
}

/* Children write whole lines, and the buffer holds all of a pipe. */
static void pass_notices(const cairn_steps *steps)
{
    char data[1 << 16];

    for (ssize_t bytes; (bytes = read(steps->notices[0], data, sizeof data)) > 0;) {
        cairn_console_log(steps->console, data, (size_t)bytes);
        cairn_console_tell_user(steps->console, data, (size_t)bytes);
    }
}

/* The child has told the user already. */
static void note_loss(cairn_steps *steps, const step *s)
{
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};

    if (cairn_run_record_read(path_of(path, steps, s->number), &record, NULL) == CAIRN_OK &&
        cairn_run_events_read(path, record->run, &events, NULL) == CAIRN_OK) {
        const cairn_run_event *const end = cairn_run_events_last(&events, RUN_EVENT_END);

        if (end != NULL && end->warning != NULL) {
            (void)snprintf(steps->outcome.loss, sizeof steps->outcome.loss, "step %" PRIu64 ": %s", s->number,
                           end->warning);
        }
    }
    cairn_run_events_free(&events);
    cairn_run_record_free(record);
}

static void note_death(cairn_steps *steps, step *s, int signal)
{
    char *const loss = steps->outcome.loss;

    s->deaths = cairn_monotonic() - s->started > STABLE_SECONDS ? 1 : s->deaths + 1;
    if (steps->stop_signal != 0) {
        (void)snprintf(loss, sizeof steps->outcome.loss,
                       "step %" PRIu64 ": its supervisor was killed (signal %d), so the last snapshot may be missing",
                       s->number, signal);
        cairn_console_print(steps->console, "WARNING: %s", loss);
        return;
    }
    cairn_console_print(steps->console, "the supervisor of step %" PRIu64 " was killed (signal %d)", s->number, signal);
    if (s->deaths > steps->options->restarts) {
        fail(steps, s->number, CAIRN_EXIT_GAVE_UP);
    }
}

static step *find_child(const cairn_steps *steps, pid_t pid)
{
    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].state == STEP_RUNNING && (pid < 0 || steps->of[i].child == pid)) {
            return &steps->of[i];
        }
    }
    return NULL;
}

void cairn_steps_reaped(cairn_steps *steps, pid_t pid, int wait_status)
{
    step *const s = find_child(steps, pid);
    char path[CAIRN_PATH_BYTES];

    if (s == NULL) {
        return;
    }
    pass_notices(steps);
    s->state = has_file(steps, s->number, RUNDIR_STEP_RESULT) ? STEP_ENDED : STEP_WAITING;
    if (s->state == STEP_ENDED && wait_status != 0) {
        cairn_step_discard_state(path_of(path, steps, s->number));
    } else if (s->state == STEP_WAITING && WIFSIGNALED(wait_status)) {
        note_death(steps, s, WTERMSIG(wait_status));
    } else if (s->state == STEP_WAITING) {
        note_loss(steps, s);
        fail(steps, s->number, wait_status != 0 ? WEXITSTATUS(wait_status) : CAIRN_EXIT_FAILURE);
    }
}

bool cairn_steps_has_child(const cairn_steps *steps, pid_t pid)
{
    return find_child(steps, pid) != NULL;
}

bool cairn_steps_are_running(const cairn_steps *steps)
{
    return find_child(steps, -1) != NULL;
}

static void signal_children(const cairn_steps *steps, int signal)
{
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state == STEP_RUNNING) {
            (void)kill(s->child, signal);
        }
    }
}

void cairn_steps_snapshot(const cairn_steps *steps)
{
    if (steps != NULL) {
        signal_children(steps, SIGUSR1);
    }
}

void cairn_steps_signal(const cairn_steps *steps, int signal)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        if (steps->of[i].state == STEP_RUNNING &&
            cairn_part_signals_append(path_of(path, steps, steps->of[i].number),
                                      (cairn_part_signal){CAIRN_SIGNAL_FROM_OUTSIDE, signal}, &error) != CAIRN_OK) {
            cairn_console_print(steps->console, "warning: signal %d is lost: %s", signal, error.text);
        }
    }
}

void cairn_steps_stop(cairn_steps *steps, bool is_forced)
{
    if (steps != NULL && (steps->stop_signal == 0 || is_forced)) {
        steps->stop_signal = is_forced ? CAIRN_STEP_FORCE : SIGUSR2;
        signal_children(steps, steps->stop_signal);
    }
}

/* ---------------------------------------------------------------- stand-ins that are gone */

static bool has_standin(const cairn_steps *steps, step *s)
{
    return cairn_standin_exists(s->number, steps->launcher, &s->standin);
}

static bool is_unfinished(const step *s)
{
    return (s->state == STEP_WAITING || s->state == STEP_RUNNING) && !s->is_told_to_end;
}

/* A stand-in exits on the result, which is before the step's supervisor does. */
static bool is_abandoned(const cairn_steps *steps, step *s)
{
    return is_unfinished(s) && !has_standin(steps, s) && !has_file(steps, s->number, RUNDIR_STEP_RESULT);
}

static void tell_to_end(const cairn_steps *steps, step *s)
{
    char path[CAIRN_PATH_BYTES];

    s->is_told_to_end = cairn_part_signals_append(path_of(path, steps, s->number),
                                                  (cairn_part_signal){CAIRN_SIGNAL_ENDS, SIGKILL}, NULL) == CAIRN_OK;
}

static void withdraw_request(cairn_steps *steps)
{
    if (steps->reply[0] != '\0') {
        (void)unlink(steps->reply);
        steps->reply[0] = '\0';
    }
}

/* A snapshot of the script serves two purposes. Any reply shows that the script has been restored. And
 * a stand-in that was gone before a committed one began never returns, once that is the floor. */
static void request_snapshot(cairn_steps *steps)
{
    bool is_needed = false;

    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        s->is_abandoned = steps->is_restored && is_abandoned(steps, s);
        is_needed = is_needed || s->is_abandoned || (is_unfinished(s) && !steps->is_restored);
    }
    if (is_needed && cairn_snapshot_request_make(steps->options->dir, steps->reply, NULL) != CAIRN_OK) {
        steps->reply[0] = '\0';
        steps->retry_at = cairn_monotonic() + RETRY_SECONDS;
    }
}

static void take_reply(cairn_steps *steps)
{
    cairn_snapshot_reply reply = {0};

    if (!cairn_snapshot_reply_read(steps->reply, &reply) || reply.result == CAIRN_REPLY_PENDING) {
        return;
    }
    withdraw_request(steps);
    steps->is_restored = true;
    steps->retry_at = reply.result == CAIRN_REPLY_COMMITTED ? 0 : cairn_monotonic() + RETRY_SECONDS;
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (reply.result == CAIRN_REPLY_COMMITTED && s->is_abandoned && is_abandoned(steps, s) &&
            cairn_floor_raise(steps->options->dir, reply.snapshot, NULL) == CAIRN_OK) {
            cairn_console_print(steps->console, "the launcher of step %" PRIu64 " was killed, which ends it",
                                s->number);
            tell_to_end(steps, s);
        }
    }
}

/* A step is requested only when the floor is a snapshot from after its creation. So the request of a
 * step that was created after another's stand-in had ended shows that the latter never returns. */
static void forget_ended(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];
    size_t kept = 0;

    for (size_t i = 0; i < steps->count; i++) {
        if (steps->of[i].state != STEP_ENDED) {
            continue;
        }
        if (steps->of[i].outlived == 0 && !has_standin(steps, &steps->of[i])) {
            find_directories(steps);
            steps->of[i].outlived = steps->next;
        }
        step *const s = &steps->of[i];
        if (s->outlived > 0 && steps->newest_request >= s->outlived && !has_standin(steps, s)) {
            cairn_step_discard_streams(path_of(path, steps, s->number));
            s->state = STEP_FORGOTTEN;
        }
    }
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state != STEP_FORGOTTEN) {
            steps->of[kept++] = *s;
        }
    }
    steps->count = kept;
}

/* ---------------------------------------------------------------- the set */

void cairn_steps_serve(cairn_steps *steps)
{
    _Alignas(struct inotify_event) char events[4096];

    if (steps == NULL) {
        return;
    }
    while (read(steps->inotify, events, sizeof events) > 0) {
    }
    pass_notices(steps);
    if (steps->launcher == 0 || steps->stop_signal != 0) {
        return;
    }
    find_requests(steps);
    if (steps->reply[0] != '\0') {
        take_reply(steps);
    }
    if (steps->is_restored) {
        start_children(steps);
        forget_ended(steps);
    }
    if (steps->reply[0] == '\0' && cairn_monotonic() >= steps->retry_at) {
        request_snapshot(steps);
    }
}

void cairn_steps_set_script(cairn_steps *steps, pid_t launcher)
{
    if (steps == NULL) {
        return;
    }
    if (launcher == 0) {
        find_requests(steps);
    } else {
        (void)watch(steps, RUNDIR_REPLY, 0, IN_CLOSE_WRITE);
    }
    withdraw_request(steps);
    steps->launcher = launcher;
    steps->is_restored = false;
    steps->newest_request = 0;
    steps->retry_at = 0;
    for (size_t i = 0; i < steps->count; i++) {
        step *const s = &steps->of[i];

        s->standin = (cairn_pid_handle){0};
        s->is_abandoned = false;
        s->outlived = 0;
    }
}

void cairn_steps_end(cairn_steps *steps)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; steps != NULL && i < steps->count; i++) {
        step *const s = &steps->of[i];

        if (s->state == STEP_UNREQUESTED || has_file(steps, s->number, RUNDIR_STEP_RESULT)) {
            continue;
        }
        if (is_unfinished(s)) {
            cairn_console_print(steps->console,
                                "warning: the script has ended without waiting for step %" PRIu64 ", which is killed",
                                s->number);
            tell_to_end(steps, s);
        }
        if (s->state == STEP_RUNNING && !s->is_told_to_end) {
            (void)kill(s->child, CAIRN_STEP_FORCE);
        } else if (s->state == STEP_WAITING && cairn_step_result_write(path_of(path, steps, s->number),
                                                                       SIGNAL_STATUS + SIGKILL, NULL) == CAIRN_OK) {
            cairn_step_discard_state(path);
            s->state = STEP_ENDED;
        }
    }
}

struct pollfd cairn_steps_poll(const cairn_steps *steps)
{
    return (struct pollfd){.fd = steps != NULL ? steps->events : -1, .events = POLLIN};
}

cairn_steps_outcome cairn_steps_get_outcome(const cairn_steps *steps)
{
    return steps != NULL ? steps->outcome : (cairn_steps_outcome){0};
}

static cairn_status open_descriptors(cairn_steps *steps, cairn_error *error)
{
    struct epoll_event readable = {.events = EPOLLIN};

    steps->inotify = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    steps->events = epoll_create1(EPOLL_CLOEXEC);
    if (steps->events < 0 || pipe2(steps->notices, O_CLOEXEC) != 0 ||
        fcntl(steps->notices[0], F_SETFL, O_NONBLOCK) != 0 ||
        epoll_ctl(steps->events, EPOLL_CTL_ADD, steps->notices[0], &readable) != 0) {
        return cairn_fail(error, CAIRN_E_IO, "cannot create a pipe for the steps: %s", strerror(errno));
    }
    (void)epoll_ctl(steps->events, EPOLL_CTL_ADD, steps->inotify, &readable);
    return CAIRN_OK;
}

cairn_status cairn_steps_open(cairn_steps **out, const cairn_run_options *options, double started,
                              cairn_console *console, cairn_error *error)
{
    cairn_steps *const steps = calloc(1, sizeof *steps);
    char path[CAIRN_PATH_BYTES];

    if (steps == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the list of steps");
    }
    *steps = (cairn_steps){.options = options, .console = console, .started = started, .notices = {-1, -1}, .next = 1};
    (void)cairn_rundir_path(path, options->dir, RUNDIR_STEPS, NULL);
    cairn_status status = open_descriptors(steps, error);

    status = status == CAIRN_OK ? cairn_make_directories(path, error) : status;
    if (status != CAIRN_OK) {
        cairn_steps_close(steps);
        return status;
    }
    (void)watch(steps, RUNDIR_STEPS, 0, IN_CREATE);
    (void)watch(steps, RUNDIR_SNAPSHOT_REQUESTS, 0, IN_CREATE);
    cairn_steps_set_script(steps, 0);
    *out = steps;
    return CAIRN_OK;
}

/* A finished run may go back only to a snapshot that the user keeps. */
static void discard_streams_if_finished(const cairn_steps *steps)
{
    const char *const dir = steps->options->dir;
    char path[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;

    if (cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && record->finished &&
        !cairn_store_has_kept(dir, record->run)) {
        for (size_t i = 0; i < steps->count; i++) {
            step *const s = &steps->of[i];

            cairn_step_discard_streams(path_of(path, steps, s->number));
        }
    }
    cairn_run_record_free(record);
}

void cairn_steps_close(cairn_steps *steps)
{
    if (steps != NULL) {
        discard_streams_if_finished(steps);
        cairn_close(&steps->events);
        cairn_close(&steps->inotify);
        cairn_close(&steps->notices[0]);
        cairn_close(&steps->notices[1]);
        free(steps->of);
        free(steps);
    }
}
