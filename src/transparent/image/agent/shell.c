/* system and popen. glibc's own keep the kernel's id of their child where no wrapper can translate
 * it, and a program may be in them for its whole run: a driver in system, a dump through gzip in
 * popen. */
#include "transparent/image/agent/parts.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SHELL "/bin/sh"

typedef struct command_stream {
    struct command_stream *next;
    FILE *stream;
    int fd;
    pid_t pid;
} command_stream;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static command_stream *_Atomic streams;
static unsigned system_callers;
static struct sigaction interrupt_action, quit_action;

static void after_fork(void)
{
    (void)pthread_mutex_init(&lock, NULL);
}

__attribute__((constructor)) static void start(void)
{
    (void)pthread_atfork(NULL, NULL, after_fork);
}

static int wait_for_shell(pid_t pid)
{
    int status = -1;

    return TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid ? status : -1;
}

typedef struct shell_start {
    const char *command;
    uint64_t defaults;    /* ignored signals that get their default actions back */
    const uint64_t *mask; /* NULL: the thread's */
    int pipe, target;     /* of popen, or -1: the shell's end, and the number that it gets */
} shell_start;

/* No handler may run in the parent's memory. The shell inherits no pipe of an earlier popen. */
static void prepare_child(const shell_start *start)
{
    for (int signal = 1; signal < NSIG; signal++) {
        cairn_kernel_action action = {0};

        (void)cairn_agent_set_action(signal, NULL, &action);
        if (signal != CAIRN_CUT_SIGNAL &&
            (action.handler > (uint64_t)SIG_IGN || (start->defaults & CAIRN_SIGNAL_BIT(signal)) != 0)) {
            (void)cairn_agent_set_action(signal, &(cairn_kernel_action){0}, NULL);
        }
    }
    if (start->pipe < 0) {
        return;
    }
    (void)(start->pipe == start->target ? CAIRN_SYSTEM_CALL(SYS_fcntl, start->target, F_SETFD, 0)
                                        : CAIRN_SYSTEM_CALL(SYS_dup3, start->pipe, start->target));
    for (const command_stream *other = streams; other != NULL; other = other->next) {
        if (other->fd != start->target) {
            (void)CAIRN_SYSTEM_CALL(SYS_close, other->fd);
        }
    }
}

static _Noreturn void run_child(const shell_start *start, char *const *environment, uint64_t mask,
                                volatile int *failure)
{
    const char *const argv[] = {"sh", "-c", start->command, NULL};

    prepare_child(start);
    (void)cairn_agent_set_mask(cairn_shield_mask(start->mask != NULL ? *start->mask : mask, SHELL, false));
    (void)cairn_exec(SYS_execve, (const long[6]){(long)SHELL, (long)argv, (long)environment});
    *failure = errno;
    _exit(127);
}

/* posix_spawn would set the actions of all signals, and the journal's filter stops each such call.
 * Returns an errno, or 0. */
static int start_shell(pid_t *pid, const shell_start *start)
{
    char *const *environment = CAIRN_WITH_LIBRARIES(environ);
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);
    volatile int failure = 0;
    const pid_t child = vfork(); // NOLINT(clang-analyzer-security.insecureAPI.vfork): as posix_spawn does

    if (child == 0) {
        run_child(start, environment, mask, &failure); // NOLINT(clang-analyzer-unix.Vfork): as above
    }
    failure = child < 0 ? errno : failure;
    (void)cairn_agent_set_mask(mask);
    if (failure == 0) {
        *pid = child;
    } else if (child > 0) {
        (void)wait_for_shell(child);
    }
    return failure;
}

/* ---------------------------------------------------------------- system */

/* Returns the signals whose action the shell must get back. */
static uint64_t ignore_interrupts(void)
{
    const struct sigaction ignore = {.sa_handler = SIG_IGN};

    (void)pthread_mutex_lock(&lock);
    if (system_callers++ == 0) {
        (void)sigaction(SIGINT, &ignore, &interrupt_action);
        (void)sigaction(SIGQUIT, &ignore, &quit_action);
    }
    const uint64_t defaults = (interrupt_action.sa_handler != SIG_IGN ? CAIRN_SIGNAL_BIT(SIGINT) : 0) |
                              (quit_action.sa_handler != SIG_IGN ? CAIRN_SIGNAL_BIT(SIGQUIT) : 0);

    (void)pthread_mutex_unlock(&lock);
    return defaults;
}

