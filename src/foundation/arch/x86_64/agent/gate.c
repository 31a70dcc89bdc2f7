/* System calls that are made only if a test just before them still holds. */
#include "foundation/arch/arch.h"

#include <errno.h>

_Thread_local volatile uint64_t cairn_interruptions;

extern const char cairn_gate_test[], cairn_gate_system_call[];

_Static_assert(CAIRN_NOT_MADE + 4001 == 0, "the assembly has the number");

/* RCX is cleared, since the kernel leaves the return address there in a call that it restarts. RDI
 * is cleared, so that no later call inherits the mark. */
__asm__(".pushsection .text\n"
        ".globl cairn_arch_gate, cairn_gate_test, cairn_gate_system_call\n"
        ".hidden cairn_arch_gate, cairn_gate_test, cairn_gate_system_call\n"
        ".type cairn_arch_gate, @function\n"
        "cairn_arch_gate:\n"
        "    .cfi_startproc\n"
        "    mov %rcx, %r10\n"
        "    mov %r9, %rax\n"
        "    mov cairn_interruptions@gottpoff(%rip), %r9\n"
        "    xor %ecx, %ecx\n"
        "cairn_gate_test:\n"
        "    cmp %fs:(%r9), %r8\n"
        "    jne 2f\n"
        "cairn_gate_system_call:\n"
        "    syscall\n"
        "1:  xor %edi, %edi\n"
        "    ret\n"
        "2:  mov $-4001, %rax\n"
        "    jmp 1b\n"
        "    .cfi_endproc\n"
        ".size cairn_arch_gate, . - cairn_arch_gate\n"
        ".popsection\n");

void cairn_arch_interrupt_gate(ucontext_t *context, uint32_t mark)
{
    greg_t *registers = context->uc_mcontext.gregs;
    const greg_t at = registers[REG_RIP];
    const greg_t behind = (greg_t)cairn_gate_system_call + X86_SYSCALL_BYTES;

    cairn_interruptions++;
    if (at < (greg_t)cairn_gate_test || at > behind) {
        return;
    }
    if (registers[REG_RCX] == 0 && at < behind) {
        registers[REG_RIP] = (greg_t)cairn_gate_test;
    } else if ((uint64_t)registers[REG_RDI] >> 32U == mark) {
        registers[REG_RDI] &= UINT32_MAX;
    }
}

extern const char cairn_if_compare[] __attribute__((visibility("hidden")));
extern const char cairn_if_call[] __attribute__((visibility("hidden")));
extern const char cairn_if_stale[] __attribute__((visibility("hidden")));

_Static_assert(ERESTART == 85, "the assembly has the number");
__asm__(".pushsection .text\n"
        ".globl cairn_arch_call_if, cairn_if_compare, cairn_if_call, cairn_if_stale\n"
        ".hidden cairn_arch_call_if, cairn_if_compare, cairn_if_call, cairn_if_stale\n"
        "cairn_arch_call_if:\n"
        "    .cfi_startproc\n"
        "    mov %rdi, %rax; mov %rdx, %r9; mov %ecx, %r11d; xor %ecx, %ecx\n"
        "    mov (%rsi), %rdi; mov 16(%rsi), %rdx; mov 24(%rsi), %r10; mov 32(%rsi), %r8; mov 8(%rsi), %rsi\n"
        "cairn_if_compare:\n"
        "    cmp (%r9), %r11d\n"
        "    jne cairn_if_stale\n"
        "cairn_if_call:\n"
        "    syscall\n"
        "    ret\n"
        "cairn_if_stale:\n"
        "    mov $-85, %rax\n"
        "    ret\n"
        "    .cfi_endproc\n"
        ".popsection\n");

void cairn_arch_abort_call_if(ucontext_t *context)
{
    greg_t *registers = context->uc_mcontext.gregs;

    if (registers[REG_RIP] > (greg_t)cairn_if_compare && registers[REG_RIP] <= (greg_t)cairn_if_call) {
        registers[REG_RIP] = (greg_t)cairn_if_stale;
    }
}
