/* Connects a program to the journal, and carries its stopped calls and their answers (channel.h).
 *
 * Only the program's process can install its filter, and only the journal can serve it. So the two
 * exchange *greetings* over a socket, before the program runs:
 *
 *   HAS_LISTENER   The process has installed the filter, and sends its listener. That is all.
 *   NEEDS_TRACER   It has no listener. The journal starts cairn-tracer, and replies with its pid.
 *   ALLOWS_TRACER  The tracer attaches, and the process then installs a filter that stops for it.
 *   HAS_NO_FILTER  Neither way works, so the changes of files cannot be recorded.
 *
 * The tracer may also run beside a listener, only to restart calls that a signal would make
 * fail.
 *
 * `opener` is the journal's process, and `first` the one that has attached. They are the same if
 * the process *watches itself*, as with --undo-files. */
#include "transparent/journal/intercept/channel.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/features.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/journal/intercept/actions.h"
#include "transparent/journal/intercept/forks.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The listener's interface, which the oldest headers lack. */
typedef struct response {
    uint64_t id;
    int64_t value;
    int32_t error;
    uint32_t flags;
} response;

typedef struct addition {
    uint64_t id;
    uint32_t flags, source, number, new_flags;
} addition;

#define NOTIF_RECV      _IOWR('!', 0, jn_call)
#define NOTIF_SEND      _IOWR('!', 1, response)
#define NOTIF_ID_VALID  _IOR('!', 2, uint64_t) /* as in Linux 5.0; later ones accept it */
#define NOTIF_ADDFD     _IOW('!', 3, addition)
#define NOTIF_SET_FLAGS _IOW('!', 4, uint64_t)
#define ADDFD_SEND      2 /* Linux 5.14 */
#define CONTINUE        1
#define ERESTARTNOINTR  513 /* the kernel's: with a pending signal it repeats the call */
#define SYNC_WAKE_UP    1   /* the two threads hand the processor to each other */

/* The reply to a greeting is a negative errno, the pid of the tracer, or 0. */
typedef enum greeting_kind { HAS_LISTENER, NEEDS_TRACER, ALLOWS_TRACER, HAS_NO_FILTER } greeting_kind;

typedef struct greeting {
    int32_t kind, pid, error;
} greeting;

cairn_status jn_channel_open(jn_channel *channel, const char *tools, cairn_error *error)
{
    *channel = (jn_channel){.tools = tools,
                            .greeting = {-1, -1},
                            .listener = -1,
                            .tracer = -1,
                            .tracer_memory = -1,
                            .lending = -1,
                            .opener = getpid()};
    channel->may_listen = cairn_feature_exists(CAIRN_FEATURE_LISTENER);
    return socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel->greeting) == 0
               ? CAIRN_OK
               : cairn_fail_errno(error, errno, "the journal", "create a socket");
}

static void end_tracer(jn_channel *channel)
{
    cairn_close(&channel->tracer);
    cairn_close(&channel->tracer_memory);
    if (channel->tracer_pid > 0 && channel->is_tracer_child) {
        (void)kill(channel->tracer_pid, SIGKILL);
        (void)cairn_child_wait(channel->tracer_pid);
    }
    channel->tracer_pid = 0;
}

void jn_channel_close(jn_channel *channel)
{
    cairn_close(&channel->greeting[0]);
    cairn_close(&channel->greeting[1]);
    cairn_close(&channel->listener);
    end_tracer(channel);
    cairn_close(&channel->lending);
    while (channel->lent_count > 0) {
        cairn_close(&channel->lent[--channel->lent_count].fd);
    }
    free(channel->lent);
    channel->lent = NULL;
    channel->lent_capacity = 0;
    free(channel->peeks.items);
    channel->peeks = (jn_peeks){0};
}

/* Sends a greeting, with `fd` unless that is -1, and returns the reply. */
static int greet(int socket, greeting_kind which, int error, int fd)
{
    greeting message = {(int32_t)which, (int32_t)syscall(SYS_getpid), error};
    struct msghdr header = CAIRN_PASS_MESSAGE(&message, sizeof message, CAIRN_PASS_FDS(1));
    int32_t answer = -EPIPE;

    cairn_pass_attach(&header, &fd, fd >= 0);
    if (TEMP_FAILURE_RETRY(sendmsg(socket, &header, MSG_NOSIGNAL)) < 0 ||
        TEMP_FAILURE_RETRY(recv(socket, &answer, sizeof answer, 0)) < 0) {
        return -errno;
    }
    return answer;
}

/* Tells Yama that the tracer may attach. Call it only after a denial: it replaces Open MPI's
 * permission for all processes, by which ranks copy from each other. */
static bool allow_tracer(pid_t tracer)
{
    return prctl(PR_SET_PTRACER, (unsigned long)tracer, 0, 0, 0) == 0;
}

