/* System calls that are made only if a test just before them still holds. */
#include "foundation/arch/arch.h"

_Thread_local volatile uint64_t cairn_interruptions;

extern const char cairn_gate_test[], cairn_gate_system_call[];
extern const char cairn_if_compare[], cairn_if_call[], cairn_if_stale[];

_Static_assert(CAIRN_NOT_MADE + 4001 == 0 && ERESTART == 85, "the assembly has the numbers");

/* The result replaces the mark. */
/* clang-format off */
__asm__(".pushsection .text\n"
        ARM_FUNCTION(cairn_arch_gate)
        "    mov x8, x5\n"
        "    adrp x9, :gottprel:cairn_interruptions; ldr x9, [x9, :gottprel_lo12:cairn_interruptions]\n"
        "    mrs x10, tpidr_el0\n"
        ARM_LABEL(cairn_gate_test)
        "    ldr x11, [x10, x9]\n"
        "    cmp x11, x4; b.ne 1f\n"
        ARM_LABEL(cairn_gate_system_call)
        "    svc 0\n"
        "    ret\n"
        "1:  mov x0, -4001\n"
        "    ret\n"
        "    .cfi_endproc\n"

        ARM_FUNCTION(cairn_arch_call_if)
        "    mov x8, x0; mov x9, x2; mov w10, w3\n"
        "    ldp x2, x3, [x1, 16]; ldr x4, [x1, 32]; ldp x0, x1, [x1]\n"
        ARM_LABEL(cairn_if_compare)
        "    ldar w11, [x9]\n"
        "    cmp w11, w10; b.ne cairn_if_stale\n"
        ARM_LABEL(cairn_if_call)
        "    svc 0\n"
        "    ret\n"
        ARM_LABEL(cairn_if_stale)
        "    mov x0, -85\n"
        "    ret\n"
        "    .cfi_endproc\n"
        ".popsection\n");
/* clang-format on */

static bool is_between(const ucontext_t *context, const char *test, const char *call)
{
    return context->uc_mcontext.pc > (uintptr_t)test && context->uc_mcontext.pc <= (uintptr_t)call;
}

/* A call that the kernel would restart has had no effect either, so it too counts as not made. */
void cairn_arch_interrupt_gate(ucontext_t *context, uint32_t mark)
{
    (void)mark;
    cairn_interruptions++;
    if (is_between(context, cairn_gate_test, cairn_gate_system_call)) {
        cairn_arch_continue_at(context, (uintptr_t)cairn_gate_test);
    }
}

void cairn_arch_abort_call_if(ucontext_t *context)
{
    if (is_between(context, cairn_if_compare, cairn_if_call)) {
        cairn_arch_continue_at(context, (uintptr_t)cairn_if_stale);
    }
}
