/* Stands between the kernel and the program's signal handlers. The kernel has the agent's entry for
 * each of them, with the program's flags and mask, and the program sees its own action. The entry
 * gives a handler the stack that it would have without the agent (stacks.c). Its action
 * always has SA_RESTART (os/rank/restart.h).
 *
 * It is also the signal filter, which drops the signals that a batch system sends to every process
 * of a job (cairn_tree_options.has_signal_filter). Otherwise they would kill the program before its
 * last snapshot, or set a flag in it that the snapshot keeps. */
#include "transparent/image/agent/clocks.h"
#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"

#define SIGNALS      64
#define FILTER_FLAGS ((uint64_t)(SA_SIGINFO | SA_ONSTACK) | SA_RESETHAND) /* in which its actions differ */

cairn_kernel_action cairn_program_actions[SIGNALS + 1];
_Static_assert(sizeof(cairn_kernel_action) == 32, "the entry indexes the actions");

static _Atomic bool is_changing;
static _Atomic bool takes_faults;
static _Atomic uint64_t interrupting; /* the signals that siginterrupt has named */

static bool is_of_batch_system(int signal)
{
    return signal == SIGTERM || signal == SIGUSR1 || signal == SIGUSR2;
}

static bool is_filtered(int signal)
{
    return cairn_self.control->has_signal_filter && is_of_batch_system(signal);
}

bool cairn_agent_is_from_outside(const siginfo_t *info)
{
    const cairn_tree_control *control = cairn_self.control;

    if (control->is_program_gone && !control->has_signal_filter) { /* the caller has taken the script's place */
        return false;
    }
    if (info->si_code != SI_USER || info->si_pid == control->owner ||
        cairn_ring_has(&control->senders, info->si_pid, info->si_signo)) {
        return false;
    }
    if (!cairn_agent_is_member(info->si_pid)) {
        return true;
    }
    cairn_ids_note_own_signal(info->si_signo); /* the sender has bypassed the wrapper of kill */
    return false;
}

bool cairn_signal_filter_drops(const siginfo_t *info)
{
    return is_filtered(info->si_signo) && cairn_agent_is_from_outside(info);
}

/* ---------------------------------------------------------------- delivery */

static void die_of(int signal)
{
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, &(cairn_kernel_action){0}, NULL, 8);
    (void)cairn_agent_set_mask(~CAIRN_SIGNAL_BIT(signal));
    (void)CAIRN_SYSTEM_CALL(SYS_tgkill, CAIRN_SYSTEM_CALL(SYS_getpid), CAIRN_SYSTEM_CALL(SYS_gettid), signal);
}

/* A signal may interrupt the entry of another one, whose frame must not stay on the agent's stack
 * while a handler runs. That frame is moved first, and its entry begins again. */
static ucontext_t *deliver(int signal, ucontext_t *context) // NOLINT(misc-no-recursion): once for each frame
{
    int outer_signal = 0;
    ucontext_t *outer = cairn_arch_interrupted_entry(context, &outer_signal);

    if (outer != NULL) {
        cairn_arch_repeat_entry(context, outer_signal, deliver(outer_signal, outer));
    }
    context = cairn_stack_deliver(context, (cairn_program_actions[signal].flags & SA_ONSTACK) != 0);
    if (context == NULL) {
        die_of(SIGSEGV);
    }
    return context;
}

CAIRN_ARCH_IN_HANDLER ucontext_t *cairn_handler_place(int signal, ucontext_t *context)
{
    cairn_arch_clean_frame(context);
    if (is_filtered(signal) && cairn_signal_filter_drops(cairn_arch_signal_info(context))) {
        const int error_number = errno;

        cairn_clocks_leave(context, false);
        cairn_stack_return(context);
        errno = error_number;
        return NULL;
    }
    if (cairn_program_actions[signal].handler == (uint64_t)SIG_DFL) {
        die_of(signal);
        return NULL;
    }
    return deliver(signal, context);
}

