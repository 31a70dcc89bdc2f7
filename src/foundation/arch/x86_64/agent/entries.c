/* The entries of the agent that C cannot express: that of signal handlers, vfork and dlopen. */
#include "foundation/arch/arch.h"

_Static_assert(offsetof(ucontext_t, uc_sigmask) + sizeof(uint64_t) == 304, "the entry finds the siginfo there");

extern const char cairn_handler_has_frame[], cairn_handler_has_blocked[];

__asm__(".pushsection .text\n"
        ".globl cairn_arch_handler_entry, cairn_handler_has_frame, cairn_handler_has_blocked\n"
        ".hidden cairn_arch_handler_entry, cairn_handler_has_frame, cairn_handler_has_blocked\n"
        "cairn_arch_handler_entry:\n"
        "    .cfi_startproc\n"
        "    mov %edi, %r8d\n"
        "    lea 8(%rsp), %rax\n"
        "    cmp %rax, %rdx\n"
        "    jne 2f\n"
        "cairn_handler_has_frame:\n"
        "    mov cairn_guest(%rip), %rax\n" /* its thread_pointer */
        "    cmp %fs:0, %rax\n"
        "    je 4f\n"
        "    mov $14, %eax\n" /* rt_sigprocmask */
        "    mov $2, %edi\n"  /* SIG_SETMASK */
        "    lea 3f(%rip), %rsi\n"
        "    lea -8(%rsp), %rdx\n"
        "    mov $8, %r10d\n"
        "    syscall\n"
        "cairn_handler_has_blocked:\n"
        "    mov %r8d, %edi\n"
        "    mov %r8d, %ebx\n"
        "    mov -8(%rsp), %r12\n"
        "    lea 8(%rsp), %rsi\n"
        "    push %rax; .cfi_adjust_cfa_offset 8\n"
        "    call cairn_handler_place\n"
        "    pop %rcx; .cfi_adjust_cfa_offset -8\n"
        "    test %rax, %rax\n"
        "    jz 1f\n"
        "    lea -8(%rax), %rsp\n"
        "    mov %ebx, %edi\n"
        "    mov %rax, %rsi\n"
        "    mov %r12, %rdx\n"
        "    jmp cairn_handler_run\n"
        "1:  ret\n"
        "2:  shl $5, %r8\n"
        "    lea cairn_program_actions(%rip), %rax\n"
        "    mov (%rax, %r8), %rax\n"
        "    test %rax, %rax\n"
        "    jz 1b\n"
        "    jmp *%rax\n"
        "4:  lea 304(%rdx), %rsi\n" /* cairn_arch_signal_info */
        "    jmp cairn_guest_on_signal\n"
        "    .cfi_endproc\n"
        "3:  .quad -1\n"
        ".popsection\n");

ucontext_t *cairn_arch_interrupted_entry(const ucontext_t *context, int *signal)
{
    const greg_t *registers = context->uc_mcontext.gregs;
    const uintptr_t at = CAIRN_ARCH_INSTRUCTION(context);
    const greg_t frame = registers[REG_RSP] + (greg_t)sizeof(void *);

    if (at < (uintptr_t)cairn_arch_handler_entry || at >= (uintptr_t)cairn_handler_has_blocked ||
        (at < (uintptr_t)cairn_handler_has_frame && registers[REG_RDX] != frame)) {
        return NULL;
    }
    *signal = (int)registers[at == (uintptr_t)cairn_arch_handler_entry ? REG_RDI : REG_R8];
    return (ucontext_t *)frame;
}

void cairn_arch_repeat_entry(ucontext_t *context, int signal, ucontext_t *frame)
{
    greg_t *registers = context->uc_mcontext.gregs;

    registers[REG_RDI] = signal;
    registers[REG_RDX] = (greg_t)frame;
    registers[REG_RSP] = (greg_t)frame - (greg_t)sizeof(void *);
    registers[REG_RIP] = (greg_t)cairn_arch_handler_entry;
}

/* The child overwrites the stack, so the return address is kept in a register. */
__asm__(".pushsection .text\n"
        ".globl vfork\n"
        ".type vfork, @function\n"
        "vfork:\n"
        "    endbr64\n"
        "    push %rax\n"
        "    call cairn_before_child\n"
        "    pop %rax\n"
        "    pop %rdx\n"
        "    mov $58, %eax\n"
        "    syscall\n"
        "    push %rdx\n"
        "    mov %rax, %rdi\n"
        "    test %rax, %rax\n"
        "    jnz cairn_after_vfork\n"
        "    ret\n"
        ".size vfork, . - vfork\n"
        ".popsection\n");

/* dlopen searches the paths of the library that it returns to, so the wrapper jumps to it. */
__asm__(".pushsection .text\n"
        ".globl dlopen\n"
        ".type dlopen, @function\n"
        "dlopen:\n"
        "    endbr64\n"
        "    push %rsi\n"
        "    mov 8(%rsp), %rsi\n"
        "    call cairn_prepare_dlopen\n"
        "    pop %rsi\n"
        "    mov %rax, %rdi\n"
        "    jmp *%rdx\n"
        ".size dlopen, . - dlopen\n"
        ".popsection\n");
