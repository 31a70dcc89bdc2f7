/* Makes a thread that ptrace has stopped run other code. */
#include "foundation/arch/bare.h"

#include <string.h>
#include <sys/ptrace.h>

#define DIRECTION_FLAG UINT64_C(0x400)

bool cairn_arch_get_registers(pid_t thread, cairn_arch_registers *registers)
{
    if (ptrace(PTRACE_GETREGS, thread, NULL, &registers->all) != 0) {
        return false;
    }
    registers->instruction = registers->all.rip;
    registers->number = (long)registers->all.orig_rax;
    return true;
}

bool cairn_arch_set_registers(pid_t thread, const cairn_arch_registers *registers)
{
    struct user_regs_struct all = registers->all;

    all.rip = registers->instruction;
    return ptrace(PTRACE_SETREGS, thread, NULL, &all) == 0;
}

bool cairn_arch_divert(pid_t thread, uint64_t address, const cairn_arch_call *call)
{
    struct user_regs_struct r;
    unsigned long long *const arguments[6] = {&r.rdi, &r.rsi, &r.rdx, &r.r10, &r.r8, &r.r9};

    if (ptrace(PTRACE_GETREGS, thread, NULL, &r) != 0) {
        return false;
    }
    for (int i = 0; i < 6; i++) {
        *arguments[i] = (uint64_t)call->arguments[i];
    }
    r.rax = (uint64_t)call->number;
    r.orig_rax = UINT64_MAX; /* the kernel must not restart the interrupted call here */
    r.rip = address;
    r.eflags &= ~DIRECTION_FLAG;
    return ptrace(PTRACE_SETREGS, thread, NULL, &r) == 0;
}

long cairn_arch_traced_result(const cairn_arch_registers *registers)
{
    return (long)registers->all.rax;
}

const char *cairn_arch_find_call(const char *code, size_t bytes)
{
    return memmem(code, bytes, "\x0f\x05", X86_SYSCALL_BYTES);
}
