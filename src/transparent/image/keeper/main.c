/* cairn-keeper: the parent of a tree's program, and of every process of the tree that loses its
 * own. It sends its owner a byte when the program has started, when it has ended and when a process
 * was killed. When the owner's end of the socket closes, it kills the tree.
 *
 * For a tree in namespaces, one keeper inside and one outside share this work (namespace.h). */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/suspend.h"
#include "foundation/os/proc.h"
#include "foundation/os/signal_state.h"
#include "foundation/os/time.h"
#include "transparent/image/bare/bare.h"
#include "transparent/image/control.h"
#include "transparent/image/introduce.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/keeper/broker.h"
#include "transparent/image/keeper/namespace.h"
#include "transparent/image/keeper/trace.h"
#include "transparent/image/sent.h"
#include "transparent/image/shield.h"
#include "transparent/image/terminal.h"
#include "transparent/image/time_limit.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Between two looks at the owner. */
#define RUNNING_MS   1000
#define SUSPENDED_MS 50

typedef struct keeper {
    cairn_tree_control *control;
    int signals;
    int broker;             /* or -1 */
    pid_t first;            /* as cairn_namespace_enter has returned it */
    cairn_child_fd *places; /* the further descriptors of the program, and its closed streams */
    size_t place_count;
} keeper;

static bool is_inside(const keeper *self)
{
    return self->first == 0;
}

static bool is_outside(const keeper *self)
{
    return self->first > 0;
}

/* A byte that does not fit is not missed, because the socket is readable then. */
static void notify_owner(void)
{
    (void)send(CAIRN_KEEPER_SOCKET, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Returns the arguments, NULL, the environment and NULL in one array, and sets *environment. */
static char **split_command(char *text, size_t bytes, char ***environment)
{
    const size_t arguments = cairn_leading_u64(text, 0);
    size_t count = 0;

    for (size_t i = 0; i < bytes; i++) {
        count += text[i] == '\0';
    }
    char **words = arguments > 0 && arguments < count ? calloc(count + 1, sizeof *words) : NULL;
    if (words == NULL) {
        return NULL;
    }
    for (size_t i = 0; i + 1 < count; i++) {
        text += strlen(text) + 1;
        words[i + (i >= arguments)] = text;
    }
    *environment = words + arguments + 1;
    return words;
}

static int before_exec(void *context)
{
    const cairn_signal_state *const signals = context;

    for (int number = 1; number < NSIG; number++) {
        if ((signals->ignored & CAIRN_SIGNAL_BIT(number)) != 0) {
            (void)signal(number, SIG_IGN);
        }
    }
    cairn_introduce(false); /* for a program that has no agent */
    (void)setpgid(0, 0);
    (void)tcsetpgrp(CAIRN_KEEPER_TERMINAL, getpgrp());
    return 0;
}

/* A batch system's signal must not kill the new process before it can filter that. The loader of a
 * restore keeps all signals blocked. */
static sigset_t first_mask(const cairn_tree_control *control, char *const *argv, uint64_t inherited)
{
    sigset_t mask;

    (void)sigemptyset(&mask);
    mask.__val[0] = inherited;
    if (control->program != 0) {
        (void)sigfillset(&mask);
    } else if (argv != NULL && cairn_shield_applies(control, argv[0], true)) {
        mask.__val[0] |= CAIRN_SHIELD;
    }
    return mask;
}

/* The first agent of a launch notes the settings that the program inherits (agent/settings.c). A
 * static program gets its agent too late for that. */
static void note_settings(const cairn_tree_control *control, char *const *argv)
{
    char path[CAIRN_PATH_BYTES];
    sigset_t all;
    pid_t pid = 0;

    if (!CAIRN_BARE_IS_PORTED || control->program != 0 || argv == NULL || !cairn_is_static(argv[0], true)) {
        return;
    }
    (void)sigfillset(&all);
    const cairn_child child = {.argv = CAIRN_ARGV(cairn_path_join(path, control->tools, CAIRN_BARE_NAME)),
                               .blocked = &all};

    if (cairn_child_start(&child, &pid, NULL) == CAIRN_OK) {
        (void)cairn_child_wait(pid);
    }
}

/* The program leads a process group, as under mpirun. Returns an errno, or 0. */
static int start_program(const keeper *self)
{
    cairn_tree_control *const control = self->control;
    char **const own_environment = environ;
    char *text = NULL;
    size_t bytes = 0;
    pid_t pid = 0;

    if (cairn_file_read_fd(CAIRN_KEEPER_COMMAND, "command", SIZE_MAX / 2, &text, &bytes, NULL) != CAIRN_OK) {
        return EIO;
    }
    char **argv = split_command(text, bytes, &environ);
    note_settings(control, argv);
    cairn_signal_state signals = cairn_signal_state_of_command(text);
    const sigset_t mask = first_mask(control, argv, signals.blocked);
    const cairn_child child = {.argv = (const char *const *)argv,
                               .blocked = &mask,
                               .more_fds = self->places,
                               .more_count = self->place_count,
                               .close_others = true,
                               .new_group = true,
                               .death_signal = SIGKILL,
                               .before_exec = before_exec,
                               .context = &signals};
    const int failure = argv == NULL ? ENOMEM : cairn_child_start(&child, &pid, NULL) == CAIRN_OK ? 0 : errno;
    environ = own_environment;
    free((void *)argv);
    free(text);
    /* At a restore the owner names the program, which is not this child. */
    (void)atomic_compare_exchange_strong(&control->program, &(int32_t){0}, pid);
    return failure;
}

/* An orphan has lost its parent, so a parent-death signal is the program's own. */
static void reap_orphan(cairn_tree_control *control, const siginfo_t *child)
{
    const cairn_tether *const tether = cairn_tethers_find(&control->tethers, child->si_pid);
    const bool has_followed_parent = tether != NULL && tether->signal == child->si_status;

    if (child->si_code != CLD_EXITED && !has_followed_parent) {
        (void)cairn_tree_control_note_death(control, child->si_pid, getpgid(child->si_pid), child->si_status);
    }
    control->sent[child->si_pid] = 0;
    (void)waitpid(child->si_pid, NULL, 0);
    cairn_tethers_remove(&control->tethers, child->si_pid);
}

/* The program stays a zombie, so that its process group's id is given to no other process. In a
 * tree that outlives it, the others may be waiting for it to disappear. */
static void reap(cairn_tree_control *control)
{
    siginfo_t child = {0};

    while (!control->has_ended && waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) == 0 && child.si_pid != 0) {
        if (child.si_code == CLD_TRAPPED) {
            cairn_keeper_serve_traced(control);
            continue;
        }
        if (child.si_code == CLD_KILLED) {
            cairn_note_time_limit(control, child.si_pid, child.si_pid, child.si_status);
        }
        if (child.si_pid == control->program && !control->is_program_gone) {
            control->wait_status = child.si_code == CLD_EXITED
                                       ? W_EXITCODE(child.si_status, 0)
                                       : child.si_status | (child.si_code == CLD_DUMPED ? WCOREFLAG : 0);
            if (control->outlives_program) {
                control->is_program_gone = true;
                (void)waitpid(child.si_pid, NULL, 0);
            } else {
                control->has_ended = true;
            }
            notify_owner();
            continue;
        }
        reap_orphan(control, &child);
    }
    if (control->is_program_gone && !control->has_ended && waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT) != 0) {
        control->has_ended = true;
        notify_owner();
    }
}

