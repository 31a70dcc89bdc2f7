/* The code with which a guest overwrites functions of its C library. */
#include "foundation/arch/arch.h"

#include <string.h>

#define LANDING_PAD     0xd503245fU /* bti c */
#define NUMBER_REGISTER 9

/* clang-format off */
__asm__(".pushsection .text\n"
        ARM_FUNCTION(cairn_arch_forward_entry)
        "    mov x6, x9\n"
        "    b guest_forward\n"
        "    .cfi_endproc\n"
        ".popsection\n");
/* clang-format on */

void cairn_arch_write_forward(unsigned char *code, uint32_t number, void (*target)(void))
{
    const uint32_t jump[] = {LANDING_PAD, arm_move(NUMBER_REGISTER, number), ARM_JUMP_TO_NEXT_WORD};

    memcpy(code, jump, sizeof jump);
    memcpy(code + sizeof jump, (const void *)&target, sizeof target);
}
