/* The entries of the agent that C cannot express: that of signal handlers, vfork and dlopen. */
#include "foundation/arch/arch.h"

_Static_assert(sizeof(siginfo_t) == 128 && offsetof(ucontext_t, uc_sigmask) == 40, "the entry has these offsets");

enum { SIGNAL_REGISTER = 19, FRAME_POINTER = 29 };

extern const char cairn_handler_has_frame[], cairn_handler_has_blocked[];

/* The kernel would have a handler return into the vDSO, which a restore may replace. No red zone
 * exists, so the old mask goes to the unused word behind the frame's own. */
/* clang-format off */
__asm__(".pushsection .text\n"
        ARM_FUNCTION(cairn_arch_handler_entry)
        "    add x9, sp, 128\n"
        "    cmp x9, x2; b.ne 2f\n"
        "    mov w19, w0\n"
        ARM_LABEL(cairn_handler_has_frame)
        "    adrp x21, cairn_arch_sigreturn; add x21, x21, :lo12:cairn_arch_sigreturn\n"
        "    mov x30, x21; .cfi_register x30, x21\n"
        "    adrp x9, cairn_guest; ldr x9, [x9, :lo12:cairn_guest]\n" /* its thread_pointer */
        "    mrs x10, tpidr_el0\n"
        "    cmp x9, x10; b.ne 5f\n"
        "    mov x1, sp\n"
        "    b cairn_guest_on_signal\n"
        "5:  mov x0, 2; adr x1, 3f; add x2, sp, 176; mov x3, 8\n" /* SIG_SETMASK */
        "    mov x8, 135\n"                                       /* rt_sigprocmask */
        "    svc 0\n"
        ARM_LABEL(cairn_handler_has_blocked)
        "    ldr x20, [x2]\n"
        "    mov w0, w19; add x1, sp, 128\n"
        "    bl cairn_handler_place\n"
        "    mov x30, x21\n"
        "    cbz x0, 1f\n"
        "    mov x9, sp; sub x10, x0, 128\n"
        "    sub x29, x29, x9; add x29, x29, x10; mov sp, x10\n"
        "    mov x1, x0; mov w0, w19; mov x2, x20\n"
        "    b cairn_handler_run\n"
        "    .cfi_restore x30\n"
        "2:  adrp x9, cairn_program_actions; add x9, x9, :lo12:cairn_program_actions\n"
        "    ubfiz x10, x0, 5, 32\n"
        "    ldr x16, [x9, x10]\n"
        "    cbz x16, 1f\n"
        "    br x16\n"
        "1:  ret\n"
        "    .cfi_endproc\n"
        ".balign 8\n"
        "3:  .quad -1\n"
        ".popsection\n");
/* clang-format on */

ucontext_t *cairn_arch_interrupted_entry(const ucontext_t *context, int *signal)
{
    const mcontext_t *state = &context->uc_mcontext;
    const uint64_t frame = state->sp + sizeof(siginfo_t);
    const bool has_frame = state->pc >= (uintptr_t)cairn_handler_has_frame;

    if (state->pc < (uintptr_t)cairn_arch_handler_entry || state->pc >= (uintptr_t)cairn_handler_has_blocked ||
        (!has_frame && state->regs[2] != frame)) {
        return NULL;
    }
    *signal = (int)state->regs[has_frame ? SIGNAL_REGISTER : 0];
    return (ucontext_t *)frame;
}

void cairn_arch_repeat_entry(ucontext_t *context, int signal, ucontext_t *frame)
{
    mcontext_t *state = &context->uc_mcontext;
    const uint64_t stack = (uint64_t)cairn_arch_signal_info(frame);

    state->regs[0] = (unsigned)signal;
    state->regs[2] = (uint64_t)frame;
    state->regs[FRAME_POINTER] += stack - state->sp;
    state->sp = stack;
    cairn_arch_continue_at(context, (uintptr_t)cairn_arch_handler_entry);
}

/* clang-format off */
/* The child of vfork overwrites the stack, but the return address stays in its register. */
__asm__(".pushsection .text\n"
        ".globl vfork\n"
        ".type vfork, %function\n"
        "vfork:\n"
        "    hint 34\n"
        "    stp x29, x30, [sp, -16]!\n"
        "    bl cairn_before_child\n"
        "    ldp x29, x30, [sp], 16\n"
        "    mov x0, 0x4111; mov x1, 0\n" /* CLONE_VM | CLONE_VFORK | SIGCHLD */
        "    mov x8, 220\n"               /* clone */
        "    svc 0\n"
        "    cbz x0, 1f\n"
        "    b cairn_after_vfork\n"
        "1:  ret\n"
        ".size vfork, . - vfork\n"
        ".popsection\n");

/* dlopen searches the paths of the library that it returns to, so the wrapper jumps to it. */
__asm__(".pushsection .text\n"
        ".globl dlopen\n"
        ".type dlopen, %function\n"
        "dlopen:\n"
        "    hint 34\n"
        "    stp x1, x30, [sp, -16]!\n"
        "    mov x1, x30\n"
        "    bl cairn_prepare_dlopen\n"
        "    mov x16, x1\n"
        "    ldp x1, x30, [sp], 16\n"
        "    br x16\n"
        ".size dlopen, . - dlopen\n"
        ".popsection\n");
/* clang-format on */
