/* Drops the signals that a batch system sends to every process of a job
 * (cairn_tree_options.shielded). Otherwise they would kill the program before its last snapshot, or
 * set a flag in it that the snapshot keeps. The kernel has the agent's handler for them, and the
 * program sees its own action. */
#include "image/agent/clocks.h"
#include "image/agent/parts.h"

static const int shielded[] = {SIGTERM, SIGUSR1, SIGUSR2};
static cairn_kernel_action program_actions[SIGTERM + 1];

static bool is_shielded(int signal)
{
    return signal == SIGTERM || signal == SIGUSR1 || signal == SIGUSR2;
}

bool cairn_shield_drops(const siginfo_t *info)
{
    const cairn_control *control = cairn_self.control;

    return control->is_shielded && is_shielded(info->si_signo) && info->si_code == SI_USER &&
           info->si_pid != control->owner && !cairn_ring_has(&control->senders, info->si_pid, info->si_signo);
}

static uint64_t set_mask(uint64_t mask)
{
    uint64_t old = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, &old, 8);
    return old;
}

static void on_signal(int signal, siginfo_t *info, void *context)
{
    const cairn_kernel_action action = program_actions[signal];

    if (cairn_shield_drops(info)) {
        const int error_number = errno;

        (void)set_mask(UINT64_MAX);
        cairn_clocks_leave(context, false);
        errno = error_number;
    } else if (action.handler == (uint64_t)SIG_DFL) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, &action, NULL, 8);
        (void)set_mask(~CAIRN_SIGNAL_BIT(signal));
        (void)CAIRN_SYSTEM_CALL(SYS_tgkill, CAIRN_SYSTEM_CALL(SYS_getpid), CAIRN_SYSTEM_CALL(SYS_gettid), signal);
    } else {
        if ((action.flags & SA_RESETHAND) != 0) {
            program_actions[signal].handler = (uint64_t)SIG_DFL;
        }
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_UNBLOCK, &(uint64_t){CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL)}, NULL,
                                8);
        ((void (*)(int, siginfo_t *, void *))action.handler)(signal, info, context);
    }
}

/* A child of vfork must leave its parent's memory alone, and is about to execute a program. */
static void install(int signal)
{
    const cairn_control *control = cairn_agent_attach();
    cairn_kernel_action action = {0};

    if (control == NULL || !control->is_shielded || CAIRN_SYSTEM_CALL(SYS_getpid) != cairn_self.pid ||
        CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, NULL, &action, 8) != 0 || action.handler == (uint64_t)SIG_IGN ||
        action.handler == (uint64_t)on_signal) {
        return;
    }
    program_actions[signal] = action;
    action.flags &= ~(uint64_t)SA_RESETHAND;
    action.flags |= SA_SIGINFO | CAIRN_SA_RESTORER | (action.handler == (uint64_t)SIG_DFL ? SA_RESTART : 0);
    /* An image must not hold a signal that is yet to be judged: its next launch may have no
     * shield. */
    action.mask |= CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
    action.handler = (uint64_t)on_signal;
    action.restorer = (uint64_t)cairn_agent_sigreturn;
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, &action, NULL, 8);
}

void cairn_shield_install(void)
{
    for (size_t i = 0; i < sizeof shielded / sizeof *shielded; i++) {
        install(shielded[i]);
    }
}

/* The C library's functions run between these two, while the kernel has the program's action. */
static uint64_t begin_change(int signal)
{
    const uint64_t mask = set_mask(UINT64_MAX);
    cairn_kernel_action action = {0};

    if (CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, NULL, &action, 8) == 0 && action.handler == (uint64_t)on_signal) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, &program_actions[signal], NULL, 8);
    }
    return mask;
}

static void end_change(int signal, uint64_t mask)
{
    install(signal);
    (void)set_mask(mask);
}

CAIRN_WRAPPER int sigaction(int signal, const struct sigaction *action, struct sigaction *old)
{
    if (!is_shielded(signal)) {
        return CAIRN_NEXT(sigaction)(signal, action, old);
    }
    const uint64_t mask = begin_change(signal);
    const int result = CAIRN_NEXT(sigaction)(signal, action, old);
    end_change(signal, mask);
    return result;
}

static sighandler_t set_handler(sighandler_t (*next)(int, sighandler_t), int signal, sighandler_t handler)
{
    if (!is_shielded(signal)) {
        return next(signal, handler);
    }
    const uint64_t mask = begin_change(signal);
    const sighandler_t old = next(signal, handler);
    end_change(signal, mask);
    return old;
}

CAIRN_WRAPPER sighandler_t signal(int number, sighandler_t handler)
{
    return set_handler(CAIRN_NEXT(signal), number, handler);
}

/* This is `signal` in a program that was compiled as strict ISO C. */
CAIRN_WRAPPER sighandler_t __sysv_signal(int number,
                                         sighandler_t handler) // NOLINT(readability-identifier-naming): glibc's
{
    return set_handler(CAIRN_NEXT(__sysv_signal), number, handler);
}
