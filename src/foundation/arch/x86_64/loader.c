/* What an executable without any library needs: its entry, and the functions that the compiler
 * calls. */
#include <string.h>

/* The kernel's stack is unmapped with all else. */
__asm__(".pushsection .bss\n"
        ".balign 64\n"
        ".skip 65536\n"
        "stack_end:\n"
        ".popsection\n"
        ".pushsection .text\n"
        ".globl _start\n"
        "_start:\n"
        "    mov %rsp, %rdi\n"
        "    lea stack_end(%rip), %rsp\n"
        "    call cairn_loader_main\n"
        ".popsection\n");

void *memcpy(void *to, const void *from, size_t bytes)
{
    void *at = to;

    __asm__ volatile("rep movsb" : "+D"(at), "+S"(from), "+c"(bytes) : : "memory");
    return to;
}

void *memset(void *to, int value, size_t bytes)
{
    void *at = to;

    __asm__ volatile("rep stosb" : "+D"(at), "+c"(bytes) : "a"(value) : "memory");
    return to;
}