CAIRN_ARCH_IN_HANDLER void cairn_handler_run(int signal, ucontext_t *context, uint64_t mask)
{
    cairn_kernel_action *action = &cairn_program_actions[signal];
    const uint64_t handler = action->handler;

    if (handler == (uint64_t)SIG_DFL) { /* another thread has just changed it */
        die_of(signal);
        return;
    }
    if (is_filtered(signal)) {
        mask &= ~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
        action->handler = (action->flags & SA_RESETHAND) != 0 ? (uint64_t)SIG_DFL : handler;
    }
    const cairn_interrupted outer = cairn_continue_before_handler(context, (action->flags & SA_RESTART) != 0);
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, NULL, 8);
    ((void (*)(int, siginfo_t *, void *))handler)(signal, cairn_arch_signal_info(context), context);
    cairn_continue_after_handler(&outer);
    cairn_stack_return(context);
}

/* ---------------------------------------------------------------- actions */

/* Go's runtime reads the alternate stack by a raw system call, adopts it, and expects its handlers
 * there. It is known by its action for SIGURG. A program that is mistaken for it loses little: its
 * handlers with SA_ONSTACK run on the agent's stack. */
bool cairn_is_action_of_go(int signal, const cairn_kernel_action *action)
{
    const uint64_t never_blocked = CAIRN_SIGNAL_BIT(SIGKILL) | CAIRN_SIGNAL_BIT(SIGSTOP) |
                                   CAIRN_SIGNAL_BIT(CAIRN_CANCEL_SIGNAL) | CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);

    return signal == SIGURG && action->flags == (SA_SIGINFO | SA_ONSTACK | SA_RESTART | CAIRN_ARCH_LIBRARY_FLAGS) &&
           (action->mask | never_blocked) == UINT64_MAX;
}

/* Keeps an action of the program, and returns the kernel's for it. */
static cairn_kernel_action wrap(int signal, cairn_kernel_action action)
{
    const bool is_fault = signal == SIGSEGV && takes_faults;

    if (action.handler == (uint64_t)SIG_IGN || action.handler == (uint64_t)cairn_arch_handler_entry ||
        (action.handler == (uint64_t)SIG_DFL && !is_filtered(signal) && !is_fault)) {
        return action;
    }
    if (cairn_is_action_of_go(signal, &action)) {
        cairn_stack_note_adoption();
    }
    cairn_program_actions[signal] = action;
    if (is_filtered(signal) || action.handler == (uint64_t)SIG_DFL) {
        action.flags = (action.flags & ~FILTER_FLAGS) | SA_SIGINFO | SA_ONSTACK | CAIRN_SA_RESTORER;
        /* An image must not hold a signal that is yet to be judged: its next launch may have no
         * signal filter. */
        action.mask |= CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
        action.restorer = (uint64_t)cairn_arch_sigreturn;
    }
    action.flags |= SA_RESTART | CAIRN_ARCH_CONTEXT_FLAGS | (is_fault ? SA_SIGINFO : 0U);
    action.handler = (uint64_t)cairn_arch_handler_entry;
    return action;
}

static void install(int signal)
{
    cairn_kernel_action now = {0};

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, NULL, &now, 8);
    cairn_kernel_action action =
        now.handler == (uint64_t)cairn_arch_handler_entry ? cairn_program_actions[signal] : now;

    action.restorer = now.restorer;
    action = wrap(signal, action);
    if (action.handler != now.handler || action.flags != now.flags) {
        (void)cairn_agent_set_action(signal, &action, NULL);
    }
}

static bool is_for_program(int signal)
{
    return signal > 0 && signal <= SIGNALS && signal != CAIRN_CANCEL_SIGNAL && signal != CAIRN_CUT_SIGNAL;
}

void cairn_handlers_start(void)
{
    for (int signal = 1; signal <= SIGNALS; signal++) {
        if (is_for_program(signal)) {
            install(signal);
        }
    }
}

