/* What an executable without any library needs: its entry, and the functions that the compiler
 * calls. */
#include <string.h>

/* The kernel's stack is unmapped with all else. The keys of pointer authentication are off until
 * the owner sets those of an image (outside/keys.c). */
__asm__(".pushsection .bss\n"
        ".balign 64\n"
        ".skip 65536\n"
        "stack_end:\n"
        ".popsection\n"
        ".pushsection .text\n"
        ".globl _start\n"
        "_start:\n"
        "    mov x0, 60; mov x1, 15; mov x2, 0; mov x3, 0; mov x4, 0\n" /* PR_PAC_SET_ENABLED_KEYS */
        "    mov x8, 167\n"                                             /* prctl */
        "    svc 0\n"
        "    mov x0, sp\n"
        "    adrp x1, stack_end; add sp, x1, :lo12:stack_end\n"
        "    bl cairn_loader_main\n"
        ".popsection\n");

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
