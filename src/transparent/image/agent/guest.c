/* Keeps the table of the process's guest (image/guest_table.h), and the program's signals away from
 * the guest. While a thread is in the guest, it has the guest's thread pointer, so neither the
 * agent nor a handler of the program could use thread-local storage. */
#include "transparent/image/agent/parts.h"

#include <string.h>

cairn_guest_table cairn_guest;

cairn_guest_table *cairn_agent_guest_table(void)
{
    if (cairn_agent_attach() != NULL && cairn_self.control->forbids_guests) {
        return NULL;
    }
    if (cairn_self.control != NULL) {
        cairn_handlers_take_faults();
    }
    cairn_guest.vdso = cairn_cut_vdso();
    cairn_shown_process.guest_table = (uint64_t)&cairn_guest;
    cairn_shown_process.has_guest_table = true;
    return &cairn_guest;
}

void cairn_agent_note_guest_start(bool is_starting)
{
    cairn_tree_control *control = cairn_agent_attach();

    if (control != NULL) {
        control->starting_guests += is_starting ? 1 : -1;
    }
}

void cairn_guest_verify(void)
{
    for (int fd = 0; fd < (int)cairn_guest.descriptor_end; fd++) {
        if (cairn_guest_lists_descriptor(&cairn_guest, fd) &&
            CAIRN_SYSTEM_CALL(SYS_fcntl, fd, F_GETSIG) != CAIRN_GUEST_MARK) {
            cairn_guest.descriptors[fd / 64] &= ~(UINT64_C(1) << (fd % 64));
        }
    }
}

void cairn_guest_forget(void)
{
    if (cairn_shown_process.has_guest_table) { /* or the table's pages stay untouched */
        memset(cairn_guest.descriptors, 0, (cairn_guest.descriptor_end + 7) / 8);
        cairn_guest.thread_pointer = cairn_guest.host_pointer = cairn_guest.held_signals = 0;
        cairn_guest.range_count = cairn_guest.descriptor_end = 0;
    }
}

void cairn_agent_drop_guest(void)
{
    cairn_guest_verify();
    for (int fd = 0; fd < (int)cairn_guest.descriptor_end; fd++) {
        if (cairn_guest_lists_descriptor(&cairn_guest, fd)) {
            (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
        }
    }
    cairn_guest_forget();
}

/* The program's handler has not run, so SA_RESETHAND must not remove it. */
static void keep_action(int signal)
{
    cairn_kernel_action action = {0};

    (void)cairn_agent_set_mask(UINT64_MAX);
    if (CAIRN_SYSTEM_CALL(SYS_rt_sigaction, signal, NULL, &action, 8) == 0 && action.handler == (uint64_t)SIG_DFL &&
        (action.flags & SA_RESETHAND) != 0) {
        action.handler = (uint64_t)cairn_arch_handler_entry;
        (void)cairn_agent_set_action(signal, &action, NULL);
    }
}

/* The signal becomes pending again, and stays blocked until the call is over, as during a system
 * call. So does that of a cut: no image may have a signal that the filter is yet to judge. */
static void hold(int signal, const siginfo_t *info, ucontext_t *context)
{
    const uint64_t signals = CAIRN_SIGNAL_BIT(signal) | CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);

    keep_action(signal);
    cairn_guest.held_signals |= signals & ~context->uc_sigmask.__val[0];
    context->uc_sigmask.__val[0] |= signals;
    (void)CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, CAIRN_SYSTEM_CALL(SYS_getpid), CAIRN_SYSTEM_CALL(SYS_gettid), signal,
                            info);
}

/* The program may have protected a buffer, for its handler to make it accessible. */
static bool is_for_handler(const siginfo_t *info)
{
    const uint64_t address = (uint64_t)info->si_addr;

    return cairn_program_actions[SIGSEGV].handler != (uint64_t)SIG_DFL && info->si_code != SEGV_MAPERR &&
           info->si_code != SI_KERNEL && !cairn_guest_lists_range(&cairn_guest, address, address + 1);
}

/* A fault cannot wait. If it is the guest's own, it ends the guest and not the program. A bad
 * buffer of the program faults again when its message takes the other way. */
void cairn_guest_on_signal(int signal, siginfo_t *info, ucontext_t *context)
{
    const uint64_t pointer = cairn_guest.thread_pointer;

    if (!cairn_signal_is_crash(signal) || info->si_code <= 0) {
        hold(signal, info, context);
        return;
    }
    if (signal == SIGSEGV && !is_for_handler(info)) {
        keep_action(signal);
        cairn_arch_continue_at(context, cairn_guest.abandon);
        return;
    }
    cairn_guest_set_pointer(&cairn_guest, cairn_guest.host_pointer);
    ((void (*)(int, siginfo_t *, void *))cairn_program_actions[signal].handler)(signal, info, context);
    cairn_guest_set_pointer(&cairn_guest, pointer);
}
