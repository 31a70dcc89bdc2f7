#include "command/supervisor/waiter.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/lock.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/originals.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define DISMISSAL      SIGRTMIN /* from the supervisor, with the exit status */
#define REPEAT_SECONDS 0.05     /* `timeout` signals first its child, and then its group */

static pid_t waiter; /* 0: there is none */
static bool is_dismissed;

/* ---------------------------------------------------------------- the waiter */

/* A pipe must end when the supervisor closes it. */
static void close_descriptors(void)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, cairn_proc_path(path, getpid(), "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (fd != entry.fd) {
            (void)close(fd);
        }
    }
}

static void obey(int number)
{
    sigset_t only;

    (void)sigemptyset(&only);
    (void)sigaddset(&only, number);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
    (void)sigprocmask(SIG_UNBLOCK, &only, NULL);
    (void)sigprocmask(SIG_BLOCK, &only, NULL);
}

_Noreturn void cairn_waiter_die_of(int signal)
{
    (void)prctl(PR_SET_DUMPABLE, 0); /* the core file is that of the process that has crashed */
    obey(signal);
    _exit(CAIRN_EXIT_FAILURE);
}

static void follow(pid_t supervisor)
{
    sigset_t pending;
    int status = 0;

    if (waitpid(supervisor, &status, WNOHANG | WUNTRACED) <= 0) {
        return;
    }
    if (WIFEXITED(status)) {
        _exit(WEXITSTATUS(status));
    }
    if (WIFSIGNALED(status)) {
        cairn_waiter_die_of(WTERMSIG(status));
    }
    if (WSTOPSIG(status) == SIGTSTP && sigpending(&pending) == 0 && sigismember(&pending, SIGCONT) == 0) {
        obey(SIGTSTP);
    }
}

bool cairn_waiter_is_for_program(int signal)
{
    static const int of_cairn[] = {SIGINT,  SIGTERM, SIGHUP,  SIGUSR1, SIGUSR2, SIGTSTP,
                                   SIGCONT, SIGCHLD, SIGTTIN, SIGTTOU, SIGKILL, SIGSTOP};

    for (size_t i = 0; i < CAIRN_COUNT_OF(of_cairn); i++) {
        if (signal == of_cairn[i]) {
            return false;
        }
    }
    return signal != CAIRN_LOCK_GUARD_SIGNAL;
}

/* A signal for a thread is never merged with the same one for its process, which the supervisor has
 * if the group was signalled. The program learns of a new size from its own terminal. */
static void pass_to_program(pid_t supervisor, const siginfo_t *info)
{
    siginfo_t echo = {.si_signo = info->si_signo, .si_code = SI_QUEUE};

    if (info->si_code == SI_KERNEL && info->si_signo == SIGWINCH) {
        return;
    }
    echo.si_pid = getpid();
    echo.si_uid = getuid();
    echo.si_value = info->si_value;
    (void)syscall(SYS_rt_tgsigqueueinfo, supervisor, supervisor, echo.si_signo, &echo);
}

/* The first signal of a kind is queued, which marks it as an echo. The keys of a terminal signal the
 * whole group, but its hang-up only the leader of the session. */
static void pass_on(pid_t supervisor, const siginfo_t *info)
{
    static double first_at[NSIG];
    const int number = info->si_signo;
    const double now = cairn_monotonic();

    first_at[number] = first_at[number] > 0 ? first_at[number] : now;
    if (info->si_code == SI_KERNEL && (number == SIGINT || number == SIGTSTP)) {
        return;
    }
    if (now < first_at[number] + REPEAT_SECONDS) {
        (void)sigqueue(supervisor, number, info->si_value);
    } else {
        (void)kill(supervisor, number);
    }
}

static _Noreturn void wait_for(pid_t supervisor, const sigset_t *signals)
{
    siginfo_t info;

    close_descriptors();
    for (;;) {
        const int number = sigwaitinfo(signals, &info);

        if (number == SIGCHLD) {
            follow(supervisor);
        } else if (number > 0 && info.si_pid != supervisor) {
            (cairn_waiter_is_for_program(number) ? pass_to_program : pass_on)(supervisor, &info);
        } else if (number == DISMISSAL) {
            _exit(info.si_value.sival_int);
        }
    }
}

/* ---------------------------------------------------------------- the supervisor */

static bool can_outlive_command(const char *dir)
{
    return !cairn_in_batch_job() && getpid() != 1 && cairn_leading_i64(getenv("SYSTEMD_EXEC_PID"), -1) != getpid() &&
           (dir == NULL || !cairn_is_rehearsed(dir));
}

cairn_status cairn_waiter_begin(const char *dir, cairn_error *error)
{
    struct sigaction on_child;
    sigset_t signals;
    sigset_t mask;

    if (waiter != 0 || !can_outlive_command(dir)) {
        return CAIRN_OK;
    }
    (void)sigfillset(&signals);
    (void)sigdelset(&signals, SIGTTIN); /* the terminal suspends the whole group with these */
    (void)sigdelset(&signals, SIGTTOU);
    (void)sigprocmask(SIG_BLOCK, &signals, &mask);
    (void)sigaction(SIGCHLD, &(struct sigaction){.sa_handler = SIG_DFL}, &on_child);
    waiter = getpid();
    const pid_t supervisor = cairn_fork(SIGKILL);

    if (supervisor < 0) {
        return cairn_fail_errno(error, errno, "the supervisor", "start");
    }
    if (supervisor > 0) {
        wait_for(supervisor, &signals);
    }
    (void)sigaction(SIGCHLD, &on_child, NULL);
    (void)sigaddset(&mask, SIGHUP); /* until it is known whether the program ignores it */
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    return CAIRN_OK;
}

bool cairn_waiter_has_begun(void)
{
    return waiter != 0;
}

pid_t cairn_waiter_command(void)
{
    return waiter != 0 ? waiter : getpid();
}

bool cairn_waiter_is_echo(const struct signalfd_siginfo *info)
{
    return waiter != 0 && (pid_t)info->ssi_pid == waiter && info->ssi_code == SI_QUEUE;
}

void cairn_waiter_continue(void)
{
    if (waiter != 0 && !is_dismissed) {
        (void)kill(waiter, SIGCONT);
    }
}

void cairn_waiter_dismiss(int exit_status)
{
    (void)prctl(PR_SET_PDEATHSIG, 0);
    is_dismissed = true;
    (void)sigqueue(waiter, DISMISSAL, (union sigval){.sival_int = exit_status});
}

bool cairn_waiter_is_dismissed(void)
{
    return is_dismissed;
}
