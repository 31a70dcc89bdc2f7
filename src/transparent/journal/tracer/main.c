/* cairn-tracer uses ptrace where the journal's seccomp filter is not enough. It is a process of its
 * own, since a tracer's waitpid would disturb that of the companion. It has two uses.
 *
 * Normally the filter holds a call until the journal answers through a *listener*, the descriptor
 * of seccomp's user notification. Where there is no listener, the tracer stands in for it. It
 * traces a rank's program, passes the calls that the filter stops to the journal, and resumes them
 * when the journal answers.
 *
 * Beside a listener, it keeps signals from failing such calls. A signal ends a thread's wait for
 * the listener with EINTR if its handler lacks SA_RESTART, and Cairn cannot always add that flag
 * (os/rank/restart.h). A write to a file would then fail as it never does without Cairn. The tracer
 * sees the signal first, and makes the call restart.
 *
 * Its standard input is a socket to the journal, with the messages of intercept/filter.h, and it
 * ends when that is closed. On its standard output, another socket, it gets the id of a thread and
 * returns a descriptor of that thread's memory (intercept/memory.h).
 *
 * With the argument `detach`, it continues as an orphan, and first sends its id. With `features`,
 * it only prints which features this host lacks. */
#include "foundation/arch/lookups.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/features.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"
#include "transparent/image/bare/bare.h"
#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/intercept/filter.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

/* The major numbers of character devices. */
#define MEMORY_MAJOR    1 /* /dev/null and the like */
#define PTY_MAJOR_FIRST 136
#define PTY_MAJOR_LAST  143

static bool is_beside_listener; /* the second use: calls are restarted, and not reported */
static pid_t forking;           /* the process whose threads are traced only until they fork */

/* Sends a message to the journal, or exits if that is gone. */
static void tell(const jn_call *message)
{
    if (send(STDIN_FILENO, message, sizeof *message, MSG_NOSIGNAL) != sizeof *message) {
        _exit(0);
    }
}

static void report_call(pid_t thread)
{
    cairn_arch_traced traced;

    if (cairn_arch_read_traced(thread, &traced)) {
        jn_call call = {.thread = thread, .number = (int32_t)traced.call.number, .architecture = traced.audit};

        memcpy(call.arguments, traced.call.arguments, sizeof call.arguments);
        tell(&call);
    }
}

/* Whether a write to this descriptor would go ahead without waiting. A pipe or a pseudo-terminal is
 * opened again to poll it. Opening another device might have effects. */
static bool is_ready(pid_t thread, int fd)
{
    char link[64];
    struct stat about;

    (void)snprintf(link, sizeof link, "/proc/%d/fd/%d", thread, fd);
    if (stat(link, &about) != 0 || S_ISREG(about.st_mode)) {
        return true;
    }
    if (!S_ISFIFO(about.st_mode)) {
        const unsigned kind = S_ISCHR(about.st_mode) ? major(about.st_rdev) : 0;

        if (kind < PTY_MAJOR_FIRST || kind > PTY_MAJOR_LAST) {
            return kind == MEMORY_MAJOR;
        }
    }
    struct pollfd own = {.fd = open(link, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC), .events = POLLOUT};
    const bool ready = own.fd >= 0 && poll(&own, 1, 0) > 0;

    cairn_close(&own.fd);
    return ready;
}

static bool is_on_disk(pid_t thread, int fd)
{
    char link[JN_LINK_BYTES];
    struct stat about;

    return stat(jn_link_of(link, thread, fd), &about) == 0 && (S_ISREG(about.st_mode) || S_ISDIR(about.st_mode));
}

static bool is_nonblocking(pid_t thread, int fd)
{
    char name[32];

    (void)snprintf(name, sizeof name, "fdinfo/%d", fd);
    char *text = cairn_proc_read(thread, name, NULL);
    const char *at = text != NULL ? strstr(text, "flags:\t") : NULL;
    uint64_t flags = 0;

    /* The flags are octal. They are read as hexadecimal, so 04000 becomes 0x4000. */
    const bool is_read = at != NULL && cairn_take_text(&at, "flags:\t") && cairn_take_hex(&at, &flags);

    _Static_assert(O_NONBLOCK == 04000, "the digits below");
    free(text);
    return is_read && (flags & 0x4000U) != 0;
}

/* Whether an open may block, as that of a FIFO does. One with O_CREAT, O_TRUNC or O_RDWR is taken
 * not to. */
