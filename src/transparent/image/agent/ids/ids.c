/* Gives the program the same process ids and thread ids after a restore, and the kernel its own.
 * The control block has the table; it is empty in a tree that has not been restored, or that has
 * its old ids in a PID namespace. */
#include "transparent/image/agent/ids/confined.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/sent.h"
#include "transparent/image/time_limit.h"

#include <sched.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <termios.h>
#include <unistd.h>

#define IO_PRIORITY_OF_USER 3

/* Where a system call has ids. */
enum { FIRST = 1, SECOND = 2, RESULT = 4 };

int32_t cairn_ids_real(int32_t stable)
{
    const cairn_tree_control *control = cairn_agent_attach();

    if (control == NULL || control->id_count == 0 || stable == 0 || stable == -1 || stable == INT32_MIN) {
        return stable;
    }
    return stable > 0 ? cairn_id_real(control, stable) : -cairn_id_real(control, -stable);
}

int32_t cairn_ids_stable(int32_t real)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL && real > 0 ? cairn_id_stable(control, real) : real;
}

int32_t cairn_ids_session(int32_t real)
{
    const cairn_tree_control *control = cairn_agent_attach();

    return control != NULL && real == control->real_session && control->session != 0 ? control->session
                                                                                     : cairn_ids_stable(real);
}

static unsigned ids_in(long number, const long arguments[6])
{
    switch (number) {
    case SYS_getpid:
    case SYS_gettid:
    case SYS_getppid:
    case CAIRN_ARCH_SYS_GETPGRP:
        return RESULT;
    case SYS_getpgid:
    case SYS_getsid:
        return FIRST | RESULT;
    case SYS_setpgid:
    case SYS_kcmp:
    case SYS_tgkill:
    case SYS_rt_tgsigqueueinfo:
        return FIRST | SECOND;
    case SYS_kill:
    case SYS_tkill:
    case SYS_rt_sigqueueinfo:
    case SYS_sched_setaffinity:
    case SYS_sched_getaffinity:
    case SYS_sched_setscheduler:
    case SYS_sched_getscheduler:
    case SYS_sched_setparam:
    case SYS_sched_getparam:
    case SYS_sched_setattr:
    case SYS_sched_getattr:
    case SYS_sched_rr_get_interval:
    case SYS_get_robust_list:
    case SYS_process_vm_readv:
    case SYS_process_vm_writev:
    case SYS_prlimit64:
    case SYS_migrate_pages:
    case SYS_move_pages:
    case CAIRN_SYS_PIDFD_OPEN:
        return FIRST;
    case SYS_getpriority:
    case SYS_setpriority:
        return (int)arguments[0] == PRIO_USER ? 0 : SECOND;
    case SYS_ioprio_get:
    case SYS_ioprio_set:
        return (int)arguments[0] == IO_PRIORITY_OF_USER ? 0 : SECOND;
    case SYS_perf_event_open:
        return SECOND;
    default:
        return 0;
    }
}

/* A process that the tree kills is not reported as a death. A crash is, although abort and many
 * handlers of crashes raise a signal. */
static void note_signal(int32_t target, int signal)
{
    cairn_tree_control *control = cairn_self.control;

    if (control != NULL && signal != 0) {
        cairn_sent_note(control, (int32_t)CAIRN_SYSTEM_CALL(SYS_getpid),
                        target != 0 ? target : -(int32_t)CAIRN_SYSTEM_CALL(SYS_getpgid, 0), signal);
    }
}

void cairn_ids_note_own_signal(int signal)
{
    note_signal((int32_t)CAIRN_SYSTEM_CALL(SYS_getpid), signal);
}

/* The descriptor's entry in /proc has a line with the process's id. */
int32_t cairn_ids_of_descriptor(int fd)
{
    char path[40] = "/proc/self/fdinfo/";
    char text[256];

    *cairn_agent_digits(path + strlen(path), fd > 0 ? fd : 0) = '\0';
    const char *at = cairn_agent_read(path, text, sizeof text) > 0 ? strstr(text, "\nPid:\t") : NULL;
    return at != NULL ? (int32_t)cairn_agent_number(at + strlen("\nPid:\t"), 10) : 0;
}

