/* The return from a signal handler, for the agent and the host of a guest. */
#include "foundation/arch/arch.h"

/* An unwinder recognises a signal frame by exactly these instructions, if no frame description
 * covers the byte before them. */
__asm__(".pushsection .text\n"
        ".globl cairn_arch_sigreturn\n"
        ".hidden cairn_arch_sigreturn\n"
        "    nop\n"
        "cairn_arch_sigreturn:\n"
        "    movq $15, %rax\n"
        "    syscall\n"
        ".popsection\n");
