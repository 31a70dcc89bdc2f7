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
#include <sys/wait.h>
#include <ucontext.h>

#define SA_RESTORER_FLAG 0x04000000
#define RDFSBASE_BYTES   5

static long failure;

long guest_clone(long flags, uint64_t stack, void (*function)(void));
void guest_sigreturn(void);
void guest_try_fsgsbase(void);

__asm__(".pushsection .text\n"
        ".globl guest_clone, guest_sigreturn, guest_try_fsgsbase\n"
        ".hidden guest_clone, guest_sigreturn, guest_try_fsgsbase\n"
        "guest_clone:\n"
        "    mov $56, %eax\n"
        "    syscall\n"
        "    test %rax, %rax\n"
        "    jnz 1f\n"
        "    call *%rdx\n"
        "guest_sigreturn:\n"
        "    movq $15, %rax\n"
        "    syscall\n"
        "guest_try_fsgsbase:\n"
        "    rdfsbase %rax\n"
        "1:  ret\n"
        ".popsection\n");

static void on_signal(int signal, const siginfo_t *info, ucontext_t *context)
{
    greg_t *registers = context->uc_mcontext.gregs;

    if (signal == SIGSYS && info->si_code > 0) {
        const long arguments[] = {registers[REG_RDI], registers[REG_RSI], registers[REG_RDX],
                                  registers[REG_R10], registers[REG_R8],  registers[REG_R9]};

        registers[REG_RAX] = guest_system_call(info->si_syscall, arguments);
    } else if (signal == SIGILL && registers[REG_RIP] == (greg_t)guest_try_fsgsbase) {
        guest.table->has_fsgsbase = false;
        registers[REG_RIP] += RDFSBASE_BYTES;
    } else {
        guest.ending = signal == SIGALRM ? "has not started in time" : "has crashed";
        (void)GUEST_KERNEL(SYS_exit_group, 1);
    }
}

static long install_filter(void)
{
#define LOAD(offset)    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define IS(value, y, n) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, y, n)
    const uint64_t allowed = (uint64_t)guest_kernel_return;
    const uint32_t instruction = offsetof(struct seccomp_data, instruction_pointer);
    /* clang-format off */
    struct sock_filter rules[] = {
        LOAD(offsetof(struct seccomp_data, nr)), IS(SYS_rt_sigreturn, 6, 0), IS(SYS_arch_prctl, 5, 0),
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
                                        .flags = SA_SIGINFO | SA_RESTART | SA_RESTORER_FLAG,
                                        .restorer = (uint64_t)guest_sigreturn};
    uint64_t mask = UINT64_MAX;

    for (int signal = 1; signal <= SIGSYS; signal++) {
        if (cairn_signal_is_crash(signal) || signal == SIGALRM) {
            (void)guest_unjournaled(SYS_rt_sigaction, (const long[5]){signal, (long)&action, 0, sizeof mask});
            mask &= ~CAIRN_SIGNAL_BIT(signal);
        }
    }
    (void)GUEST_KERNEL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, NULL, sizeof mask);
    (void)GUEST_KERNEL(SYS_prctl, PR_SET_PDEATHSIG, SIGKILL);
    (void)GUEST_KERNEL(SYS_alarm, CAIRN_GUEST_START_SECONDS);
    /* The auxiliary vector of a restored program describes another kernel. */
    guest.table->has_fsgsbase = true;
    guest_try_fsgsbase();
    failure = install_filter();
    if (failure == 0) {
        __asm__ volatile("mov %0, %%rsp; xor %%edx, %%edx; jmp *%1"
                         :
                         : "D"(guest.first_stack), "S"(guest.entry)
                         : "memory");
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
    const long child = guest_clone(CLONE_VM | CLONE_FILES | CLONE_VFORK, guest.first_stack, run_child);
    guest.is_starting = false;
    if (child > 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_wait4, child, NULL, __WALL);
    }
    return child < 0 ? child : failure;
}