int jn_channel_attach(const jn_channel *channel)
{
    const int socket = channel->greeting[1];
    const bool is_own = syscall(SYS_getpid) == channel->opener;

    if (is_own) {
        jn_actions_adopt();
    }
    const int listener =
        channel->may_listen ? jn_filter_with_listener(is_own, is_own && jn_forks_watch(), channel->reads) : -1;

    if (listener >= 0) {
        const int answer = greet(socket, HAS_LISTENER, 0, listener);

        (void)close(listener);
        return -answer;
    }
    const int tracer = greet(socket, NEEDS_TRACER, 0, -1);
    int answer = tracer > 0 ? greet(socket, ALLOWS_TRACER, 0, -1) : tracer;

    if (tracer > 0 && answer == -EPERM && allow_tracer(tracer)) {
        answer = greet(socket, ALLOWS_TRACER, 0, -1);
    }
    if (answer == 0 && jn_filter_with_tracer(channel->reads) != 0) {
        answer = -errno;
    }
    return answer == 0 ? 0 : -greet(socket, HAS_NO_FILTER, -answer, -1);
}

/* The tracer of a process that watches itself leaves it at once, and sends its new pid. As a child
 * it would keep the program from waiting for all children. */
static int detach_tracer(jn_channel *channel)
{
    jn_call message;

    (void)cairn_child_wait(channel->tracer_pid);
    if (recv(channel->tracer, &message, sizeof message, 0) != sizeof message) {
        return EPIPE;
    }
    channel->tracer_pid = message.thread;
    return 0;
}

static int start_tracer(jn_channel *channel)
{
    char path[CAIRN_PATH_BYTES];
    int calls[2] = {-1, -1};
    int memory[2] = {-1, -1};
    sigset_t all;

    if (channel->tracer >= 0) {
        return 0;
    }
    (void)sigfillset(&all); /* a batch system may signal the tracer before its first instruction */
    channel->is_tracer_child = channel->first != channel->opener;
    const bool has_sockets = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, calls) == 0 &&
                             socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, memory) == 0;
    const cairn_child child = {.argv = CAIRN_ARGV(cairn_path_join(path, channel->tools, JN_TRACER_NAME),
                                                  channel->is_tracer_child ? NULL : JN_TRACER_DETACH),
                               .env = CAIRN_ARGV("LD_PRELOAD"),
                               .fds = {{STDIN_FILENO, calls[1]}, {STDOUT_FILENO, memory[1]}},
                               .close_others = true,
                               .new_session = true,
                               .blocked = &all,
                               .default_signals = true};
    int failure = has_sockets && cairn_child_start(&child, &channel->tracer_pid, NULL) == CAIRN_OK ? 0 : errno;

    cairn_close(&calls[1]);
    cairn_close(&memory[1]);
    channel->tracer = calls[0];
    channel->tracer_memory = memory[0];
    if (failure == 0 && !channel->is_tracer_child) {
        failure = detach_tracer(channel);
    }
    if (failure != 0) {
        end_tracer(channel);
    }
    return failure;
}

/* Sends the tracer a request (filter.h), and waits for its answer, which no stopped call can
 * overtake. Returns 0 or an errno. */
static int ask_tracer(const jn_channel *channel, uint32_t request, pid_t process)
{
    jn_call message = {.thread = process, .flags = request, .arguments = {(uint64_t)channel->opener}};

    if (send(channel->tracer, &message, sizeof message, MSG_NOSIGNAL) != sizeof message) {
        return EPIPE;
    }
    return recv(channel->tracer, &message, sizeof message, 0) == sizeof message ? message.number : EPIPE;
}

void jn_channel_reply(const jn_channel *channel, int32_t answer)
{
    (void)send(channel->greeting[0], &answer, sizeof answer, MSG_NOSIGNAL);
}

cairn_status jn_channel_greet(jn_channel *channel, int32_t *reply, cairn_error *error)
{
    greeting message = {.kind = HAS_NO_FILTER};
    struct msghdr header = CAIRN_PASS_MESSAGE(&message, sizeof message, CAIRN_PASS_FDS(1));
    int listener = -1;
    int32_t answer = 0;

    if (recvmsg(channel->greeting[0], &header, MSG_CMSG_CLOEXEC) < 0) {
        message.error = errno;
    }
    channel->first = message.pid;
    if (message.kind == HAS_LISTENER && cairn_pass_take(&header, &listener, 1) == 1) {
        cairn_close(&channel->listener);
        channel->listener = listener;
        (void)ioctl(channel->listener, NOTIF_SET_FLAGS, SYNC_WAKE_UP); /* Linux 6.6 */
    } else if (message.kind == HAS_LISTENER) {
        answer = -EMFILE;
    } else if (message.kind == NEEDS_TRACER) {
        answer = -start_tracer(channel);
        answer = answer == 0 ? channel->tracer_pid : answer;
    } else if (message.kind == ALLOWS_TRACER) {
        answer = -ask_tracer(channel, JN_TRACE, message.pid);
    }
    *reply = answer;
    if (message.kind == HAS_NO_FILTER) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "this host offers neither a seccomp listener nor ptrace (%s) to see how the program "
                          "changes files",
                          strerror(message.error));
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- calls and their answers */

