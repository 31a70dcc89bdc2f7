/* The code that leads from the functions of an image's vDSO to those of this kernel. */
#include "foundation/arch/arch.h"

#include <string.h>

#define BRANCH          0x14000000U
#define DISTANCE_MASK   0x03ffffffU
#define RETURN          0xd65f03c0U
#define NUMBER_REGISTER 8

void cairn_arch_write_jump(unsigned char *code, uint64_t from, uint64_t to)
{
    const uint32_t jump = BRANCH | ((uint32_t)((to - from) / ARM_INSTRUCTION_BYTES) & DISTANCE_MASK);

    memcpy(code, &jump, sizeof jump);
}

/* A stub has a jump to the function, and behind it a system call for when there is none. A thread
 * may have been stopped in either, so their places are fixed. */
void cairn_arch_write_vdso_stub(unsigned char *code, uint64_t at, uint64_t function, uint32_t number)
{
    const uint32_t jump[] = {ARM_JUMP_TO_NEXT_WORD};
    const uint32_t call[] = {arm_move(NUMBER_REGISTER, number), ARM_SVC, RETURN};
    const size_t second = CAIRN_ARCH_VDSO_STUB_BYTES / 2;
    const uint64_t target = function != 0 ? function : at + second;

    memcpy(code, jump, sizeof jump);
    memcpy(code + sizeof jump, &target, sizeof target);
    memcpy(code + second, call, sizeof call);
}