static void note_signal_by_descriptor(int fd, int signal)
{
    const int32_t pid = cairn_ids_of_descriptor(fd);

    if (pid > 0) {
        note_signal(pid, signal);
    }
}

static long own_id(long number)
{
    for (;;) {
        const uint32_t restores = cairn_self.restores;
        const int32_t id = cairn_ids_stable((int32_t)CAIRN_SYSTEM_CALL(number));

        if (restores == cairn_self.restores) {
            return id;
        }
    }
}

/* The last field of a process's stat tells of which signal it is dying already. */
void cairn_ids_note_dying(cairn_tree_control *control, int32_t pid, int32_t group)
{
    char path[32];
    char line[1024];
    const char *const last =
        cairn_agent_read(cairn_agent_proc_path(path, pid, "/stat"), line, sizeof line) > 0 ? strrchr(line, ' ') : NULL;
    const int signal = last != NULL ? (int)cairn_agent_number(last + 1, 10) : 0;

    cairn_note_time_limit(control, pid, pid, signal);
    cairn_tether_judge(control, pid);
    if (cairn_signal_is_kill(signal) && cairn_tree_control_note_death(control, pid, group, signal)) {
        (void)cairn_kill_directly(control->keeper, SIGCHLD);
    }
}

static long send_signal(int32_t target, int signal)
{
    if (target == -1 && cairn_is_confined()) {
        return cairn_confined_kill_all(signal);
    }
    if (cairn_self.control != NULL && cairn_self.control->native_gap[0] != '\0' && target < -1 &&
        target > -CAIRN_ID_LIMIT) {
        /* Hydra answers the death of a rank by killing all of them, before it waits for that one. */
        cairn_ids_note_dying(cairn_self.control, -target, -target);
    }
    note_signal(target, signal);
    return cairn_kill_directly(target, signal);
}

/* The signal is blocked instead of deferred, because a call may run a handler that never
 * returns. */
static long translate(long number, const long given[6])
{
    const uint64_t signal = CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
    const unsigned ids = ids_in(number, given);
    uint64_t mask = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, &signal, &mask, 8);
    const long first = (ids & FIRST) != 0 ? cairn_ids_real((int32_t)given[0]) : given[0];
    const long second = (ids & SECOND) != 0 ? cairn_ids_real((int32_t)given[1]) : given[1];
    if (number == SYS_rt_sigqueueinfo) {
        note_signal((int32_t)first, (int)second);
    } else if (number == SYS_tgkill || number == SYS_rt_tgsigqueueinfo) {
        note_signal((int32_t)first, (int)given[2]);
    }
    long result = number == SYS_kill ? send_signal((int32_t)first, (int)second)
                                     : cairn_system_call(number, first, second, given[2], given[3], given[4], given[5]);
    if ((ids & RESULT) != 0) {
        result = number == SYS_getsid ? cairn_ids_session((int32_t)result) : cairn_ids_stable((int32_t)result);
    }
    if ((mask & signal) == 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_UNBLOCK, &signal, NULL, 8);
    }
    return cairn_agent_result(result);
}

#define TRANSLATE(number, ...) ((int)translate(number, (const long[6]){__VA_ARGS__}))

bool cairn_agent_syscall(long number, const long arguments[6], long *result)
{
    const unsigned ids = ids_in(number, arguments);

    if (cairn_settings_call(number, arguments, result)) {
        return true;
    }
    if (number == SYS_execve || number == SYS_execveat) {
        *result = cairn_exec(number, arguments);
        return true;
    }
    if (number == SYS_statx) {
        *result = cairn_paths_statx(arguments);
        return true;
    }
    if (number == CAIRN_SYS_PIDFD_SEND_SIGNAL) {
        note_signal_by_descriptor((int)arguments[0], (int)arguments[1]);
    }
    if (ids != 0) {
        *result = ids == RESULT ? own_id(number) : translate(number, arguments);
    }
    return ids != 0;
}