static bool open_may_wait(pid_t thread, int directory, uint64_t address, uint64_t flags)
{
    char text[CAIRN_PATH_BYTES];
    char start[JN_LINK_BYTES];
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if ((flags & (O_CREAT | O_TRUNC | O_RDWR)) != 0) {
        return false;
    }
    if (jn_read_string(thread, address, text) != 0) {
        return true;
    }
    (void)cairn_path_join(
        path, text[0] == '/' ? cairn_proc_path(path, thread, "root") : jn_link_of(start, thread, directory), text);
    return stat(path, &about) == 0 && !S_ISREG(about.st_mode);
}

/* Whether the call could not have been interrupted without the filter. Only such a call is
 * restarted, since a program may rely on the EINTR of one that really waits. */
static bool is_uninterruptible(pid_t thread, cairn_arch_call call)
{
    const uint64_t *arguments = (const uint64_t *)call.arguments;

    switch (call.number) {
    case SYS_write:
    case SYS_writev:
    case SYS_pwritev2:
    case SYS_sendfile:
        return is_ready(thread, (int)arguments[0]);
    case SYS_openat:
        return !open_may_wait(thread, (int)arguments[0], arguments[1], arguments[2]);
    case SYS_ioctl:
        return is_on_disk(thread, (int)arguments[0]);
    case SYS_fcntl:
        return (int)arguments[1] == F_DUPFD || (int)arguments[1] == F_DUPFD_CLOEXEC || (int)arguments[1] == F_SETFL;
    case SYS_accept:
    case SYS_accept4:
    case SYS_connect:
        return is_nonblocking(thread, (int)arguments[0]);
    case SYS_recvmsg:
    case SYS_recvmmsg:
        return ((call.number == SYS_recvmsg ? arguments[2] : arguments[3]) & MSG_DONTWAIT) != 0 ||
               is_nonblocking(thread, (int)arguments[0]);
    case SYS_mmap:
    case SYS_execve:
    case SYS_listen:
    case SYS_clone:
    case CAIRN_SYS_CLONE3:
    case SYS_rt_sigaction:
    case SYS_newfstatat:
    case SYS_statx:
#define CASE(call) case call:
        JN_FILE_CALLS(CASE)
        CAIRN_LOOKUPS(CASE)
        CAIRN_LISTINGS(CASE)
        JN_DESCRIPTOR_CALLS(CASE)
        return true;
    default:
        return false;
    }
}

/* Before a signal is delivered: lets the interrupted call begin again instead of failing. */
static void restart_call(pid_t thread)
{
    cairn_arch_traced traced;

    if (!cairn_arch_read_traced(thread, &traced) || !traced.may_restart) {
        return;
    }
    if (is_uninterruptible(thread, cairn_arch_common_call(traced.call.number, traced.call.arguments))) {
        cairn_arch_restart_traced(thread);
    }
}

/* After an exec, the new program has no signal handlers. And a thread of the process `forking` was
 * traced only for its fork; tgkill with the signal 0 tells whether it is one. */
static bool is_tracing_over(pid_t thread, int event)
{
    if (event == PTRACE_EVENT_EXEC) {
        return true;
    }
    return event != 0 && forking > 0 && syscall(SYS_tgkill, forking, thread, 0) == 0;
}

/* Lets a traced thread continue, unless the journal must first see its call. A stop without an
 * event is the delivery of a signal. */
static void handle_stop(pid_t thread, int status)
{
    const int event = status >> 16;
    const long signal = WSTOPSIG(status);

    if (event == PTRACE_EVENT_SECCOMP && !is_beside_listener) {
        report_call(thread);
    } else if (is_tracing_over(thread, event)) {
        (void)ptrace(PTRACE_DETACH, thread, NULL, NULL);
    } else if (event == PTRACE_EVENT_STOP && signal != SIGTRAP) { /* job control */
        (void)ptrace(PTRACE_LISTEN, thread, NULL, NULL);
    } else if (CAIRN_BARE_IS_PORTED && event == 0 && cairn_bare_intercept(thread, &(int){0})) {
        (void)ptrace(PTRACE_CONT, thread, NULL, NULL); /* the signal was Cairn's own */
    } else {
        if (event == 0 && is_beside_listener) {
            restart_call(thread);
        }
        (void)ptrace(PTRACE_CONT, thread, NULL, (void *)(event == 0 ? signal : 0));
    }
}

static bool is_traced_here(pid_t thread)
{
    char *status = cairn_proc_read(thread, "status", NULL);
    const char *at = status != NULL ? strstr(status, "TracerPid:\t") : NULL;
    const bool is_traced = at != NULL && cairn_take_text(&at, "TracerPid:\t") && cairn_leading_i64(at, 0) == getpid();

    free(status);
    return is_traced;
}

/* Traces all threads of a process, and its children, which inherit its signal handlers. Threads may
 * appear meanwhile, so it lists them until it finds no new one. Returns 0 or an errno. */