/* The signal filter may have come or gone. Other handlers that were set by raw system calls stay as
 * they are: one may call its predecessor through the entry, which would then lead back to
 * itself. */
void cairn_handlers_restore(void)
{
    for (int signal = 1; signal <= SIGNALS; signal++) {
        if (is_of_batch_system(signal)) {
            install(signal);
        }
    }
}

void cairn_handlers_take_cancel(void)
{
    install(CAIRN_CANCEL_SIGNAL);
}

static void begin_change(void)
{
    while (atomic_exchange(&is_changing, true)) {
        cairn_system_nap();
    }
}

/* A handler that was set by a raw system call stays, as in cairn_handlers_restore. */
void cairn_handlers_take_faults(void)
{
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);
    cairn_kernel_action now = {0};

    begin_change();
    takes_faults = true;
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, SIGSEGV, NULL, &now, 8);
    if (now.handler == (uint64_t)SIG_DFL || now.handler == (uint64_t)cairn_arch_handler_entry) {
        install(SIGSEGV);
    }
    is_changing = false;
    (void)cairn_agent_set_mask(mask);
}

void cairn_handlers_after_fork(void)
{
    is_changing = false;
}

/* The C library's sigaction, for an action that `wrap` has returned. The journal need not see such
 * a one, and a shell sets a dozen for each command. The first call shows the library's restorer. */
static int set_wrapped(int signal, const struct sigaction *action, struct sigaction *old)
{
    static cairn_kernel_action first;
    static bool has_first;
    const __typeof__(&sigaction) next = CAIRN_NEXT(sigaction);

    if (!has_first) {
        const int result = next(signal, action, old);

        if (result == 0 && next == CAIRN_NEXT_VERSION(sigaction, CAIRN_ARCH_GLIBC("2.2.5"))) {
            has_first = cairn_agent_set_action(signal, NULL, &first) == 0;
        }
        return result;
    }
    const cairn_kernel_action kernel = {.handler = (uint64_t)action->sa_handler,
                                        .flags = (unsigned)action->sa_flags | CAIRN_ARCH_LIBRARY_FLAGS,
                                        .restorer = first.restorer,
                                        .mask = action->sa_mask.__val[0]};
    cairn_kernel_action before = {0};
    const long result = cairn_agent_set_action(signal, &kernel, &before);

    old->sa_handler = (sighandler_t)before.handler;
    old->sa_flags = (int)before.flags;
    old->sa_restorer = (void (*)(void))before.restorer;
    old->sa_mask.__val[0] = before.mask;
    return (int)cairn_agent_result(result);
}

/* The kernel never has the program's own action, which another thread could meet. A child of vfork
 * must leave its parent's memory alone, and is about to execute a program. */
static int change(int signal, struct sigaction *action, struct sigaction *old)
{
    const bool owns_memory = CAIRN_SYSTEM_CALL(SYS_getpid) == cairn_self.pid;

    if (owns_memory) {
        begin_change();
    }
    const cairn_kernel_action before = cairn_program_actions[signal];

    if (action != NULL && owns_memory) {
        const cairn_kernel_action kernel =
            wrap(signal, (cairn_kernel_action){.handler = (uint64_t)action->sa_handler,
                                               .flags = (unsigned)action->sa_flags | CAIRN_ARCH_LIBRARY_FLAGS,
                                               .mask = action->sa_mask.__val[0]});

        action->sa_handler = (sighandler_t)kernel.handler;
        action->sa_flags = (int)(kernel.flags & ~(uint64_t)CAIRN_SA_RESTORER); /* the C library's choice */
        action->sa_mask.__val[0] = kernel.mask;
    }
    const int result =
        action != NULL && owns_memory ? set_wrapped(signal, action, old) : CAIRN_NEXT(sigaction)(signal, action, old);

    if (result == 0 && (uint64_t)old->sa_handler == (uint64_t)cairn_arch_handler_entry) {
        const uint64_t own_flags = FILTER_FLAGS | SA_RESTART | CAIRN_SA_RESTORER;

        old->sa_handler = (sighandler_t)before.handler;
        old->sa_flags = (int)(((unsigned)old->sa_flags & ~own_flags) | (before.flags & own_flags));
        old->sa_mask.__val[0] &= before.mask;
    } else if (result == 0 && old->sa_handler == SIG_DFL &&
               ((unsigned)old->sa_flags & before.flags & SA_RESETHAND) != 0) {
        /* The kernel has reset the handler, and kept the flags. */
        old->sa_flags &= (int)(before.flags | ~(SA_RESTART | CAIRN_ARCH_CONTEXT_FLAGS));
    }
    if (owns_memory) {
        is_changing = false;
    }
    return result;
}

