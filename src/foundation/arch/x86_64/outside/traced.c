/* The system call of a thread that ptrace has stopped. */
#include "foundation/arch/arch.h"

#include <linux/audit.h>
#include <sys/ptrace.h>
#include <sys/user.h>

#define USER64_CS      0x33
#define ERESTARTSYS    512 /* the kernel's: restart if the handler has SA_RESTART */
#define ERESTARTNOINTR 513 /* restart in any case */

bool cairn_arch_read_traced(pid_t thread, cairn_arch_traced *traced)
{
    struct user_regs_struct r;

    if (ptrace(PTRACE_GETREGS, thread, NULL, &r) != 0) {
        return false;
    }
    /* `int 0x80` in a 64-bit program is told by the two bytes before the return address. */
    const long code = ptrace(PTRACE_PEEKTEXT, thread, (void *)(r.rip - X86_SYSCALL_BYTES), NULL);
    const bool is_native = r.cs == USER64_CS && (code & 0xffff) != 0x80cd;

    *traced = (cairn_arch_traced){
        .call = {(long)r.orig_rax, {(long)r.rdi, (long)r.rsi, (long)r.rdx, (long)r.r10, (long)r.r8, (long)r.r9}},
        .may_restart = (long)r.rax == -ERESTARTSYS,
        .audit = is_native ? AUDIT_ARCH_X86_64 : AUDIT_ARCH_I386};
    return true;
}

void cairn_arch_restart_traced(pid_t thread)
{
    (void)ptrace(PTRACE_POKEUSER, thread, (void *)offsetof(struct user, regs.rax), (void *)-ERESTARTNOINTR);
}

void cairn_arch_repeat_traced(pid_t thread)
{
    struct user_regs_struct r;

    if (ptrace(PTRACE_GETREGS, thread, NULL, &r) == 0) {
        r.rax = r.orig_rax;
        r.orig_rax = UINT64_MAX;
        r.rip -= X86_SYSCALL_BYTES;
        (void)ptrace(PTRACE_SETREGS, thread, NULL, &r);
    }
}

void cairn_arch_skip_traced(pid_t thread, long result)
{
    struct user_regs_struct r;

    if (ptrace(PTRACE_GETREGS, thread, NULL, &r) == 0) {
        r.rax = (uint64_t)result;
        r.orig_rax = UINT64_MAX;
        (void)ptrace(PTRACE_SETREGS, thread, NULL, &r);
    }
}
