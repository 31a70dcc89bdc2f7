/* The steps that make the rest of an interrupted system call.
 *
 * The kernel preserves every register, but no code can jump back into the program without one. So
 * the steps use x16 and x17, in which the C library's functions keep nothing during their calls.
 * Only those calls are continued, since only their wrappers know the first argument. */
#include "foundation/arch/arch.h"

#include <string.h>

_Static_assert(offsetof(cairn_arch_rest, done) == 72 && offsetof(cairn_arch_rest, stack) == 104,
               "the assembly has these offsets");

enum { NUMBER_REGISTER = 8, REST_REGISTER = 16 };

extern const char cairn_continue_step[], cairn_continue_result[];

/* x16 points to the cairn_arch_rest. The escape tells an unwinder that the return address is at its
 * start, so a thread that waits here can be cancelled. No instruction changes the flags, and `ret`
 * needs no landing pad. */
/* clang-format off */
__asm__(".pushsection .text\n"
        ".balign 4\n"
        ARM_LABEL(cairn_continue_step)
        "    .cfi_startproc\n"
        "    .cfi_return_column x17\n"
        "    .cfi_escape 0x10, 17, 2, 0x80, 0\n"
        "    svc 0\n"
        ARM_LABEL(cairn_continue_result)
        "    nop\n" /* cairn_arch_forget_call skips it */
        "    tbnz x0, 63, 1f; cbz x0, 1f\n"
        "    ldr x17, [x16, 72]; add x17, x17, x0; str x17, [x16, 72]\n"
        "    ldr x17, [x16, 80]; eor x17, x17, x0; cbnz x17, 1f\n"
        "    str xzr, [x16, 80]\n"
        "    ldr x0, [x16, 16]; ldp x1, x2, [x16, 88]\n"
        "    b cairn_continue_step\n"
        "1:  ldr x17, [x16, 72]; cbz x17, 2f\n"
        "    mov x0, x17\n"
        "2:  ldp x1, x2, [x16, 24]; ldp x3, x4, [x16, 40]; ldr x5, [x16, 56]\n"
        "    ldr x17, [x16]; .cfi_same_value x17\n"
        "    str xzr, [x16, 104]\n"
        "    ret x17\n"
        "    .cfi_endproc\n"
        ".popsection\n");
/* clang-format on */

cairn_arch_rest cairn_arch_begin_rest(const ucontext_t *context, const cairn_arch_call *call)
{
    const uint64_t ahead = cairn_arch_is_before_restart(context) ? ARM_INSTRUCTION_BYTES : 0;
    cairn_arch_rest rest = {.return_address = (long)(context->uc_mcontext.pc + ahead),
                            .number = call->number,
                            .stack = (long)context->uc_mcontext.sp};

    memcpy(rest.arguments, call->arguments, sizeof rest.arguments);
    return rest;
}

void cairn_arch_take_step(ucontext_t *context, cairn_arch_rest *rest, const long arguments[static 6])
{
    memcpy(context->uc_mcontext.regs, arguments, sizeof rest->arguments);
    context->uc_mcontext.regs[REST_REGISTER] = (uint64_t)rest;
    cairn_arch_continue_at(context, (uintptr_t)cairn_continue_step);
}

void cairn_arch_end_rest(ucontext_t *context, cairn_arch_rest *rest, long result)
{
    memcpy(context->uc_mcontext.regs, rest->arguments, sizeof rest->arguments);
    cairn_arch_set_result(context, rest->done > 0 ? rest->done : result);
    cairn_arch_continue_at(context, (uintptr_t)rest->return_address);
    rest->stack = 0;
}

static cairn_arch_rest *rest_at(const ucontext_t *context, const char *label)
{
    const mcontext_t *state = &context->uc_mcontext;

    return state->pc == (uintptr_t)label ? (cairn_arch_rest *)state->regs[REST_REGISTER] : NULL;
}

cairn_arch_rest *cairn_arch_rest_before_step(const ucontext_t *context)
{
    return rest_at(context, cairn_continue_step);
}

cairn_arch_rest *cairn_arch_rest_after_step(const ucontext_t *context)
{
    return rest_at(context, cairn_continue_result);
}

void cairn_arch_forget_call(ucontext_t *context)
{
    context->uc_mcontext.pc += cairn_arch_rest_after_step(context) != NULL ? ARM_INSTRUCTION_BYTES : 0;
}

long cairn_arch_find_number(const ucontext_t *context, bool (*is_readable)(const void *data, size_t bytes))
{
    (void)is_readable;
    return (int)context->uc_mcontext.regs[NUMBER_REGISTER];
}
