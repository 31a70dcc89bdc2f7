/* Executing a program resets the handler of the agent's signal, whose default action kills. So the
 * signal is ignored from just before, until the new program's agent is ready, or for good if it has
 * none. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/pause.h"
#include "transparent/image/introduce.h"

#include <alloca.h>
#include <fcntl.h>
#include <stdarg.h>
#include <unistd.h>

static cairn_kernel_action ignore_signal(void)
{
    cairn_kernel_action old = {0};

    if (cairn_agent_pid() != cairn_self.pid) { /* a child of vfork, whose program may have no agent */
        cairn_introduce(false);
    }
    (void)cairn_agent_set_action(CAIRN_CUT_SIGNAL, &(cairn_kernel_action){.handler = (uint64_t)SIG_IGN}, &old);
    return old;
}

static int after_failure(const cairn_kernel_action *old)
{
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, CAIRN_CUT_SIGNAL, old, NULL, 8);
    return -1;
}

int cairn_exec(long number, const long arguments[6])
{
    const cairn_kernel_action old = ignore_signal();

    errno = (int)-CAIRN_SYSTEM_CALL(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4]);
    return after_failure(&old);
}

void cairn_agent_exec_unsaved(const char *path, char *const *argv, char *const *environment)
{
    cairn_pause_before_obstacle();
    (void)cairn_exec(SYS_execve, (const long[6]){(long)path, (long)argv, (long)environment});
}

/* Most entries share a page with the one before, which spares a system call for each. */
static bool is_readable_after(const void *before, const void *address)
{
    return (before != NULL && (uintptr_t)before / CAIRN_PAGE_BYTES == (uintptr_t)address / CAIRN_PAGE_BYTES) ||
           cairn_is_readable(address, 1);
}

/* The kernel would answer EFAULT, where adding the libraries would crash. */
static bool has_bad_pointer(char *const environment[])
{
    for (char *const *entry = environment; entry != NULL; entry++) {
        const bool is_first = entry == environment;

        if (!is_readable_after(is_first ? NULL : (const void *)(entry - 1), (const void *)entry) ||
            (*entry != NULL && !is_readable_after(is_first ? NULL : entry[-1], *entry))) {
            return true;
        }
        if (*entry == NULL) {
            break;
        }
    }
    return false;
}

#define WITH_LIBRARIES(environment) (has_bad_pointer(environment) ? (environment) : CAIRN_WITH_LIBRARIES(environment))

static int execute(const char *path, char *const argv[], char *const environment[], bool searches)
{
    char buffer[CAIRN_PROC_PATH_BYTES];
    uint64_t mask = 0;

    cairn_pause_before_exec(path, searches);
    path = cairn_paths_translate(path, buffer);
    environment = WITH_LIBRARIES(environment);
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, 8);
    (void)cairn_agent_set_mask(cairn_shield_mask(mask, path, searches));
    if (searches) {
        const cairn_kernel_action old = ignore_signal();

        (void)CAIRN_NEXT(execvpe)(path, argv, environment);
        (void)after_failure(&old);
    } else {
        (void)cairn_exec(SYS_execve, (const long[6]){(long)path, (long)argv, (long)environment});
    }
    (void)cairn_agent_set_mask(mask);
    return -1;
}

CAIRN_WRAPPER int execve(const char *path, char *const argv[], char *const environment[])
{
    return execute(path, argv, environment, false);
}

CAIRN_WRAPPER int execv(const char *path, char *const argv[])
{
    return execute(path, argv, environ, false);
}

CAIRN_WRAPPER int execvpe(const char *file, char *const argv[], char *const environment[])
{
    return execute(file, argv, environment, true);
}

CAIRN_WRAPPER int execvp(const char *file, char *const argv[])
{
    return execute(file, argv, environ, true);
}

CAIRN_WRAPPER int execveat(int directory, const char *path, char *const argv[], char *const environment[], int flags)
{
    char buffer[CAIRN_PROC_PATH_BYTES];

    path = cairn_paths_translate(path, buffer);
    environment = WITH_LIBRARIES(environment);
    return cairn_exec(SYS_execveat, (const long[6]){directory, (long)path, (long)argv, (long)environment, flags});
}

CAIRN_WRAPPER int fexecve(int fd, char *const argv[], char *const environment[])
{
    char *const *volatile arguments = argv; /* glibc declares that it is not NULL, and checks it */

    if (fd < 0 || arguments == NULL || environment == NULL) {
        return (int)cairn_agent_result(-EINVAL);
    }
    return execveat(fd, "", argv, environment, AT_EMPTY_PATH);
}

typedef enum list_kind { PLAIN, SEARCHES, WITH_ENVIRONMENT } list_kind;

static int execute_list(const char *path, const char *first, va_list rest, list_kind kind)
{
    size_t count = 1;
    va_list copy;

    va_copy(copy, rest);
    while (va_arg(copy, char *) != NULL) {
        count++;
    }
    va_end(copy);
    char **argv = alloca((count + 1) * sizeof *argv);
    argv[0] = (char *)first;
    for (size_t i = 1; i <= count; i++) {
        argv[i] = va_arg(rest, char *);
    }
    return execute(path, argv, kind == WITH_ENVIRONMENT ? va_arg(rest, char **) : environ, kind == SEARCHES);
}

#define WRAP_LIST(name, kind)                                                                                          \
    CAIRN_WRAPPER int name(const char *path, const char *first, ...)                                                   \
    {                                                                                                                  \
        va_list rest;                                                                                                  \
        va_start(rest, first);                                                                                         \
        const int result = execute_list(path, first, rest, kind);                                                      \
        va_end(rest);                                                                                                  \
        return result;                                                                                                 \
    }

WRAP_LIST(execl, PLAIN)
WRAP_LIST(execlp, SEARCHES)
WRAP_LIST(execle, WITH_ENVIRONMENT)
