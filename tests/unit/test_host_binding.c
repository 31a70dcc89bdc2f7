/* Steps through a lazy binding of the real dynamic linker, one instruction at a time. */
#include "foundation/arch/arch.h"
#include "support/unit.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>

#define LARGEST_AREA 2688 /* Intel's, up to the end of AVX-512 */
#define AREA_OFFSET  64

static volatile bool has_saved;
static volatile long room, steps_while_saved, missed_steps, other_steps;

static bool is_readable(const void *data, size_t bytes)
{
    (void)bytes;
    return cairn_system_call(SYS_rt_sigprocmask, -1, (long)data, 0, 8, 0, 0) != -EFAULT;
}

static void on_step(int signal, siginfo_t *info, void *data)
{
    const ucontext_t *context = data;
    const unsigned char *code = (const unsigned char *)CAIRN_ARCH_INSTRUCTION(context);
    const bool is_binding = cairn_arch_is_binding(context, is_readable);
    /* xsave, xsavec and xrstor, each at an offset from the stack pointer. */
    const int operand = code[0] == 0x0f && (code[1] == 0xae || code[1] == 0xc7) ? code[2] : 0;

    (void)signal;
    (void)info;
    if (operand == 0x64) {
        has_saved = true;
        room = context->uc_mcontext.gregs[REG_RBX] - context->uc_mcontext.gregs[REG_RSP];
    }
    steps_while_saved += has_saved;
    missed_steps += has_saved && !is_binding;
    other_steps += !is_binding;
    has_saved = has_saved && operand != 0x6c;
}

static void toggle_stepping(void)
{
    __asm__ volatile("lea -128(%%rsp), %%rsp; pushf; xorq $0x100, (%%rsp); popf; lea 128(%%rsp), %%rsp"
                     :
                     :
                     : "memory", "cc");
}

static void binding(void)
{
    static const char *volatile digit = "1";
    const struct sigaction action = {.sa_sigaction = on_step, .sa_flags = SA_SIGINFO};

    CU_ASSERT(cairn_arch_widen_binding());
    CU_ASSERT_FATAL(sigaction(SIGTRAP, &action, NULL) == 0);
    toggle_stepping();
    volatile long value = a64l(digit);
    toggle_stepping();
    CU_ASSERT_EQUAL(value, 3);
    CU_ASSERT(room >= AREA_OFFSET + LARGEST_AREA);
    CU_ASSERT(steps_while_saved > 100 && other_steps > 0);
    CU_ASSERT_EQUAL(missed_steps, 0);
}

UNIT_MAIN("host binding", {"binding", binding})
