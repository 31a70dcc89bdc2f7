/* Children that are copies of their parent, but that `fork` has not made. They run no handlers of
 * pthread_atfork, so these wrappers tell the agent that it is in a new process. A child that shares
 * something with its parent is not told, because no restore could make it again. It never stops,
 * which the owner reports. */
#include "transparent/image/agent/parts.h"

#include <sched.h>
#include <stdarg.h>
#include <unistd.h>

#define WITH_PIDFD 0x1000 /* CLONE_PIDFD, which the headers of Linux 4.18 lack */

typedef struct clone3_arguments {
    uint64_t flags, pidfd, child_id, parent_id, exit_signal, stack, stack_bytes, thread_pointer;
} clone3_arguments;

static bool is_like_fork(uint64_t flags)
{
    return (flags & ~(uint64_t)(CLONE_PARENT | CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | WITH_PIDFD)) == SIGCHLD;
}

/* Takes the result of the system call, in both processes. */
static pid_t after_copy(long result)
{
    if (result == 0) {
        cairn_cut_after_fork();
    }
    return cairn_after_vfork(result);
}

CAIRN_WRAPPER pid_t _Fork(void)
{
    cairn_before_child();
    const pid_t pid = CAIRN_NEXT_OR(CAIRN_ABSENT, _Fork, );
    return after_copy(pid < 0 ? -errno : pid);
}

typedef struct child_start {
    int (*function)(void *);
    void *argument;
} child_start;

static int begin_child(void *argument)
{
    const child_start start = *(const child_start *)argument;

    (void)after_copy(0);
    return start.function(start.argument);
}

CAIRN_WRAPPER int clone(int (*function)(void *), void *stack, int flags, void *argument, ...)
{
    va_list rest;

    va_start(rest, argument);
    void *const parent_id = va_arg(rest, void *);
    void *const thread_pointer = va_arg(rest, void *);
    void *const child_id = va_arg(rest, void *);
    va_end(rest);
    if (function == NULL || !is_like_fork((unsigned)flags)) {
        return CAIRN_NEXT(clone)(function, stack, flags, argument, parent_id, thread_pointer, child_id);
    }
    cairn_before_child();
    const pid_t pid = CAIRN_NEXT(clone)(begin_child, stack, flags, &(child_start){function, argument}, parent_id,
                                        thread_pointer, child_id);
    return after_copy(pid < 0 ? -errno : pid);
}

/* A child with a stack of its own does not return from the call. */
static bool returns_like_fork(long number, const long arguments[6])
{
    const clone3_arguments *given = (const clone3_arguments *)arguments[0];

    if (number == CAIRN_SYS_CLONE3) {
        return cairn_is_readable(given, sizeof *given) && given->stack == 0 && (given->flags & CSIGNAL) == 0 &&
               is_like_fork(given->flags | given->exit_signal);
    }
    const cairn_arch_call call = cairn_arch_common_call(number, arguments);

    return call.number == SYS_clone && call.arguments[1] == 0 && is_like_fork((uint64_t)call.arguments[0]);
}

bool cairn_forks_call(long number, const long arguments[6], long *result)
{
    if (!returns_like_fork(number, arguments)) {
        return false;
    }
    cairn_before_child();
    *result =
        after_copy(CAIRN_SYSTEM_CALL(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4]));
    return true;
}
