/* The return from a signal handler, for the agent and the host of a guest. */
#include "foundation/arch/arch.h"

/* An unwinder recognises a signal frame by exactly these instructions, if no frame description
 * covers the one before them. */
__asm__(".pushsection .text\n"
        ".balign 4\n"
        "    nop\n" ARM_LABEL(cairn_arch_sigreturn) "    mov x8, 139\n"
                                                    "    svc 0\n"
                                                    ".popsection\n");
