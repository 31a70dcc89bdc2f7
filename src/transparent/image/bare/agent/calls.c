/* The agent continues a call that a cut has interrupted (agent/continue.h). Here no wrapper has seen
 * the call, and no entry stands before the program's handlers. */
#include "transparent/image/agent/continue.h"
#include "transparent/image/bare/agent/parts.h"

#define SIGNALS 64

static bool has_handler(int signal, cairn_kernel_action *action)
{
    return cairn_agent_set_action(signal, NULL, action) == 0 && action->handler > (uint64_t)SIG_IGN;
}

/* A continued timeout counts from the cut. Go expects these two waits to be interrupted, and then
 * computes what is really left. */
static bool is_wait_of_go(long number)
{
    cairn_kernel_action action = {0};

    return (number == SYS_futex || number == SYS_epoll_pwait) && has_handler(SIGURG, &action) &&
           cairn_is_action_of_go(SIGURG, &action);
}

static bool is_of_system_v(long number)
{
    return number == SYS_semop || number == SYS_semtimedop || number == SYS_msgsnd || number == SYS_msgrcv;
}

void cairn_bare_name_call(ucontext_t *context, long number)
{
    const cairn_arch_call call = cairn_arch_call_of(context);

    cairn_current_call = (cairn_named_call){number >= 0 ? number + 1 : 0, call.arguments[0], call.arguments[1]};
    if (!cairn_arch_is_after_call(context)) {
        return;
    }
    if (number < 0 || is_wait_of_go(number)) { /* without a number it had ended before the cut */
        cairn_arch_forget_call(context);
    } else if (is_of_system_v(number) && cairn_arch_result_of(context) == -EINTR) {
        cairn_arch_repeat_call(context, number);
    }
}

/* Makes a signal for the process this thread's, so that it ends only one call. Real-time signals
 * would change their order. */
static bool claim(int signal)
{
    const uint64_t set = CAIRN_SIGNAL_BIT(signal);
    siginfo_t info;

    return signal >= __SIGRTMIN ||
           (CAIRN_SYSTEM_CALL(SYS_rt_sigtimedwait, &set, &info, &(struct timespec){0}, 8) == signal &&
            CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, cairn_self.pid, CAIRN_SYSTEM_CALL(SYS_gettid), signal, &info) ==
                0);
}

void cairn_bare_interrupt_call(ucontext_t *context)
{
    cairn_kernel_action action = {0};
    uint64_t pending = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigpending, &pending, 8);
    pending &= ~(context->uc_sigmask.__val[0] | CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL));
    for (int signal = 1; signal <= SIGNALS; signal++) {
        if ((pending & CAIRN_SIGNAL_BIT(signal)) != 0 && has_handler(signal, &action) && claim(signal)) {
            if (cairn_arch_is_before_restart(context) && is_of_system_v(cairn_arch_call_of(context).number)) {
                cairn_arch_cancel_restart(context, -EINTR);
            }
            (void)cairn_continue_before_handler(context, (action.flags & SA_RESTART) != 0);
            return;
        }
    }
}