static int restart_calls_of(pid_t process)
{
    const long options = PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEEXEC;

    is_beside_listener = true;
    for (bool found = true; found;) {
        cairn_dir threads = cairn_proc_threads(process);

        found = false;
        for (pid_t thread; (thread = cairn_proc_next(&threads)) > 0;) {
            found |= ptrace(PTRACE_SEIZE, thread, NULL, (void *)options) == 0;
        }
        cairn_dir_close(&threads);
    }
    return is_traced_here(process) ? 0 : EPERM;
}

/* Traces a thread that is about to fork, and so its child with all descendants (intercept/forks.h).
 * No exec ends the tracing of these, since the tracer could not attach again. */
static int follow_fork(pid_t process, pid_t thread)
{
    const long options = PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK;

    is_beside_listener = true;
    forking = process;
    return ptrace(PTRACE_SEIZE, thread, NULL, (void *)options) == 0 || is_traced_here(thread) ? 0 : EPERM;
}

/* Answers one request for a thread's memory. Returns false if the journal has closed the socket. */
static bool pass_memory(void)
{
    struct msghdr message = CAIRN_PASS_MESSAGE("", 1, CAIRN_PASS_FDS(1));
    pid_t thread = 0;

    if (recv(STDOUT_FILENO, &thread, sizeof thread, 0) != sizeof thread) {
        return false;
    }
    int fd = cairn_peek_open(thread);

    (void)sendmsg(STDOUT_FILENO, cairn_pass_attach(&message, &fd, fd >= 0), MSG_NOSIGNAL);
    cairn_close(&fd);
    return true;
}

/* Carries out a message of the journal. A stopped call is made (JN_RESUME), begins again after the
 * thread's signals (JN_REPEAT), or returns a given result without being made (JN_COMPLETE). The
 * other messages are requests to trace, and get an answer with 0 or an errno. */
static void obey(jn_call *message)
{
    const long everything =
        PTRACE_O_TRACESECCOMP | PTRACE_O_TRACECLONE | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_EXITKILL;

    if (message->flags == JN_REPEAT) {
        cairn_arch_repeat_traced(message->thread);
    } else if (message->flags == JN_COMPLETE) {
        cairn_arch_skip_traced(message->thread, (long)message->arguments[0]);
    }
    if (message->flags == JN_RESUME || message->flags == JN_REPEAT || message->flags == JN_COMPLETE) {
        (void)ptrace(PTRACE_CONT, message->thread, NULL, NULL);
        return;
    }
    if (message->flags == JN_TRACE) {
        message->number = ptrace(PTRACE_SEIZE, message->thread, NULL, (void *)everything) == 0 ? 0 : errno;
    } else if (message->flags == JN_FOLLOW_FORK) {
        message->number = follow_fork((pid_t)message->arguments[0], message->thread);
    } else {
        message->number = restart_calls_of(message->thread);
    }
    tell(message);
}

int main(int argc, char **argv)
{
    sigset_t signals;

    if (argc > 1 && strcmp(argv[1], JN_TRACER_FEATURES) == 0) {
        return printf("%u\n", cairn_features_lacking()) < 0;
    }
    if (argc > 1 && strcmp(argv[1], JN_TRACER_DETACH) == 0) {
        if (cairn_fork(0) != 0) {
            _exit(0);
        }
        tell(&(jn_call){.thread = getpid()});
    }
    /* No signal to the job may end the tracer. It learns of stopped threads by SIGCHLD, through a
     * descriptor. */
    (void)sigfillset(&signals);
    (void)sigprocmask(SIG_SETMASK, &signals, NULL);
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGCHLD);
    struct pollfd events[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                              {.fd = signalfd(-1, &signals, SFD_NONBLOCK), .events = POLLIN},
                              {.fd = STDOUT_FILENO, .events = POLLIN}};

    while (events[1].fd >= 0 && (poll(events, 3, -1) >= 0 || errno == EINTR)) {
        struct signalfd_siginfo signal;
        jn_call message;
        int status;

        if (events[0].revents != 0) {
            if (recv(STDIN_FILENO, &message, sizeof message, 0) != sizeof message) {
                return 0;
            }
            obey(&message);
        }
        if (events[2].revents != 0 && !pass_memory()) {
            events[2].fd = -1;
        }
        if (events[1].revents != 0 && read(events[1].fd, &signal, sizeof signal) > 0) {
            for (pid_t thread; (thread = waitpid(-1, &status, __WALL | WNOHANG)) > 0;) {
                if (WIFSTOPPED(status)) {
                    handle_stop(thread, status);
                }
            }
        }
    }
    return 1;
}