/* A bad pointer faults in glibc too, and must do so while the program can handle that. */
CAIRN_WRAPPER int sigaction(int signal, const struct sigaction *action, struct sigaction *old)
{
    if (cairn_agent_attach() == NULL || !is_for_program(signal)) {
        return CAIRN_NEXT(sigaction)(signal, action, old);
    }
    struct sigaction given = action != NULL ? *action : (struct sigaction){0};
    struct sigaction before = {0};
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);
    const int result = change(signal, action != NULL ? &given : NULL, &before);

    (void)cairn_agent_set_mask(mask);
    if (result == 0 && old != NULL) {
        *old = before;
    }
    return result;
}

/* The C library's other functions would call its own sigaction. */
static sighandler_t set_handler(int signal, sighandler_t handler, bool is_system_v)
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = (int)(SA_RESETHAND | SA_NODEFER)};
    struct sigaction old;

    if (handler == SIG_ERR || !is_for_program(signal)) {
        errno = EINVAL;
        return SIG_ERR;
    }
    if (!is_system_v) {
        action.sa_flags = (interrupting & CAIRN_SIGNAL_BIT(signal)) != 0 ? 0 : SA_RESTART;
        action.sa_mask.__val[0] = CAIRN_SIGNAL_BIT(signal);
    }
    return sigaction(signal, &action, &old) == 0 ? old.sa_handler : SIG_ERR;
}

CAIRN_WRAPPER int siginterrupt(int signal, int interrupts)
{
    struct sigaction action;

    if (sigaction(signal, NULL, &action) != 0 || signal < 1 || signal >= NSIG) {
        return -1;
    }
    if (interrupts != 0) {
        interrupting |= CAIRN_SIGNAL_BIT(signal);
        action.sa_flags &= ~SA_RESTART;
    } else {
        interrupting &= ~CAIRN_SIGNAL_BIT(signal);
        action.sa_flags |= SA_RESTART;
    }
    return sigaction(signal, &action, NULL);
}

#define WRAP(name, is_system_v)                                                                                        \
    CAIRN_WRAPPER sighandler_t name(int number, sighandler_t handler)                                                  \
    {                                                                                                                  \
        return set_handler(number, handler, is_system_v);                                                              \
    }

sighandler_t bsd_signal(int number, sighandler_t handler);

WRAP(signal, false)
WRAP(bsd_signal, false)
WRAP(ssignal, false)
WRAP(sysv_signal, true)
WRAP(__sysv_signal, true) /* `signal` in a program that was compiled as strict ISO C */

CAIRN_WRAPPER sighandler_t sigset(int signal, sighandler_t handler)
{
    const struct sigaction action = {.sa_handler = handler};
    struct sigaction old;
    sigset_t set = {0};
    sigset_t mask;

    if (sigaddset(&set, signal) != 0 || sigaction(signal, handler == SIG_HOLD ? NULL : &action, &old) != 0 ||
        sigprocmask(handler == SIG_HOLD ? SIG_BLOCK : SIG_UNBLOCK, &set, &mask) != 0) {
        return SIG_ERR;
    }
    return sigismember(&mask, signal) ? SIG_HOLD : old.sa_handler;
}
