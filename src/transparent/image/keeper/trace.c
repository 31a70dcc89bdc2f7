#include "transparent/image/keeper/trace.h"

#include "foundation/os/proc.h"
#include "transparent/image/bare/bare.h"
#include "transparent/image/system_call.h"
#include "transparent/image/thread_status.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

/* A thread is still traced if it has discarded the last signal, by ignoring it. It must never have
 * two, since the second would come without a tracer. */
static bool has_lost_signal(pid_t thread)
{
    char *status = cairn_proc_read(thread, "status", NULL);
    const bool has_lost = cairn_status_tracer(status) == getpid() &&
                          !cairn_status_has_signal(status, "\nSigPnd:\t", CAIRN_CUT_SIGNAL) &&
                          ptrace(PTRACE_GETSIGINFO, thread, NULL, &(siginfo_t){0}) != 0;

    free(status);
    return has_lost;
}

void cairn_keeper_trace(cairn_tree_control *control, uint64_t request)
{
    const uint32_t slot = (uint32_t)request;
    const uint64_t wanted = slot < CAIRN_CONTROL_THREADS ? control->slots[slot] : 0;
    const pid_t thread = cairn_slot_thread(wanted);
    const uint64_t pid = request >> 32;
    siginfo_t info = {.si_signo = CAIRN_CUT_SIGNAL, .si_code = CAIRN_CODE_INJECT};

    if (wanted != cairn_slot_wanted(control->round, thread) || CAIRN_SYSTEM_CALL(SYS_tgkill, pid, thread, 0) != 0) {
        return; /* the request is of an earlier round */
    }
    if (ptrace(PTRACE_SEIZE, thread, NULL, NULL) == 0 || has_lost_signal(thread)) {
        info.si_value.sival_int = (int)slot;
        (void)CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, pid, thread, CAIRN_CUT_SIGNAL, &info);
    }
}

static void serve(cairn_tree_control *control, pid_t thread, int status)
{
    const long signal = status & 0xff;
    int failure = 0;

    if (status >> 8 == PTRACE_EVENT_STOP) { /* job control */
        (void)ptrace(signal == SIGTRAP ? PTRACE_CONT : PTRACE_LISTEN, thread, NULL, NULL);
        return;
    }
    if (!(CAIRN_BARE_IS_PORTED && cairn_bare_intercept(thread, &failure))) {
        (void)ptrace(PTRACE_CONT, thread, NULL, (void *)signal);
        return;
    }
    if (failure != 0 && failure != ESRCH && failure != EALREADY) {
        control->injection_failure = (uint64_t)thread << 32 | (uint32_t)failure;
    }
    (void)ptrace(PTRACE_DETACH, thread, NULL, NULL);
}

/* With __WCLONE, the wait leaves out the children that are not traced. */
void cairn_keeper_serve_traced(cairn_tree_control *control)
{
    siginfo_t stop = {0};

    while (waitid(P_ALL, 0, &stop, WSTOPPED | WNOHANG | (int)__WCLONE) == 0 && stop.si_pid != 0) {
        serve(control, stop.si_pid, stop.si_status);
    }
}
