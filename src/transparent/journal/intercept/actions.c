/* A signal whose handler lacks SA_RESTART would make a write that waits for the journal fail with
 * EINTR. With --undo-files no agent prevents that, so the journal's thread does (actions.h).
 *
 * It answers the program's rt_sigaction itself, and installs `enter` with SA_RESTART instead of the
 * program's handler. `enter` cancels the restart of calls that would have been interrupted without
 * Cairn too, such as a read from a pipe, and then runs that handler. A query of the action gets
 * what the program has asked for. */
#include "transparent/journal/intercept/actions.h"

#include "foundation/os/host/peek.h"
#include "foundation/os/rank/restart.h"

#include <signal.h>

#define SIGNALS 64

typedef void handler(int signal, siginfo_t *info, void *context);

/* By signal: the program's own handler, and the flags that it has not asked for. */
static _Atomic uint64_t handlers[SIGNALS + 1];
static uint64_t added_flags[SIGNALS + 1];

/* Whether the signal can come while a call waits. */
static bool is_asynchronous(int signal)
{
    switch (signal) {
    case SIGSEGV: /* a thread raises these itself, between its calls */
    case SIGBUS:
    case SIGFPE:
    case SIGILL:
    case SIGTRAP:
    case SIGSYS:
    case SIGABRT:
    case __SIGRTMIN: /* these two are the C library's */
    case __SIGRTMIN + 1:
        return false;
    default:
        return signal > 0 && signal <= SIGNALS;
    }
}

bool jn_action_interrupts(int signal, const jn_action *action)
{
    return is_asynchronous(signal) && action->handler > (uint64_t)SIG_IGN && (action->flags & SA_RESTART) == 0;
}

/* A child process can read this action, and may call it as a function, without a signal frame. */
static void enter(int signal, siginfo_t *info, void *context)
{
    if (CAIRN_ARCH_IS_OWN_FRAME(context)) {
        cairn_cancel_restart(context);
    }
    ((handler *)handlers[signal])(signal, info, context);
}

static bool exchange(int signal, const jn_action *action, jn_action *old)
{
    return syscall(SYS_rt_sigaction, signal, action, old, sizeof action->mask) == 0;
}

static void set(int signal, jn_action action)
{
    if (jn_action_interrupts(signal, &action)) {
        if (action.handler != (uint64_t)enter) {
            handlers[signal] = action.handler;
            added_flags[signal] = (SA_RESTART | CAIRN_ARCH_CONTEXT_FLAGS) & ~action.flags;
        }
        action.handler = (uint64_t)enter;
        action.flags |= SA_RESTART | CAIRN_ARCH_CONTEXT_FLAGS;
    }
    (void)exchange(signal, &action, NULL);
}

void jn_actions_adopt(void)
{
    for (int signal = 1; signal <= SIGNALS; signal++) {
        jn_action action;

        if (exchange(signal, NULL, &action) && jn_action_interrupts(signal, &action)) {
            set(signal, action);
        }
    }
}

/* Whether the call is a valid rt_sigaction of this process, for a signal that can end a wait. */
static bool is_own_sigaction(const jn_call *call)
{
    const int signal = (int)call->arguments[0];

    if (call->number != SYS_rt_sigaction || !is_asynchronous(signal)) {
        return false;
    }
    if (signal == SIGKILL || signal == SIGSTOP || call->arguments[3] != sizeof(uint64_t)) {
        return false;
    }
    return syscall(SYS_tgkill, getpid(), call->thread, 0) == 0;
}

bool jn_actions_answer(const jn_channel *channel, const jn_call *call)
{
    const int signal = (int)call->arguments[0];
    const uint64_t address = call->arguments[1];
    jn_action *old = (jn_action *)call->arguments[2];
    jn_action action;
    jn_action before;

    if (channel->listener < 0 || !is_own_sigaction(call)) {
        return false;
    }
    if (address != 0 && cairn_peek(call->thread, address, &action, sizeof action) != 0) {
        return false;
    }
    /* The second call lets the kernel check that `old` can be written to. */
    if (!exchange(signal, NULL, &before) || !exchange(signal, NULL, old)) {
        return false;
    }
    if (before.handler == (uint64_t)enter) {
        before.handler = handlers[signal];
        before.flags &= ~added_flags[signal];
    }
    if (old != NULL) {
        *old = before;
    }
    if (address != 0) {
        set(signal, action);
    }
    /* If a signal has ended the wait, the thread will call again, and must find the old action. */
    if (!jn_channel_complete(channel, call, 0)) {
        set(signal, before);
    }
    return true;
}