int jn_channel_descriptor(const jn_channel *channel)
{
    return channel->listener >= 0 ? channel->listener : channel->tracer;
}

bool jn_channel_receive(jn_channel *channel, int events, jn_call *call)
{
    *call = (jn_call){0};
    if (channel->listener >= 0 && (events & POLLIN) != 0) {
        return ioctl(channel->listener, NOTIF_RECV, call) == 0;
    }
    if (channel->listener < 0 && recv(channel->tracer, call, sizeof *call, 0) == sizeof *call) {
        return true;
    }
    if (channel->listener < 0 || (events & POLLHUP) != 0) {
        /* All processes are gone, or the tracer is. */
        cairn_close(&channel->listener);
        end_tracer(channel);
    }
    return false;
}

bool jn_channel_is_waiting(const jn_channel *channel, const jn_call *call)
{
    return channel->listener >= 0 ? ioctl(channel->listener, NOTIF_ID_VALID, &call->id) == 0 || errno != ENOENT
                                  : channel->tracer >= 0;
}

bool jn_channel_resume(const jn_channel *channel, const jn_call *call)
{
    if (channel->listener >= 0) {
        return ioctl(channel->listener, NOTIF_SEND, &(response){.id = call->id, .flags = CONTINUE}) == 0;
    }
    return send(channel->tracer, &(jn_call){.thread = call->thread, .flags = JN_RESUME}, sizeof *call, MSG_NOSIGNAL) >
           0;
}

/* Returns a hexadecimal field of /proc/PID/status, or 0. */
static uint64_t read_field(const char *status, const char *label)
{
    const char *at = status != NULL ? strstr(status, label) : NULL;
    uint64_t value = 0;

    return at != NULL && cairn_take_text(&at, label) && cairn_take_hex(&at, &value) ? value : 0;
}

/* The kernel turns ERESTARTNOINTR into a restart only while it delivers a signal, and the program
 * would otherwise get that errno. So a signal must be pending that no other thread can take. */
bool jn_channel_interrupt(const jn_channel *channel, const jn_call *call)
{
    char *status = cairn_proc_read(call->thread, "status", NULL);
    const uint64_t shared = read_field(status, "\nThreads:\t") == 1 ? read_field(status, "\nShdPnd:\t") : 0;
    const uint64_t pending = (read_field(status, "\nSigPnd:\t") | shared) & ~read_field(status, "\nSigBlk:\t");

    free(status);
    if (pending != 0 && channel->listener >= 0) {
        (void)ioctl(channel->listener, NOTIF_SEND, &(response){.id = call->id, .error = -ERESTARTNOINTR});
    } else if (pending != 0) {
        (void)send(channel->tracer, &(jn_call){.thread = call->thread, .flags = JN_REPEAT}, sizeof *call, MSG_NOSIGNAL);
    }
    return pending != 0;
}

bool jn_channel_complete(const jn_channel *channel, const jn_call *call, int64_t value)
{
    if (channel->listener < 0) {
        const jn_call message = {.thread = call->thread, .flags = JN_COMPLETE, .arguments = {(uint64_t)value}};

        return send(channel->tracer, &message, sizeof message, MSG_NOSIGNAL) == sizeof message;
    }
    return ioctl(channel->listener, NOTIF_SEND, &(response){.id = call->id, .value = value}) == 0;
}

bool jn_channel_give(const jn_channel *channel, const jn_call *call, int fd, uint64_t flags)
{
    const addition given = {
        .id = call->id, .flags = ADDFD_SEND, .source = (uint32_t)fd, .new_flags = (uint32_t)flags & O_CLOEXEC};

    return channel->listener >= 0 &&
           (ioctl(channel->listener, NOTIF_ADDFD, &given) >= 0 || errno == ENOENT || errno == ESRCH);
}

int jn_channel_restart_calls(jn_channel *channel, pid_t thread)
{
    if (channel->listener < 0) { /* no signal ends a stop for the tracer */
        return 0;
    }
    int failure = start_tracer(channel);

    if (failure == 0) {
        failure = ask_tracer(channel, JN_RESTART_CALLS, thread);
    }
    if (failure == EPIPE) {
        end_tracer(channel);
    }
    return failure;
}

/* After a failure the child is treated as any that cannot be traced. */
void jn_channel_follow_fork(jn_channel *channel, pid_t thread)
{
    if (start_tracer(channel) == 0 && ask_tracer(channel, JN_FOLLOW_FORK, thread) == EPERM &&
        allow_tracer(channel->tracer_pid)) {
        (void)ask_tracer(channel, JN_FOLLOW_FORK, thread);
    }
}
