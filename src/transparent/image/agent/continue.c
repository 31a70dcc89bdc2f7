/* The handler of a cut returns to a few instructions here, which make the rest of the interrupted
 * call and then jump behind the program's own instruction. They use no stack and no vector
 * register, so any code can be continued, and signals and further cuts may interrupt them. */
#include "transparent/image/agent/continue.h"

#include "foundation/os/rank/restart.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"
#include "transparent/image/blocked_call.h"

#include <string.h>

/* Signal handlers nest continuations, and abandon them with longjmp. */
#define CONTINUATIONS 4
#define NO_NUMBER     (-1)

_Static_assert(offsetof(cairn_continuation, done) == 72 && offsetof(cairn_continuation, stack) == 104,
               "the assembly has these offsets");

static const int argument_registers[6] = {REG_RDI, REG_RSI, REG_RDX, REG_R10, REG_R8, REG_R9};

static _Thread_local cairn_continuation continuations[CONTINUATIONS];
static _Thread_local uint64_t last_age;
static _Thread_local struct {
    long number; /* plus 1 */
    uint32_t checksum;
} seen_by_owner;

_Thread_local volatile cairn_named_call cairn_current_call;
_Thread_local volatile long cairn_cut_result;
_Thread_local volatile bool cairn_is_watched;

extern const char cairn_continue_step[], cairn_continue_result[];

/* RBX points to the continuation. The two escapes tell an unwinder that the return address and RBX
 * are at its start, so a thread that waits here can be cancelled. */
__asm__(".pushsection .text\n"
        ".globl cairn_continue_step, cairn_continue_result\n"
        ".hidden cairn_continue_step, cairn_continue_result\n"
        "cairn_continue_step:\n"
        "    .cfi_startproc\n"
        "    .cfi_def_cfa %rsp, 0\n"
        "    .cfi_escape 0x10, 16, 2, 0x73, 0\n"
        "    .cfi_escape 0x10, 3, 2, 0x73, 8\n"
        "    syscall\n"
        "cairn_continue_result:\n"
        "    test %rax, %rax; jle 1f\n"
        "    add %rax, 72(%rbx)\n"
        "    cmp %rax, 80(%rbx); jne 1f\n"
        "    movq $0, 80(%rbx)\n"
        "    mov 64(%rbx), %rax; mov 88(%rbx), %rsi; mov 96(%rbx), %rdx\n"
        "    jmp cairn_continue_step\n"
        "1:  cmpq $0, 72(%rbx); cmovne 72(%rbx), %rax\n"
        "    mov 16(%rbx), %rdi; mov 24(%rbx), %rsi; mov 32(%rbx), %rdx\n"
        "    mov 40(%rbx), %r10; mov 48(%rbx), %r8; mov 56(%rbx), %r9\n"
        "    mov (%rbx), %r11; .cfi_register %rip, %r11\n"
        "    mov %rbx, %rcx\n"
        "    mov 8(%rbx), %rbx; .cfi_same_value %rbx\n"
        "    movq $0, 104(%rcx)\n"
        "    jmp *%r11\n"
        "    .cfi_endproc\n"
        ".popsection\n");

/* ---------------------------------------------------------------- the number of a call */

void cairn_continue_learn(const siginfo_t *info)
{
    seen_by_owner.number = info->si_errno;
    seen_by_owner.checksum = (uint32_t)((uintptr_t)info->si_value.sival_ptr >> 32);
}

/* Of `mov $N, %eax` or `xor %eax, %eax` that ends here. With a prefix the same bytes set R8. */
static long number_loaded_before(const unsigned char *end, const greg_t *registers)
{
    uint32_t number = 0;

    memcpy(&number, end - 4, sizeof number);
    if (end[-5] == 0xb8 && number < 1024 && (end[-6] != 0x41 || registers[REG_R8] != number)) {
        return number;
    }
    return end[-2] == 0x31 && end[-1] == 0xc0 && end[-3] != 0x45 ? 0 : NO_NUMBER;
}

/* The C library loads the number last, or before one argument that it has kept on the stack. */
static long number_in_code(const greg_t *registers)
{
    const unsigned char *end = (const unsigned char *)registers[REG_RIP] - CAIRN_SYSCALL_BYTES;

    if (!cairn_is_readable(end - 11, 11 + CAIRN_SYSCALL_BYTES) || end[0] != 0x0f || end[1] != 0x05) {
        return NO_NUMBER;
    }
    if (end[-4] == 0x8b && (end[-3] == 0x7c || end[-3] == 0x74) && end[-2] == 0x24) { /* into RDI or RSI */
        end -= end[-5] == 0x48 ? 5 : 4;
    }
    return number_loaded_before(end, registers);
}

