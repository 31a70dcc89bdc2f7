/* The system call of a thread that ptrace has stopped. */
#include "foundation/arch/aarch64/outside/registers.h"
#include "foundation/arch/arch.h"

#include <linux/audit.h>
#include <sys/user.h>

#define NO_NUMBER (-1)

static size_t get(pid_t thread, struct user_regs_struct *registers)
{
    return arm_registers(PTRACE_GETREGSET, thread, ARM_GENERAL_REGISTERS, registers, sizeof *registers);
}

static void set(pid_t thread, struct user_regs_struct *registers)
{
    (void)arm_registers(PTRACE_SETREGSET, thread, ARM_GENERAL_REGISTERS, registers, sizeof *registers);
}

/* Before it reports a signal, the kernel has set the thread back to a call that it may restart, and
 * has forgotten that call's number. A 32-bit program has fewer registers. */
bool cairn_arch_read_traced(pid_t thread, cairn_arch_traced *traced)
{
    struct user_regs_struct r = {0};
    const long *x = (const long *)r.regs;
    const size_t bytes = get(thread, &r);
    int number = NO_NUMBER;

    if (bytes == 0 || arm_registers(PTRACE_GETREGSET, thread, ARM_CALL_NUMBER, &number, sizeof number) == 0) {
        return false;
    }
    const bool is_native = bytes == sizeof r;

    *traced =
        (cairn_arch_traced){.call = {number != NO_NUMBER ? number : (int)x[8], {x[0], x[1], x[2], x[3], x[4], x[5]}},
                            .may_restart = is_native && number == NO_NUMBER &&
                                           (uint32_t)ptrace(PTRACE_PEEKTEXT, thread, (void *)r.pc, NULL) == ARM_SVC,
                            .audit = is_native ? AUDIT_ARCH_AARCH64 : AUDIT_ARCH_ARM};
    return true;
}

/* The kernel takes the restart back only if the tracer has left the program counter as it was. The
 * processor ignores the highest byte of an address, so only the signal frame shows a bit there. */
void cairn_arch_restart_traced(pid_t thread)
{
    struct user_regs_struct r;

    if (get(thread, &r) == sizeof r) {
        r.pc |= ARM_RESTART_TAG;
        set(thread, &r);
    }
}

static void prevent(pid_t thread, struct user_regs_struct *registers)
{
    set(thread, registers);
    (void)arm_registers(PTRACE_SETREGSET, thread, ARM_CALL_NUMBER, &(int){NO_NUMBER}, sizeof(int));
}

void cairn_arch_repeat_traced(pid_t thread)
{
    struct user_regs_struct r;

    if (get(thread, &r) == sizeof r) {
        r.pc -= ARM_INSTRUCTION_BYTES;
        prevent(thread, &r);
    }
}

void cairn_arch_skip_traced(pid_t thread, long result)
{
    struct user_regs_struct r;

    if (get(thread, &r) == sizeof r) {
        r.regs[0] = (uint64_t)result;
        prevent(thread, &r);
    }
}