CAIRN_WRAPPER pid_t getpid(void)
{
    return (pid_t)own_id(SYS_getpid);
}

CAIRN_WRAPPER pid_t gettid(void)
{
    return (pid_t)own_id(SYS_gettid);
}

CAIRN_WRAPPER pid_t getppid(void)
{
    return (pid_t)own_id(SYS_getppid);
}

CAIRN_WRAPPER pid_t getpgrp(void)
{
    return (pid_t)own_id(SYS_getpgid);
}

CAIRN_WRAPPER pid_t getpgid(pid_t pid)
{
    return TRANSLATE(SYS_getpgid, pid);
}

CAIRN_WRAPPER int setpgid(pid_t pid, pid_t group)
{
    return TRANSLATE(SYS_setpgid, pid, group);
}

CAIRN_WRAPPER pid_t getsid(pid_t pid)
{
    return TRANSLATE(SYS_getsid, pid);
}

CAIRN_WRAPPER pid_t setsid(void)
{
    return TRANSLATE(SYS_setsid, 0) < 0 ? -1 : getpid();
}

CAIRN_WRAPPER int kill(pid_t pid, int signal)
{
    return TRANSLATE(SYS_kill, pid, signal);
}

CAIRN_WRAPPER int killpg(pid_t group, int signal)
{
    return group < 0 ? (int)cairn_agent_result(-EINVAL) : TRANSLATE(SYS_kill, -group, signal);
}

CAIRN_WRAPPER int tgkill(pid_t pid, pid_t thread, int signal)
{
    return TRANSLATE(SYS_tgkill, pid, thread, signal);
}

CAIRN_WRAPPER int sigqueue(pid_t pid, int signal, const union sigval value)
{
    siginfo_t info = {.si_signo = signal, .si_code = SI_QUEUE};

    info.si_pid = getpid();
    info.si_uid = getuid();
    info.si_value = value;
    return TRANSLATE(SYS_rt_sigqueueinfo, pid, signal, (long)&info);
}

/* glibc's own makes the system call itself. */
CAIRN_WRAPPER int raise(int signal)
{
    cairn_ids_note_own_signal(signal);
    return CAIRN_NEXT(raise)(signal);
}

CAIRN_WRAPPER int pidfd_open(pid_t pid, unsigned flags)
{
    return TRANSLATE(CAIRN_SYS_PIDFD_OPEN, pid, flags);
}

CAIRN_WRAPPER int pidfd_send_signal(int fd, int signal, siginfo_t *info, unsigned flags)
{
    note_signal_by_descriptor(fd, signal);
    return (int)cairn_agent_result(CAIRN_SYSTEM_CALL(CAIRN_SYS_PIDFD_SEND_SIGNAL, fd, signal, info, flags));
}

CAIRN_WRAPPER pid_t pidfd_getpid(int fd)
{
    cairn_agent_defer();
    const pid_t pid = cairn_ids_stable(CAIRN_NEXT_OR(CAIRN_ABSENT, pidfd_getpid, fd));
    cairn_agent_allow();
    return pid;
}

CAIRN_WRAPPER ssize_t process_vm_readv(pid_t pid, const struct iovec *local, unsigned long local_count,
                                       const struct iovec *remote, unsigned long remote_count, unsigned long flags)
{
    return translate(SYS_process_vm_readv, (const long[6]){pid, (long)local, (long)local_count, (long)remote,
                                                           (long)remote_count, (long)flags});
}

CAIRN_WRAPPER ssize_t process_vm_writev(pid_t pid, const struct iovec *local, unsigned long local_count,
                                        const struct iovec *remote, unsigned long remote_count, unsigned long flags)
{
    return translate(SYS_process_vm_writev, (const long[6]){pid, (long)local, (long)local_count, (long)remote,
                                                            (long)remote_count, (long)flags});
}

