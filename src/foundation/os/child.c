#include "foundation/os/child.h"

#include "foundation/base/fail.h"
#include "foundation/base/pack.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/limits.h"
#include "foundation/os/long_wait.h"
#include "foundation/os/time.h"

#include <alloca.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <poll.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---------------------------------------------------------------- in the child */

/* posix_spawn can set no parent-death signal, and closes other descriptors only since glibc 2.34.
 * So the child is made by vfork. Until exec it shares the parent's memory: the functions of this
 * section make system calls only, and write to nothing but their own stack and errno. */

static void set_death_signal(int signal, pid_t parent)
{
    if (signal != 0) {
        (void)prctl(PR_SET_PDEATHSIG, signal);
        /* The parent may have died already. getppid is 0 in a new pid namespace. */
        if (getppid() != parent && getppid() != 0) {
            _exit(128 + signal);
        }
    }
}

static void reset_handlers(bool ignored_too)
{
    for (int signal = 1; signal < NSIG; signal++) {
        struct sigaction action;

        if (sigaction(signal, NULL, &action) == 0 && action.sa_handler != SIG_DFL &&
            (ignored_too || action.sa_handler != SIG_IGN)) {
            (void)sigaction(signal, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
        }
    }
}

static bool close_all_on_exec(void)
{
    _Alignas(struct dirent64) char entries[2048];
    const int dir = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    long bytes = -1;

    while (dir >= 0 && (bytes = syscall(SYS_getdents64, dir, entries, sizeof entries)) > 0) {
        for (long at = 0; at < bytes;) {
            const struct dirent64 *entry = (const struct dirent64 *)(void *)(entries + at);
            const int fd = (int)cairn_leading_u64(entry->d_name, 0);

            if (fd > STDERR_FILENO) {
                (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
            }
            at += entry->d_reclen;
        }
    }
    return bytes == 0;
}

static cairn_child_fd fd_at(const cairn_child *child, size_t index)
{
    return index < CAIRN_CHILD_FDS ? child->fds[index] : child->more_fds[index - CAIRN_CHILD_FDS];
}

static bool is_target(const cairn_child *child, int fd)
{
    for (size_t i = 0; i < CAIRN_CHILD_FDS + child->more_count; i++) {
        if (fd_at(child, i).child == fd) {
            return true;
        }
    }
    return false;
}

/* Returns the descriptor or a duplicate of it that no target overwrites, or -1. */
static int move_aside(const cairn_child *child, int fd)
{
    while (fd >= 0 && is_target(child, fd)) {
        fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    }
    return fd;
}

static bool place_fd(cairn_child_fd fd, int source)
{
    if (fd.parent == CAIRN_CHILD_CLOSED) {
        (void)close(fd.child);
        return true;
    }
    if (fd.child == fd.parent) {
        return fd.child == 0 || fcntl(fd.child, F_SETFD, 0) == 0;
    }
    return dup2(source, fd.child) >= 0;
}

static bool place_fds(const cairn_child *child, int *report)
{
    const size_t count = CAIRN_CHILD_FDS + child->more_count;
    int *const sources = alloca(count * sizeof *sources);
    const int moved = move_aside(child, *report);

    if (moved < 0) {
        return false;
    }
    *report = moved;
    for (size_t i = 0; i < count; i++) {
        const cairn_child_fd fd = fd_at(child, i);

        sources[i] = fd.parent == CAIRN_CHILD_NULL ? open("/dev/null", O_RDWR | O_CLOEXEC) : fd.parent;
        if (fd.child != fd.parent && (sources[i] = move_aside(child, sources[i])) == -1) {
            return false;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (!place_fd(fd_at(child, i), sources[i])) {
            return false;
        }
    }
    return true;
}

/* Writes errno to `report` if the program cannot be executed. */
static _Noreturn __attribute__((noinline, no_sanitize_address)) void
exec_child(const cairn_child *child, char **environment, pid_t parent, int report)
{
    sigset_t none;

    (void)sigemptyset(&none);
    reset_handlers(child->default_signals);
    set_death_signal(child->death_signal, parent);
    cairn_limits_lower_in_child();
    errno = child->before_exec != NULL ? child->before_exec(child->context) : 0;
    if (errno == 0 && (child->new_session ? setsid() >= 0 : !child->new_group || setpgid(0, 0) == 0) &&
        (!child->close_others || close_all_on_exec()) && place_fds(child, &report) &&
        sigprocmask(SIG_SETMASK, child->blocked != NULL ? child->blocked : &none, NULL) == 0) {
        (void)execvpe(child->program != NULL ? child->program : child->argv[0], (char *const *)child->argv,
                      environment);
    }
    const int failure = errno;
    (void)!write(report, &failure, sizeof failure);
    _exit(127);
}

/* ---------------------------------------------------------------- in the parent */

static bool is_changed(const char *variable, const char *const *changes)
{
    for (; changes != NULL && *changes != NULL; changes++) {
        const size_t length = strcspn(*changes, "=*");

        if (strncmp(variable, *changes, length) == 0 && ((*changes)[length] == '*' || variable[length] == '=')) {
            return true;
        }
    }
    return false;
}

/* Returns an array to be freed, whose strings are borrowed; NULL without memory. */
static char **make_environment(const char *const *changes)
{
    cairn_pack all = {0};
    const char *const end = NULL;

    for (char **variable = environ; variable != NULL && *variable != NULL; variable++) {
        cairn_pack_bytes(&all, variable, is_changed(*variable, changes) ? 0 : sizeof *variable);
    }
    for (; changes != NULL && *changes != NULL; changes++) {
        cairn_pack_bytes(&all, changes, strchr(*changes, '=') == NULL ? 0 : sizeof *changes);
    }
    cairn_pack_bytes(&all, &end, sizeof end);
    if (!cairn_pack_ok(&all)) {
        free(all.data);
        return NULL;
    }
    return (char **)(void *)all.data;
}

/* All signals are blocked until the child has reset the handlers. Returns -1 with errno set. */
static __attribute__((noinline)) pid_t spawn(const cairn_child *child, char **environment, int report)
{
    const pid_t parent = getpid();
    sigset_t all;
    sigset_t old;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &old);
    const pid_t pid = vfork(); /* NOLINT(clang-analyzer-security.insecureAPI.vfork) */
    if (pid == 0) {
        exec_child(child, environment, parent, report); /* NOLINT(clang-analyzer-unix.Vfork) */
    }
    (void)pthread_sigmask(SIG_SETMASK, &old, NULL);
    return pid;
}

static cairn_status fail_start(const cairn_child *child, int failure, cairn_error *error)
{
    const cairn_status status = cairn_fail_errno(error, failure, child->argv[0], "cannot be started");

    errno = failure;
    return status;
}

cairn_status cairn_child_start(const cairn_child *child, pid_t *pid, cairn_error *error)
{
    char **environment = make_environment(child->env);
    int report[2] = {-1, -1};

    *pid = environment != NULL && pipe2(report, O_CLOEXEC) == 0 ? spawn(child, environment, report[1]) : -1;
    int failure = *pid < 0 ? errno : 0;
    cairn_close(&report[1]);
    if (*pid > 0 && cairn_read_all(report[0], &failure, sizeof failure) > 0) {
        (void)cairn_child_wait(*pid);
    }
    cairn_close(&report[0]);
    free(environment);
    if (failure != 0) {
        *pid = 0;
        return fail_start(child, failure, error);
    }
    return CAIRN_OK;
}

int cairn_child_wait(pid_t pid)
{
    int status = 0;

    if (pid <= 0) { /* waitpid would take any child */
        errno = ECHILD;
        return -1;
    }
    if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0) {
        return -1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* Adds a redirection unless the descriptor has one. Returns false if `fds` is full. */
static bool add_default(cairn_child *child, int target, int source)
{
    cairn_child_fd *unused = NULL;

    for (cairn_child_fd *fd = child->fds; fd < child->fds + CAIRN_CHILD_FDS; fd++) {
        if (fd->child == 0 && fd->parent == 0) {
            unused = fd;
        } else if (fd->child == target) {
            return true;
        }
    }
    if (unused != NULL) {
        *unused = (cairn_child_fd){target, source};
    }
    errno = EMFILE;
    return unused != NULL;
}

/* Reads the pipe, if any, to its end, and waits until the child can be reaped. Returns an errno,
 * or 0. */
static int collect(const cairn_child *child, pid_t pid, int fd, double deadline, cairn_pack *output)
{
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    siginfo_t ended = {0};
    cairn_long_wait wait = {.is_quiet = !isinf(deadline) && child->awaited_in_resume == NULL};
    double pause = 0.0001; /* a child that has closed its output is usually about to exit */
    char chunk[8192];

    while (cairn_pack_ok(output) && cairn_monotonic() < deadline) {
        const int left_ms = cairn_ms_until(deadline);

        if (child->awaited_in_resume != NULL) {
            cairn_long_wait_in_resume(&wait, "%s", child->awaited_in_resume);
        } else {
            cairn_long_wait_tick(&wait, child->argv[0], pid, "to exit");
        }
        if (readable.fd >= 0 && poll(&readable, 1, left_ms >= 0 && left_ms < 1000 ? left_ms : 1000) > 0) {
            const ssize_t got = TEMP_FAILURE_RETRY(read(fd, chunk, sizeof chunk));

            cairn_pack_bytes(output, got > 0 ? chunk : "", got > 0 ? (size_t)got : 1);
            readable.fd = got > 0 ? fd : -1;
        } else if (readable.fd < 0) {
            if (waitid(P_PID, (id_t)pid, &ended, WEXITED | WNOHANG | WNOWAIT) != 0 || ended.si_pid != 0) {
                cairn_long_wait_end(&wait);
                return 0;
            }
            cairn_sleep(pause);
            pause *= pause < 0.01 ? 2 : 1;
        }
    }
    cairn_long_wait_end(&wait);
    return cairn_pack_ok(output) ? ETIMEDOUT : ENOMEM;
}

int cairn_child_wait_reported(pid_t pid, const char *name)
{
    cairn_pack no_output = {0};

    (void)collect(&(cairn_child){.argv = CAIRN_ARGV(name)}, pid, -1, INFINITY, &no_output);
    return cairn_child_wait(pid);
}

int cairn_child_run(const cairn_child *child, bool with_stderr, double timeout, char **output, cairn_error *error)
{
    cairn_child piped = *child;
    cairn_pack text = {0};
    int ends[2] = {-1, -1};
    int result = -1;
    pid_t pid = 0;

    if (pipe2(ends, O_CLOEXEC) != 0 || !add_default(&piped, STDIN_FILENO, CAIRN_CHILD_NULL) ||
        !add_default(&piped, STDOUT_FILENO, ends[1]) ||
        !add_default(&piped, STDERR_FILENO, with_stderr ? ends[1] : CAIRN_CHILD_NULL)) {
        (void)fail_start(child, errno, error);
    } else if (cairn_child_start(&piped, &pid, error) == CAIRN_OK) {
        cairn_close(&ends[1]);
        const int failure = collect(child, pid, ends[0], timeout > 0 ? cairn_monotonic() + timeout : INFINITY, &text);
        if (failure != 0) {
            (void)kill(child->new_group || child->new_session ? -pid : pid, SIGKILL);
        }
        result = cairn_child_wait(pid);
        if (failure == ETIMEDOUT) {
            (void)cairn_fail(error, CAIRN_E_TIMEOUT, "%s: did not end within %g s", child->argv[0], timeout);
        } else if (failure != 0 || result < 0) {
            (void)cairn_fail_errno(error, failure != 0 ? failure : errno, child->argv[0], "wait");
        }
        result = failure != 0 ? -1 : result;
    }
    cairn_close(&ends[0]);
    cairn_close(&ends[1]);
    if (result < 0 || output == NULL) {
        free(text.data);
        text.data = NULL;
    }
    if (output != NULL) {
        *output = (char *)text.data;
    }
    return result;
}

cairn_status cairn_exec(const char *path, char *const *argv, cairn_error *error)
{
    (void)fflush(NULL);
    (void)execv(path, argv);
    return cairn_fail_errno(error, errno, path, "cannot be started");
}

pid_t cairn_fork(int death_signal)
{
    const pid_t parent = getpid();

    (void)fflush(NULL);
    const pid_t pid = fork();
    if (pid == 0) {
        set_death_signal(death_signal, parent);
    }
    return pid;
}