/* *shell is not 0 if the thread was cancelled while it waited. */
static void end_system(void *shell)
{
    const pid_t pid = *(pid_t *)shell;

    if (pid != 0 && kill(pid, SIGKILL) == 0) {
        (void)wait_for_shell(pid);
    }
    (void)pthread_mutex_lock(&lock);
    if (--system_callers == 0) {
        (void)sigaction(SIGINT, &interrupt_action, NULL);
        (void)sigaction(SIGQUIT, &quit_action, NULL);
    }
    (void)pthread_mutex_unlock(&lock);
}

static int run_shell(const char *command, pid_t *pid, uint64_t defaults)
{
    sigset_t child_signal;
    sigset_t mask;

    (void)sigemptyset(&child_signal);
    (void)sigaddset(&child_signal, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &child_signal, &mask);
    const int failure = start_shell(pid, &(shell_start){command, defaults, &mask.__val[0], -1, -1});
    const int status = failure == 0 ? wait_for_shell(*pid) : W_EXITCODE(127, 0);
    *pid = 0;
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    errno = failure != 0 ? failure : errno;
    return status;
}

CAIRN_WRAPPER int system(const char *command)
{
    const uint64_t defaults = ignore_interrupts();
    pid_t pid = 0;
    int status;

    pthread_cleanup_push(end_system, &pid);
    status = run_shell(command != NULL ? command : "exit 0", &pid, defaults);
    pthread_cleanup_pop(1);
    return command != NULL ? status : status == 0;
}

/* ---------------------------------------------------------------- popen */

CAIRN_WRAPPER FILE *popen(const char *command, const char *mode)
{
    const bool writes = strchr(mode, 'w') != NULL;
    int ends[2];

    if (mode[strspn(mode, "rwe")] != '\0' || writes == (strchr(mode, 'r') != NULL)) {
        errno = EINVAL;
        return NULL;
    }
    command_stream *entry = malloc(sizeof *entry);
    if (entry == NULL || pipe2(ends, O_CLOEXEC) != 0) {
        free(entry);
        return NULL;
    }
    entry->fd = ends[writes];
    FILE *stream = entry->stream = fdopen(entry->fd, writes ? "w" : "r");
    (void)pthread_mutex_lock(&lock);
    const int failure =
        stream == NULL ? ENOMEM : start_shell(&entry->pid, &(shell_start){command, 0, NULL, ends[!writes], !writes});
    if (failure == 0) {
        (void)fcntl(entry->fd, F_SETFD, strchr(mode, 'e') != NULL ? FD_CLOEXEC : 0);
        entry->next = streams;
        streams = entry;
    }
    (void)pthread_mutex_unlock(&lock);
    (void)close(ends[!writes]);
    if (failure != 0) {
        (void)(stream != NULL ? fclose(stream) : close(entry->fd));
        free(entry);
        errno = failure;
        return NULL;
    }
    return stream;
}

/* Returns the stream's shell, or 0 if popen has not made it. */
static pid_t remove_stream(const FILE *stream)
{
    command_stream *before = NULL;
    pid_t pid = 0;

    (void)pthread_mutex_lock(&lock);
    command_stream *entry = streams;
    for (; entry != NULL && entry->stream != stream; entry = entry->next) {
        before = entry;
    }
    if (entry != NULL) {
        pid = entry->pid;
        if (before != NULL) {
            before->next = entry->next;
        } else {
            streams = entry->next;
        }
    }
    (void)pthread_mutex_unlock(&lock);
    free(entry);
    return pid;
}

/* In glibc, fclose and pclose do the same. */
static int close_stream(FILE *stream)
{
    const pid_t pid = streams != NULL ? remove_stream(stream) : 0;
    const int result = CAIRN_NEXT(fclose)(stream);
    const int status = pid != 0 ? wait_for_shell(pid) : 0;

    return status != 0 ? status : result;
}

CAIRN_WRAPPER int fclose(FILE *stream)
{
    return close_stream(stream);
}

CAIRN_WRAPPER int pclose(FILE *stream)
{
    return close_stream(stream);
}
