/* The thread is followed by its system calls. A breakpoint or a single step would raise SIGTRAP,
 * for which the kernel removes the program's handler if the signal is blocked. */
#include "transparent/image/bare/inject/parts.h"

#include <sys/wait.h>
#include <unistd.h>

#define IS_EVENT_STOP(status) ((status) >> 8 == PTRACE_EVENT_STOP)

/* Returns the signal and the event of the next stop, or 0. An exit is left to the tracer's own loop,
 * and __WCLONE ends the wait for a child that is no longer traced. */
static int proceed(pid_t thread, enum __ptrace_request how, long signal)
{
    siginfo_t stop = {0};

    if (ptrace(how, thread, NULL, (void *)signal) != 0 ||
        TEMP_FAILURE_RETRY(waitid(P_PID, (id_t)thread, &stop, WSTOPPED | (int)__WCLONE)) != 0) {
        return 0;
    }
    return stop.si_status;
}

/* SIGSTOP cannot be blocked. The kernel suspends the thread again when its tracer leaves it. */
static bool reach_call(pid_t thread)
{
    int status = 0;

    do {
        status = proceed(thread, PTRACE_SYSCALL, status == SIGSTOP ? SIGSTOP : 0);
    } while (status == SIGSTOP || IS_EVENT_STOP(status) || status >> 8 == PTRACE_EVENT_SECCOMP);
    return status == SIGTRAP;
}

/* Each call stops twice, at its beginning and at its end. */
long cairn_inject_run(pid_t thread, uint64_t address, const cairn_arch_call *call)
{
    cairn_arch_registers registers;

    if (!cairn_arch_divert(thread, address, call)) {
        return -ESRCH;
    }
    for (int stops = 0; stops < 2; stops += registers.number == call->number) {
        if (!reach_call(thread) || !cairn_arch_get_registers(thread, &registers)) {
            return -ESRCH;
        }
    }
    return cairn_arch_traced_result(&registers);
}

long cairn_inject_settle(pid_t thread)
{
    return ptrace(PTRACE_INTERRUPT, thread, NULL, NULL) == 0 && IS_EVENT_STOP(proceed(thread, PTRACE_CONT, 0)) ? 0
                                                                                                               : -ESRCH;
}
