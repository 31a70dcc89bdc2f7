/* What the bare agent needs in place of a C library's assembly. */
#include "foundation/arch/bare.h"

/* The lock holds the id of the process, so it is free in a child that was forked meanwhile. */
__asm__(".pushsection .bss\n"
        ".balign 64\n"
        ".skip 32768\n"
        "stack_end:\n"
        "stack_lock: .skip 4\n"
        ".popsection\n"
        ".pushsection .text\n"
        ".globl _start\n"
        "_start:\n"
        "    mov $39, %eax; syscall\n" /* getpid */
        "1:  mov %eax, %ecx; xchg %ecx, stack_lock(%rip); cmp %eax, %ecx; je 1b\n"
        "    lea stack_end(%rip), %rsp\n"
        "    push %r9; push %r8; push %r10; push %rdx; push %rsi; push %rdi\n"
        "    mov %rsp, %rdi\n"
        "    call cairn_bare_main\n"
        "    movl $0, stack_lock(%rip)\n"
        "    mov %rax, %rdi\n"
        "    mov $24, %eax; syscall\n" /* sched_yield */
        "    ud2\n"
        ".popsection\n");

/* The function and its argument reach the new thread on its stack. */
__asm__(".pushsection .text\n"
        ".globl clone\n"
        "clone:\n"
        "    and $-16, %rsi; sub $16, %rsi\n"
        "    mov %rdi, (%rsi); mov %rcx, 8(%rsi)\n"
        "    mov %edx, %edi; mov %r8, %rdx; mov %r9, %r8; mov 8(%rsp), %r10\n"
        "    mov $56, %eax; syscall\n"
        "    mov %rax, %rdi\n"
        "    test %rax, %rax; jnz cairn_bare_result\n"
        "    pop %rax; pop %rdi\n"
        "    call *%rax\n"
        "    mov %eax, %edi\n"
        "    mov $60, %eax; syscall\n" /* exit */
        ".popsection\n");

/* The variables lie below the thread pointer, which points to itself. */
uint64_t cairn_arch_make_storage(void *memory)
{
    const uint64_t pointer = ((uint64_t)memory + CAIRN_ARCH_STORAGE_BYTES - sizeof pointer) & ~UINT64_C(63);

    *(uint64_t *)pointer = pointer;
    return pointer;
}

void cairn_arch_repeat_call(ucontext_t *context, long number)
{
    context->uc_mcontext.gregs[REG_RIP] -= X86_SYSCALL_BYTES;
    context->uc_mcontext.gregs[REG_RAX] = number;
}
