/* The start of a guest runs in a child that shares the program's memory and descriptors, and
 * nothing else. So the loader and the constructors can exit, crash or hang without harm. The child
 * has a seccomp filter of its own, which turns every system call into a signal for
 * guest_system_call. */
#include "transparent/guest/host/parts.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <sys/wait.h>

static long failure;

static void on_signal(int signal, const siginfo_t *info, ucontext_t *context)
{
    if (signal == SIGSYS && info->si_code > 0) {
        const cairn_arch_call call = cairn_arch_call_of(context);

        cairn_arch_set_result(context, guest_system_call(info->si_syscall, call.arguments));
    } else if (signal == SIGILL && cairn_arch_skip_try(context)) {
        guest.table->can_write_pointer = false;
    } else {
        guest.ending = signal == SIGALRM ? "has not started in time" : "has crashed";
        (void)GUEST_KERNEL(SYS_exit_group, 1);
    }
}

static long install_filter(void)
{
#define LOAD(offset)    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define IS(value, y, n) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, y, n)
    const uint64_t allowed = (uint64_t)cairn_arch_known_return;
    const uint32_t instruction = offsetof(struct seccomp_data, instruction_pointer);
    /* clang-format off */
    struct sock_filter rules[] = {
        LOAD(offsetof(struct seccomp_data, nr)), IS(SYS_rt_sigreturn, 6, 0), IS(CAIRN_ARCH_SYS_THREAD_POINTER, 5, 0),
        LOAD(instruction), IS((uint32_t)allowed, 0, 2), LOAD(instruction + 4), IS((uint32_t)(allowed >> 32U), 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_TRAP), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    /* clang-format on */
    const struct sock_fprog program = {sizeof rules / sizeof *rules, rules};

    (void)GUEST_KERNEL(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1);
    return GUEST_KERNEL(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &program);
}

static void run_child(void)
{
    const cairn_kernel_action action = {.handler = (uint64_t)on_signal,
                                        .flags = SA_SIGINFO | SA_RESTART | CAIRN_SA_RESTORER,
                                        .restorer = (uint64_t)cairn_arch_sigreturn};
    uint64_t mask = UINT64_MAX;

    for (int signal = 1; signal <= SIGSYS; signal++) {
        if (cairn_signal_is_crash(signal) || signal == SIGALRM) {
            (void)guest_unjournaled(SYS_rt_sigaction, (const long[5]){signal, (long)&action, 0, sizeof mask});
            mask &= ~CAIRN_SIGNAL_BIT(signal);
        }
    }
    (void)GUEST_KERNEL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, NULL, sizeof mask);
    (void)GUEST_KERNEL(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL);
    (void)GUEST_KERNEL(SYS_setitimer, ITIMER_REAL, &(struct itimerval){.it_value.tv_sec = CAIRN_GUEST_START_SECONDS});
    /* The auxiliary vector of a restored program describes another kernel. */
    guest.table->can_write_pointer = true;
    cairn_arch_try_pointer();
    failure = install_filter();
    if (failure == 0) {
        cairn_arch_start_program(guest.first_stack, guest.entry);
    }
    (void)GUEST_KERNEL(SYS_exit_group, 1);
}

long guest_run_start(void)
{
    guest.pid = CAIRN_SYSTEM_CALL(SYS_getpid);
    guest.thread = CAIRN_SYSTEM_CALL(SYS_gettid);
    guest.is_starting = true;
    failure = 0;
    /* It sends no SIGCHLD, and the program's own waits do not see it. */
    const long child = cairn_arch_clone(CLONE_VM | CLONE_FILES | CLONE_VFORK, guest.first_stack, run_child);
    guest.is_starting = false;
    if (child > 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_wait4, child, NULL, __WALL);
    }
    return child < 0 ? child : failure;
}