/* mpirun suspends a job by SIGSTOP to each rank's process group, which the program is not in.
 * Returns whether the program is suspended now. */
static bool follow_owner(const cairn_tree_control *control, bool is_suspended)
{
    cairn_proc_stat owner;
    const bool is_stopped =
        cairn_proc_read_stat(control->owner, control->owner, &owner) == CAIRN_OK && owner.state == 'T';

    if (is_stopped && !is_suspended) {
        cairn_suspend_below(getpid(), CAIRN_KEEPER_NAME);
    } else if (is_suspended && !is_stopped) {
        cairn_continue_below(getpid());
    }
    return is_stopped;
}

static bool has_ended(pid_t child)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0;
}

/* Returns when the owner has closed the socket, or the namespace has ended. */
static void serve(const keeper *self)
{
    cairn_tree_control *control = self->control;
    struct pollfd events[] = {{.fd = CAIRN_KEEPER_SOCKET, .events = POLLIN},
                              {.fd = self->signals, .events = POLLIN},
                              {.fd = self->broker, .events = POLLIN}};
    struct signalfd_siginfo signal;
    uint32_t deaths = 0;
    bool is_suspended = false;

    while (
        (poll(events, CAIRN_COUNT_OF(events), is_suspended ? SUSPENDED_MS : cairn_aligned_pause_ms(RUNNING_MS)) >= 0 ||
         errno == EINTR) &&
        events[0].revents == 0) {
        is_suspended = !is_inside(self) && follow_owner(control, is_suspended);
        if (read(self->signals, &signal, sizeof signal) > 0 && signal.ssi_signo != SIGCHLD) {
            cairn_keeper_trace(control, signal.ssi_ptr);
        }
        if (events[2].revents != 0) {
            cairn_broker_serve(self->broker);
        }
        if (is_outside(self)) {
            if (has_ended(self->first)) {
                return;
            }
            continue;
        }
        cairn_keeper_serve_traced(control);
        reap(control);
        if (deaths != control->deaths.count) {
            deaths = control->deaths.count;
            notify_owner();
        }
    }
}

static void kill_children(void)
{
    CAIRN_PROC_EACH(pid) {
        /* Only a child can be waited for, and it keeps its id until this process reaps it. */
        if (waitid(P_PID, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT | __WALL) == 0) {
            (void)cairn_kill_directly(pid, SIGKILL);
        }
    }
}

