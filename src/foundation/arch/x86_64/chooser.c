/* The numbered stubs for MPI functions that a front lacks. */
#include "foundation/arch/arch.h"

#define QUOTE(x) #x
#define TEXT(x)  QUOTE(x)

/* clang-format off */
__asm__(".pushsection .text\n"
        ".balign " TEXT(CAIRN_ARCH_STUB_BYTES) "\n"
        ".globl cairn_arch_stubs\n"
        ".hidden cairn_arch_stubs\n"
        "cairn_arch_stubs:\n"
        ".set stub_number, 0\n"
        ".rept " TEXT(CAIRN_ARCH_STUBS) "\n"
        "    endbr64\n"
        "    mov $stub_number, %edi\n"
        "    jmp chooser_stub_called\n"
        "    .balign " TEXT(CAIRN_ARCH_STUB_BYTES) "\n"
        "    .set stub_number, stub_number + 1\n"
        ".endr\n"
        ".popsection\n");
/* clang-format on */
