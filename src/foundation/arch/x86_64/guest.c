/* The code with which a guest overwrites functions of its C library. */
#include "foundation/arch/arch.h"

#include <string.h>

/* A jump leaves the number of the system call in RAX. */
__asm__(".pushsection .text\n"
        ".globl cairn_arch_forward_entry\n"
        ".hidden cairn_arch_forward_entry\n"
        "cairn_arch_forward_entry:\n"
        "    .cfi_startproc\n"
        "    push %rax; .cfi_adjust_cfa_offset 8\n"
        "    call guest_forward\n"
        "    pop %rcx; .cfi_adjust_cfa_offset -8\n"
        "    ret\n"
        "    .cfi_endproc\n"
        ".popsection\n");

/* mov $number, %eax; movabs $target, %r11; jmp *%r11 */
void cairn_arch_write_forward(unsigned char *code, uint32_t number, void (*target)(void))
{
    static const unsigned char jump[CAIRN_ARCH_FORWARD_BYTES] = {0xb8, [5] = 0x49, 0xbb, [15] = 0x41, 0xff, 0xe3};

    memcpy(code, jump, sizeof jump);
    memcpy(code + 1, &number, sizeof number);
    memcpy(code + 7, (const void *)&target, sizeof target);
}