/* The children of a killed process become the keeper's, and are killed in the next pass. */
static void kill_tree(pid_t program, int signals)
{
    struct signalfd_siginfo signal;
    pid_t reaped = 0;

    if (program > 0) {
        (void)cairn_kill_directly(-program, SIGKILL);
    }
    while (reaped >= 0) {
        reaped = waitpid(-1, NULL, WNOHANG | __WALL);
        /* Most trees are one process group, so /proc is searched only if the end takes a while. */
        if (reaped == 0 && poll(&(struct pollfd){.fd = signals, .events = POLLIN}, 1, 10) > 0) {
            (void)!read(signals, &signal, sizeof signal);
        } else if (reaped == 0) {
            kill_children();
        }
    }
}

/* Linux may schedule each session as a group, against which the user's `nice` would not count. */
static void lead_session(void)
{
    const int niceness = getpriority(PRIO_PROCESS, 0);
    int group = niceness > 0 ? open("/proc/self/autogroup", O_WRONLY | O_CLOEXEC) : -1;

    if (group >= 0) {
        (void)dprintf(group, "%d", niceness);
        cairn_close(&group);
    }
    (void)ioctl(CAIRN_KEEPER_TERMINAL, TIOCSCTTY, 0);
}

static void enter_namespace(keeper *self)
{
    self->first = self->broker >= 0 ? cairn_namespace_enter(&self->control->namespace) : -1;
    if (is_inside(self)) {
        cairn_close(&self->broker);
    }
}

/* Returns whether there is a tree to serve. */
static bool start(keeper *self)
{
    cairn_tree_control *control = self->control;
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGCHLD);
    (void)sigaddset(&set, CAIRN_KEEPER_TRACE_SIGNAL);
    self->signals = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    if (!is_outside(self)) {
        const bool is_ready =
            self->signals >= 0 && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 && prctl(PR_SET_NAME, CAIRN_KEEPER_NAME) == 0;

        control->keeper = getpid();
        control->real_session = getsid(0);
        control->start_error = is_ready ? start_program(self) : errno;
        cairn_namespace_drop_capabilities(&control->namespace);
    }
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        (void)close(fd);
    }
    for (size_t i = 0; i < self->place_count; i++) {
        cairn_close(&self->places[i].parent);
    }
    free(self->places);
    (void)close(CAIRN_KEEPER_COMMAND);
    (void)close(CAIRN_KEEPER_TERMINAL);
    if (!is_outside(self)) {
        notify_owner();
    }
    return control->start_error == 0;
}

/* The text has pairs "NUMBER=FD,". Returns false without memory. */
static bool read_places(keeper *self, const char *text)
{
    int64_t number = 0;
    int64_t fd = 0;

    self->places = calloc(strlen(text) + 1, sizeof *self->places);
    while (self->places != NULL && cairn_take_i64(&text, &number) && cairn_take_text(&text, "=") &&
           cairn_take_i64(&text, &fd) && cairn_take_text(&text, ",")) {
        self->places[self->place_count++] = (cairn_child_fd){(int)number, (int)fd};
    }
    return self->places != NULL;
}

int main(int argc, char **argv)
{
    cairn_tree_control *control =
        mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, CAIRN_KEEPER_CONTROL, 0);
    keeper self = {.control = control, .broker = -1, .first = -1};
    sigset_t set;

    if (control == MAP_FAILED || control->version != CAIRN_CONTROL_VERSION) {
        (void)fputs(CAIRN_KEEPER_NAME ": only `cairn run --transparent` of the same release can start this\n", stderr);
        return CAIRN_EXIT_USAGE;
    }
    (void)prctl(PR_SET_PDEATHSIG, 0); /* it must outlive its owner, to kill the tree */
    (void)sigfillset(&set);
    (void)sigprocmask(SIG_SETMASK, &set, NULL);
    cairn_introduce(true);
    (void)signal(SIGCHLD, SIG_DFL);
    if (getsid(0) == getpid()) {
        lead_session();
    }
    self.broker = cairn_broker_open(&control->namespace);
    if (control->namespace.parent_id != 0) {
        enter_namespace(&self);
    }
    if (!read_places(&self, argc > 1 ? argv[1] : "") || !start(&self)) {
        return CAIRN_EXIT_FAILURE;
    }
    serve(&self);
    if (is_inside(&self)) {
        return CAIRN_EXIT_OK;
    }
    if (is_outside(&self)) {
        (void)cairn_kill_directly(self.first, SIGKILL);
        (void)cairn_child_wait(self.first); /* it ends last of its namespace */
    } else {
        kill_tree(control->is_program_gone ? 0 : control->program, self.signals);
    }
    cairn_ipc_remove(control);
    return CAIRN_EXIT_OK;
}
