/* The registers and settings of a thread that are in no signal frame. */
#include "foundation/arch/arch.h"

#include <errno.h>

enum { GET_CPUID = 0x1011, SET_CPUID }; /* of arch_prctl; the headers of Linux 4.18 lack them */

__asm__(".pushsection .text\n"
        ".globl cairn_arch_suspend, cairn_arch_resume\n"
        ".hidden cairn_arch_suspend, cairn_arch_resume\n"
        "cairn_arch_suspend:\n"
        "    push %rbp; push %rbx; push %r12; push %r13; push %r14; push %r15; push %rax\n"
        "    mov %rsp, (%rdx)\n"
        "    call *%rsi\n"
        "    xor %eax, %eax\n"
        "1:  pop %rcx; pop %r15; pop %r14; pop %r13; pop %r12; pop %rbx; pop %rbp\n"
        "    ret\n"
        "cairn_arch_resume:\n"
        "    mov %rdi, %rsp\n"
        "    mov $1, %eax\n"
        "    jmp 1b\n"
        ".popsection\n");

long cairn_arch_exchange_stack(const stack_t *next, stack_t *old)
{
    long result = SYS_sigaltstack;

    __asm__ volatile("mov %%rsp, %%rdx; xor %%esp, %%esp; syscall; mov %%rdx, %%rsp"
                     : "+a"(result)
                     : "D"(next), "S"(old)
                     : "rcx", "rdx", "r11", "memory");
    return result;
}

static long control(long option, long argument)
{
    return cairn_system_call(SYS_arch_prctl, option, argument, 0, 0, 0, 0);
}

uint64_t cairn_arch_save_thread(cairn_arch_thread *thread)
{
    uint64_t pointer = 0;

    (void)control(ARCH_GET_FS, (long)&pointer);
    (void)control(ARCH_GET_GS, (long)&thread->gs_base);
    return pointer;
}

void cairn_arch_restore_thread(const cairn_arch_thread *thread)
{
    (void)control(ARCH_SET_GS, (long)thread->gs_base);
}

long cairn_arch_get_setting(int which)
{
    uint64_t entry = 0;

    return which == X86_CPUID ? control(GET_CPUID, 0)
                              : cairn_system_call(SYS_modify_ldt, 0, (long)&entry, sizeof entry, 0, 0, 0);
}

long cairn_arch_set_setting(int which, long value)
{
    return which == X86_CPUID ? control(SET_CPUID, value) : -EINVAL;
}
