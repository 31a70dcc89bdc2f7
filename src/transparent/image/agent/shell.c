/* system and popen. glibc's own keep the kernel's id of their child where no wrapper can translate
 * it, and a program may be in them for its whole run: a driver in system, a dump through gzip in
 * popen. */
#include "transparent/image/agent/parts.h"

#include <fcntl.h>
#include <pthread.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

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

static int start_shell(pid_t *pid, const char *command, const posix_spawn_file_actions_t *actions,
                       const posix_spawnattr_t *attributes)
{
    return posix_spawn(pid, "/bin/sh", actions, attributes, (char *[]){"sh", "-c", (char *)command, NULL}, environ);
}

static int wait_for_shell(pid_t pid)
{
    int status = -1;

    return TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid ? status : -1;
}

/* ---------------------------------------------------------------- system */

/* Sets the signals whose action the shell must get back. */
static void ignore_interrupts(sigset_t *defaults)
{
    const struct sigaction ignore = {.sa_handler = SIG_IGN};

    (void)pthread_mutex_lock(&lock);
    if (system_callers++ == 0) {
        (void)sigaction(SIGINT, &ignore, &interrupt_action);
        (void)sigaction(SIGQUIT, &ignore, &quit_action);
    }
    (void)sigemptyset(defaults);
    if (interrupt_action.sa_handler != SIG_IGN) {
        (void)sigaddset(defaults, SIGINT);
    }
    if (quit_action.sa_handler != SIG_IGN) {
        (void)sigaddset(defaults, SIGQUIT);
    }
    (void)pthread_mutex_unlock(&lock);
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

static int run_shell(const char *command, pid_t *pid, const sigset_t *defaults)
{
    posix_spawnattr_t attributes;
    sigset_t child_signal;
    sigset_t mask;

    (void)sigemptyset(&child_signal);
    (void)sigaddset(&child_signal, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &child_signal, &mask);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &mask);
    (void)posix_spawnattr_setsigdefault(&attributes, defaults);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    const int failure = start_shell(pid, command, NULL, &attributes);
    (void)posix_spawnattr_destroy(&attributes);
    const int status = failure == 0 ? wait_for_shell(*pid) : W_EXITCODE(127, 0);
    *pid = 0;
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    errno = failure != 0 ? failure : errno;
    return status;
}

CAIRN_WRAPPER int system(const char *command)
{
    sigset_t defaults;
    pid_t pid = 0;
    int status;

    ignore_interrupts(&defaults);
    pthread_cleanup_push(end_system, &pid);
    status = run_shell(command != NULL ? command : "exit 0", &pid, &defaults);
    pthread_cleanup_pop(1);
    return command != NULL ? status : status == 0;
}

/* ---------------------------------------------------------------- popen */

/* The shell inherits no pipe of an earlier popen. Returns an errno, or 0. */
static int start_with_pipe(command_stream *entry, const char *command, int child_end, int target)
{
    posix_spawn_file_actions_t actions;
    int failure = posix_spawn_file_actions_init(&actions);

    if (failure != 0) {
        return failure;
    }
    /* Before glibc 2.29, dup2 to the same number leaves close-on-exec set. */
    failure = child_end == target ? (fcntl(target, F_SETFD, 0) == 0 ? 0 : errno)
                                  : posix_spawn_file_actions_adddup2(&actions, child_end, target);
    for (const command_stream *other = streams; other != NULL && failure == 0; other = other->next) {
        failure = other->fd != target ? posix_spawn_file_actions_addclose(&actions, other->fd) : 0;
    }
    failure = failure != 0 ? failure : start_shell(&entry->pid, command, &actions, NULL);
    (void)posix_spawn_file_actions_destroy(&actions);
    return failure;
}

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
    const int failure = stream == NULL ? ENOMEM : start_with_pipe(entry, command, ends[!writes], !writes);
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