static long number_of_call(const greg_t *registers)
{
    const cairn_named_call named = cairn_current_call;
    const long in_code = number_in_code(registers);
    uint64_t words[CAIRN_BLOCKED_CALL_WORDS] = {[6] = (uint64_t)registers[REG_RSP], (uint64_t)registers[REG_RIP]};

    if (in_code != NO_NUMBER) {
        return in_code;
    }
    if (named.number != 0 && (int)named.first == (int)registers[REG_RDI] && named.second == registers[REG_RSI]) {
        return named.number - 1;
    }
    for (int i = 0; i < 6; i++) {
        words[i] = (uint64_t)registers[argument_registers[i]];
    }
    return seen_by_owner.checksum == cairn_blocked_call_checksum(words) ? seen_by_owner.number - 1 : NO_NUMBER;
}

/* ---------------------------------------------------------------- continuations */

static cairn_continuation *begin(const greg_t *registers, long number, long return_address)
{
    cairn_continuation *call = &continuations[0];

    for (cairn_continuation *other = call; other < continuations + CONTINUATIONS; other++) {
        if (other->stack == registers[REG_RSP]) { /* it was abandoned */
            call = other;
            break;
        }
        call = call->stack != 0 && (other->stack == 0 || other->age < call->age) ? other : call;
    }
    *call = (cairn_continuation){.return_address = return_address,
                                 .rbx = registers[REG_RBX],
                                 .number = number,
                                 .stack = registers[REG_RSP],
                                 .age = ++last_age};
    for (int i = 0; i < 6; i++) {
        call->arguments[i] = registers[argument_registers[i]];
    }
    return call;
}

static void set_arguments(greg_t *registers, const long arguments[static 6])
{
    for (int i = 0; i < 6; i++) {
        registers[argument_registers[i]] = arguments[i];
    }
}

/* RCX is cleared, so that no later cut takes the result for its own doing. */
static void finish(greg_t *registers, cairn_continuation *call, long result)
{
    set_arguments(registers, call->arguments);
    registers[REG_RAX] = call->done > 0 ? call->done : result;
    registers[REG_RIP] = call->return_address;
    registers[REG_RBX] = call->rbx;
    registers[REG_RCX] = 0;
    call->stack = 0;
}

/* The registers are those of a call that the kernel has set back for a restart. */
static void proceed(greg_t *registers, cairn_continuation *call)
{
    long step[6];
    long result = -EINTR;

    memcpy(step, call->arguments, sizeof step);
    call->expected = 0;
    if (!cairn_remainder(call, step, &result)) {
        finish(registers, call, result);
        return;
    }
    set_arguments(registers, step);
    registers[REG_RAX] = call->number;
    registers[REG_RBX] = (greg_t)call;
    registers[REG_RIP] = (greg_t)cairn_continue_step;
    registers[REG_RCX] = (greg_t)cairn_continue_result;
    registers[REG_R11] = registers[REG_EFL];
}

void cairn_continue_after_cut(ucontext_t *context)
{
    greg_t *registers = context->uc_mcontext.gregs;
    const long at = registers[REG_RIP];
    const long result = registers[REG_RAX];
    cairn_continuation *call = (cairn_continuation *)registers[REG_RBX];

    if (at == (long)cairn_continue_step) {
        proceed(registers, call);
    } else if (cairn_is_at_call(registers, CAIRN_SYSCALL_BYTES)) {
        if (cairn_reads_timed_terminal(result, registers[REG_RDI])) {
            proceed(registers, begin(registers, result, at + CAIRN_SYSCALL_BYTES));
        }
    } else if (!cairn_is_at_call(registers, 0) || (result != -EINTR && result <= 0)) {
        return;
    } else if (at == (long)cairn_continue_result) {
        call->done += result > 0 ? result : 0;
        proceed(registers, call);
    } else if (cairn_is_watched && result == -EINTR) {
        cairn_cut_result = result;
    } else {
        call = begin(registers, number_of_call(registers), at);
        call->done = result > 0 ? result : 0;
        proceed(registers, call);
    }
}

static void interrupt(ucontext_t *context, bool restarts)
{
    greg_t *registers = context->uc_mcontext.gregs;
    cairn_continuation *call = (cairn_continuation *)registers[REG_RBX];

    if (registers[REG_RIP] == (greg_t)cairn_continue_step) {
        if (!restarts || call->done > 0 || !cairn_reads_timed_terminal(call->number, call->arguments[0])) {
            finish(registers, call, -EINTR);
        }
        return;
    }
    if (!restarts) {
        cairn_cancel_restart(context);
    }
    if (cairn_is_at_call(registers, 0)) {
        registers[REG_RCX] = 0;
    }
}

cairn_interrupted cairn_continue_before_handler(ucontext_t *context, bool restarts)
{
    const cairn_interrupted outer = {cairn_current_call, cairn_is_watched};
    const int error_number = errno;

    cairn_current_call.number = 0;
    cairn_is_watched = false;
    cairn_cut_result = 0;
    cairn_gate_interrupt(context);
    interrupt(context, restarts);
    errno = error_number;
    return outer;
}

void cairn_continue_after_handler(const cairn_interrupted *outer)
{
    cairn_current_call = outer->call;
    cairn_is_watched = outer->is_watched;
}