CAIRN_WRAPPER long ptrace(enum __ptrace_request request, ...)
{
    va_list rest;

    va_start(rest, request);
    const pid_t pid = cairn_ids_real(va_arg(rest, pid_t));
    void *const address = va_arg(rest, void *);
    void *const data = va_arg(rest, void *);
    va_end(rest);
    if (request == PTRACE_KILL) {
        note_signal(pid, SIGKILL);
    }
    return CAIRN_NEXT(ptrace)(request, pid, address, data);
}

CAIRN_WRAPPER pid_t tcgetpgrp(int fd)
{
    return cairn_ids_stable(CAIRN_NEXT(tcgetpgrp)(fd));
}

CAIRN_WRAPPER pid_t tcgetsid(int fd)
{
    return cairn_ids_session(CAIRN_NEXT(tcgetsid)(fd));
}

CAIRN_WRAPPER int tcsetpgrp(int fd, pid_t group)
{
    return CAIRN_NEXT(tcsetpgrp)(fd, cairn_ids_real(group));
}

CAIRN_WRAPPER int sched_rr_get_interval(pid_t thread, struct timespec *interval)
{
    return TRANSLATE(SYS_sched_rr_get_interval, thread, (long)interval);
}

CAIRN_WRAPPER int sched_setaffinity(pid_t thread, size_t bytes, const cpu_set_t *set)
{
    return TRANSLATE(SYS_sched_setaffinity, thread, (long)bytes, (long)set);
}

CAIRN_WRAPPER int sched_getaffinity(pid_t thread, size_t bytes, cpu_set_t *set)
{
    const int filled =
        TRANSLATE(SYS_sched_getaffinity, thread, (long)(bytes < INT32_MAX ? bytes : INT32_MAX), (long)set);

    if (filled < 0) {
        return -1;
    }
    memset((char *)set + filled, 0, bytes - (size_t)filled);
    return 0;
}

CAIRN_WRAPPER int sched_setscheduler(pid_t thread, int policy, const struct sched_param *parameters)
{
    return TRANSLATE(SYS_sched_setscheduler, thread, policy, (long)parameters);
}

CAIRN_WRAPPER int sched_getscheduler(pid_t thread)
{
    return TRANSLATE(SYS_sched_getscheduler, thread);
}

CAIRN_WRAPPER int sched_setparam(pid_t thread, const struct sched_param *parameters)
{
    return TRANSLATE(SYS_sched_setparam, thread, (long)parameters);
}

CAIRN_WRAPPER int sched_getparam(pid_t thread, struct sched_param *parameters)
{
    return TRANSLATE(SYS_sched_getparam, thread, (long)parameters);
}

CAIRN_WRAPPER int sched_setattr(pid_t thread, struct sched_attr *attributes, unsigned flags)
{
    return TRANSLATE(SYS_sched_setattr, thread, (long)attributes, flags);
}

CAIRN_WRAPPER int sched_getattr(pid_t thread, struct sched_attr *attributes, unsigned bytes, unsigned flags)
{
    return TRANSLATE(SYS_sched_getattr, thread, (long)attributes, bytes, flags);
}

CAIRN_WRAPPER int setpriority(__priority_which_t which, id_t id, int priority)
{
    return TRANSLATE(SYS_setpriority, which, id, priority);
}

CAIRN_WRAPPER int getpriority(__priority_which_t which, id_t id)
{
    const int inverse = TRANSLATE(SYS_getpriority, which, id);

    return inverse < 0 ? -1 : 20 - inverse;
}

CAIRN_WRAPPER int prlimit(pid_t pid, enum __rlimit_resource resource, const struct rlimit *limit, struct rlimit *old)
{
    return TRANSLATE(SYS_prlimit64, pid, resource, (long)limit, (long)old);
}

CAIRN_WRAPPER int prlimit64(pid_t pid, enum __rlimit_resource resource, const struct rlimit64 *limit,
                            struct rlimit64 *old)
{
    return TRANSLATE(SYS_prlimit64, pid, resource, (long)limit, (long)old);
}
