/* The registers and settings of a thread that are in no signal frame. */
#include "foundation/arch/arch.h"

/* clang-format off */
__asm__(".pushsection .text\n"
        ARM_FUNCTION(cairn_arch_suspend)
        ARM_PUSH_KEPT
        "    mov x9, sp; str x9, [x2]\n"
        "    blr x1\n"
        "    mov w0, 0\n"
        "1:" ARM_POP_KEPT
        "    ret\n"
        "    .cfi_endproc\n"
        ARM_FUNCTION(cairn_arch_resume)
        "    mov sp, x0\n"
        "    mov w0, 1\n"
        "    b 1b\n"
        "    .cfi_endproc\n"

        ARM_FUNCTION(cairn_arch_exchange_stack)
        "    mov x9, sp; mov x10, 0; mov sp, x10\n"
        "    mov x8, 132\n" /* sigaltstack */
        "    svc 0\n"
        "    mov sp, x9\n"
        "    ret\n"
        "    .cfi_endproc\n"
        ".popsection\n");
/* clang-format on */

uint64_t cairn_arch_save_thread(cairn_arch_thread *thread)
{
    (void)thread;
    return cairn_arch_thread_pointer();
}

void cairn_arch_restore_thread(const cairn_arch_thread *thread)
{
    (void)thread;
}

static const struct {
    int get, set;
} options[] = {[ARM_SVE_LENGTH] = {ARM_GET_SVE_LENGTH, ARM_SET_SVE_LENGTH},
               [ARM_SME_LENGTH] = {ARM_GET_SME_LENGTH, ARM_SET_SME_LENGTH},
               [ARM_TAGGED_ADDRESSES] = {ARM_GET_TAGGED_ADDRESSES, ARM_SET_TAGGED_ADDRESSES}};

long cairn_arch_get_setting(int which)
{
    return arm_control(options[which].get, 0, 0);
}

/* For a vector length that the processor lacks, the kernel chooses a shorter one. */
long cairn_arch_set_setting(int which, long value)
{
    const long result = arm_control(options[which].set, value, 0);

    return result >= 0 && cairn_arch_get_setting(which) != value ? -ENOTSUP : result;
}
