/* Starts a guest, and switches to it. This code also runs with the guest's thread pointer. */
#include "foundation/arch/arch.h"

/* clang-format off */
__asm__(".pushsection .bss\n"
        ".balign 8\n"
        "guest_host_stack: .skip 8\n"
        ".popsection\n"
        ".pushsection .text\n"
        ARM_FUNCTION(cairn_arch_switch)
        ARM_PUSH_KEPT
        "    mov x10, sp; adrp x9, guest_host_stack; str x10, [x9, :lo12:guest_host_stack]\n"
        "    mov sp, x2\n"
        "    blr x1\n"
        "    mov w0, 1\n"
        "1:  adrp x9, guest_host_stack; ldr x10, [x9, :lo12:guest_host_stack]; mov sp, x10\n"
        ARM_POP_KEPT
        "    ret\n"
        "    .cfi_endproc\n"
        ARM_FUNCTION(cairn_arch_abandon)
        "    mov w0, 0\n"
        "    b 1b\n"
        "    .cfi_endproc\n"

        ARM_FUNCTION(cairn_arch_known_call)
        "    mov x8, x0; mov x0, x1; mov x1, x2; mov x2, x3; mov x3, x4; mov x4, x5; mov x5, x6\n"
        "    svc 0\n"
        ARM_LABEL(cairn_arch_known_return)
        "    mov x4, 0; mov x5, 0\n" /* so that no later call inherits a mark */
        "    ret\n"
        "    .cfi_endproc\n"

        ARM_FUNCTION(cairn_arch_clone)
        "    mov x8, 220\n"
        "    svc 0\n"
        "    cbnz x0, 2f\n"
        "    blr x2\n"
        "    brk 0\n"
        "2:  ret\n"
        "    .cfi_endproc\n"

        ARM_FUNCTION(cairn_arch_start_program)
        "    mov sp, x0\n"
        "    mov x0, 0\n" /* a function for atexit */
        "    ret x1\n"
        "    .cfi_endproc\n"
        ".popsection\n");
/* clang-format on */

/* Every kernel lets a program write its thread pointer. */
void cairn_arch_try_pointer(void)
{
}

bool cairn_arch_skip_try(ucontext_t *context)
{
    (void)context;
    return false;
}
