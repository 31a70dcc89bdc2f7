/* The numbered stubs for MPI functions that a front lacks. */
#include "foundation/arch/arch.h"

#define QUOTE(x) #x
#define TEXT(x)  QUOTE(x)

/* clang-format off */
__asm__(".pushsection .text\n"
        ".balign " TEXT(CAIRN_ARCH_STUB_BYTES) "\n"
        ARM_LABEL(cairn_arch_stubs)
        ".set stub_number, 0\n"
        ".rept " TEXT(CAIRN_ARCH_STUBS) "\n"
        "    hint 34\n" /* bti c */
        "    mov w0, stub_number\n"
        "    b chooser_stub_called\n"
        "    .balign " TEXT(CAIRN_ARCH_STUB_BYTES) "\n"
        "    .set stub_number, stub_number + 1\n"
        ".endr\n"
        ".popsection\n");
/* clang-format on */
