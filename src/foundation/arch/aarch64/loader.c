/* What an executable without any library needs: its entry, and the functions that the compiler
 * calls. */
#include "foundation/arch/arch.h"

#include <string.h>

/* The kernel's stack is unmapped with all else. The keys of pointer authentication are off until
 * the owner sets those of an image (outside/keys.c). */
/* clang-format off */
__asm__(".pushsection .bss\n"
        ".balign 64\n"
        ".skip 65536\n"
        "stack_end:\n"
        ".popsection\n"
        ".pushsection .text\n"
        ".globl _start\n"
        "_start:\n"
        ARM_TURN_KEYS_OFF
        "    mov x0, sp\n"
        "    adrp x1, stack_end; add sp, x1, :lo12:stack_end\n"
        "    bl cairn_loader_main\n"
        ".popsection\n");
/* clang-format on */

/* Without volatile, the compiler would turn these loops into calls of themselves. */
void *memcpy(void *to, const void *from, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        ((volatile char *)to)[i] = ((const char *)from)[i];
    }
    return to;
}

void *memset(void *to, int value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        ((volatile char *)to)[i] = (char)value;
    }
    return to;
}
