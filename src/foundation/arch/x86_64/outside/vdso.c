/* The code that leads from the functions of an image's vDSO to those of this kernel. */
#include "foundation/arch/arch.h"

#include <string.h>

void cairn_arch_write_jump(unsigned char *code, uint64_t from, uint64_t to)
{
    const uint32_t distance = (uint32_t)(to - (from + CAIRN_ARCH_JUMP_BYTES));

    code[0] = 0xe9;
    memcpy(code + 1, &distance, sizeof distance);
}

/* A stub has a jump to the function, and behind it a system call for when there is none. A thread
 * may have been stopped in either, so their places are fixed. */
void cairn_arch_write_vdso_stub(unsigned char *code, uint64_t at, uint64_t function, uint32_t number)
{
    static const unsigned char jump[] = {0xff, 0x25, 0, 0, 0, 0};             /* jmp *0(%rip) */
    static const unsigned char call[] = {0xb8, 0, 0, 0, 0, 0x0f, 0x05, 0xc3}; /* mov $0, %eax; syscall; ret */
    const size_t second = CAIRN_ARCH_VDSO_STUB_BYTES / 2;
    const uint64_t target = function != 0 ? function : at + second;

    memcpy(code, jump, sizeof jump);
    memcpy(code + sizeof jump, &target, sizeof target);
    memcpy(code + second, call, sizeof call);
    memcpy(code + second + 1, &number, sizeof number);
}
