/* A signal handler may give a descriptor another file, and a cut ends all tallies. So a call may
 * pass the filter only if neither has come since the descriptor was examined. As in a restartable
 * sequence, a thread that is interrupted between that test and the call is set back to the test. */
#include "foundation/os/rank/restart.h"
#include "transparent/image/agent/writes/writes.h"

_Thread_local volatile uint64_t cairn_interruptions;

extern const char cairn_gate_test[], cairn_gate_system_call[];

/* RCX is cleared, since the kernel leaves the return address there in a call that it restarts. RDI
 * is cleared, so that no later call inherits the mark. */
__asm__(".pushsection .text\n"
        ".globl cairn_gate_enter, cairn_gate_test, cairn_gate_system_call\n"
        ".hidden cairn_gate_enter, cairn_gate_test, cairn_gate_system_call\n"
        ".type cairn_gate_enter, @function\n"
        "cairn_gate_enter:\n"
        "    .cfi_startproc\n"
        "    mov %rcx, %r10\n"
        "    mov %r9, %rax\n"
        "    mov cairn_interruptions@gottpoff(%rip), %r9\n"
        "    xor %ecx, %ecx\n"
        "cairn_gate_test:\n"
        "    cmp %fs:(%r9), %r8\n"
        "    jne 2f\n"
        "cairn_gate_system_call:\n"
        "    syscall\n"
        "1:  xor %edi, %edi\n"
        "    ret\n"
        "2:  mov $-4001, %rax\n"
        "    jmp 1b\n"
        "    .cfi_endproc\n"
        ".size cairn_gate_enter, . - cairn_gate_enter\n"
        ".popsection\n");

void cairn_gate_interrupt(ucontext_t *context)
{
    greg_t *registers = context->uc_mcontext.gregs;
    const greg_t at = registers[REG_RIP];
    const greg_t behind = (greg_t)cairn_gate_system_call + CAIRN_SYSCALL_BYTES;

    cairn_interruptions++;
    if (at < (greg_t)cairn_gate_test || at > behind) {
        return;
    }
    if (registers[REG_RCX] == 0 && at < behind) {
        registers[REG_RIP] = (greg_t)cairn_gate_test;
    } else if ((uint64_t)registers[REG_RDI] >> 32U == CAIRN_MARK_PASS) { /* the rest of it goes to the journal */
        registers[REG_RDI] &= UINT32_MAX;
    }
}
