/* Starts a guest, and switches to it. This code also runs with the guest's thread pointer. */
#include "foundation/arch/arch.h"

#define RDFSBASE_BYTES 5

__asm__(".pushsection .text\n"
        ".globl cairn_arch_switch, cairn_arch_abandon\n"
        ".hidden cairn_arch_switch, cairn_arch_abandon\n"
        ".lcomm guest_host_stack, 8\n"
        "cairn_arch_switch:\n"
        "    push %rbp; push %rbx; push %r12; push %r13; push %r14; push %r15\n"
        "    mov %rsp, guest_host_stack(%rip)\n"
        "    mov %rdx, %rsp\n"
        "    call *%rsi\n"
        "    mov $1, %eax\n"
        "1:  mov guest_host_stack(%rip), %rsp\n"
        "    pop %r15; pop %r14; pop %r13; pop %r12; pop %rbx; pop %rbp\n"
        "    ret\n"
        "cairn_arch_abandon:\n"
        "    xor %eax, %eax\n"
        "    jmp 1b\n"
        ".popsection\n");

/* R8 and R9 are cleared, so that no later call inherits a mark. */
__asm__(".pushsection .text\n"
        ".globl cairn_arch_known_call, cairn_arch_known_return\n"
        ".hidden cairn_arch_known_call, cairn_arch_known_return\n"
        "cairn_arch_known_call:\n"
        "    .cfi_startproc\n"
        "    mov %rdi, %rax; mov %rsi, %rdi; mov %rdx, %rsi; mov %rcx, %rdx\n"
        "    mov %r8, %r10; mov %r9, %r8; mov 8(%rsp), %r9\n"
        "    syscall\n"
        "cairn_arch_known_return:\n"
        "    xor %r8d, %r8d; xor %r9d, %r9d\n"
        "    ret\n"
        "    .cfi_endproc\n"
        ".popsection\n");

__asm__(".pushsection .text\n"
        ".globl cairn_arch_clone, cairn_arch_try_pointer\n"
        ".hidden cairn_arch_clone, cairn_arch_try_pointer\n"
        "cairn_arch_clone:\n"
        "    mov $56, %eax\n"
        "    syscall\n"
        "    test %rax, %rax\n"
        "    jnz 1f\n"
        "    call *%rdx\n"
        "    ud2\n"
        "cairn_arch_try_pointer:\n"
        "    rdfsbase %rax\n"
        "1:  ret\n"
        ".popsection\n");

bool cairn_arch_skip_try(ucontext_t *context)
{
    if (CAIRN_ARCH_INSTRUCTION(context) != (uintptr_t)cairn_arch_try_pointer) {
        return false;
    }
    context->uc_mcontext.gregs[REG_RIP] += RDFSBASE_BYTES;
    return true;
}

/* RDX has a function for atexit. */
void cairn_arch_start_program(uint64_t stack, uint64_t entry)
{
    __asm__ volatile("mov %0, %%rsp; xor %%edx, %%edx; jmp *%1" : : "D"(stack), "S"(entry) : "memory");
    __builtin_unreachable();
}
