/* Lets the bare agent prepare a thread for the signal of a cut, and puts the thread back. */
#include "foundation/os/host/peek.h"
#include "transparent/image/bare/inject/parts.h"
#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#include <elf.h>

#define GET_RSEQ 0x420f /* PTRACE_GET_RSEQ_CONFIGURATION of Linux 5.13 */

typedef struct rseq_registration {
    uint64_t area;
    uint32_t bytes, signature, unused[2];
} rseq_registration;

typedef struct traced_thread {
    pid_t id;
    cairn_arch_registers registers;
    uint64_t mask, vdso;
    rseq_registration rseq;
} traced_thread;

/* The kernel forgets a restartable sequence when the thread runs other code, and would then not
 * abort it for the signal. */
static void abort_sequence(traced_thread *thread)
{
    struct {
        uint64_t flags, start, bytes, abort;
    } sequence;
    uint64_t address = 0;

    if (thread->rseq.area != 0 && cairn_peek(thread->id, thread->rseq.area + 8, &address, sizeof address) == 0 &&
        address != 0 && cairn_peek(thread->id, address, &sequence, sizeof sequence) == 0 &&
        thread->registers.instruction - sequence.start < sequence.bytes) {
        thread->registers.instruction = sequence.abort;
    }
}

static bool examine(traced_thread *thread)
{
    (void)CAIRN_SYSTEM_CALL(SYS_ptrace, GET_RSEQ, thread->id, sizeof thread->rseq, &thread->rseq);
    return cairn_arch_get_registers(thread->id, &thread->registers) &&
           ptrace(PTRACE_GETSIGMASK, thread->id, (void *)sizeof thread->mask, &thread->mask) == 0 &&
           cairn_read_auxiliary(thread->id, AT_SYSINFO_EHDR, &thread->vdso);
}

static bool set_mask(pid_t thread, uint64_t mask)
{
    return ptrace(PTRACE_SETSIGMASK, thread, (void *)sizeof mask, &mask) == 0;
}

static long call_agent(const traced_thread *thread, int slot)
{
    const long entry = cairn_inject_load(thread->id, thread->vdso);
    const uint64_t form = (uint64_t)thread->rseq.signature << 32 | thread->rseq.bytes;
    const cairn_arch_call call = {SYS_sched_yield,
                                  {[CAIRN_BARE_VDSO] = (long)thread->vdso,
                                   [CAIRN_BARE_SLOT] = slot,
                                   [CAIRN_BARE_CALL] = thread->registers.number,
                                   [CAIRN_BARE_MASK] = (long)thread->mask,
                                   [CAIRN_BARE_RSEQ_AREA] = (long)thread->rseq.area,
                                   [CAIRN_BARE_RSEQ_FORM] = (long)form}};
    cairn_arch_traced last;

    if (entry < 0) {
        return entry;
    }
    if (cairn_inject_run(thread->id, (uint64_t)entry, &call) == -ESRCH || !cairn_arch_read_traced(thread->id, &last)) {
        return -ESRCH;
    }
    return last.call.arguments[0];
}

/* After a success the agent's own signal is pending. No other may come first, because the thread has
 * the agent's alternate stack until then. */
static long inject(pid_t id, int slot)
{
    traced_thread thread = {.id = id};

    if (!examine(&thread) || !set_mask(id, UINT64_MAX)) {
        return -ESRCH;
    }
    abort_sequence(&thread);
    const long result = call_agent(&thread, slot);

    if (result == -ESRCH || cairn_inject_settle(id) != 0 || !cairn_arch_set_registers(id, &thread.registers) ||
        !set_mask(id, result == 0 ? ~CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL) : thread.mask)) {
        return -ESRCH;
    }
    if (result != 0 && result != -EALREADY && thread.registers.number >= 0 &&
        cairn_arch_traced_result(&thread.registers) == -EINTR) {
        cairn_arch_restart_traced(id); /* no agent will continue it */
    }
    return result;
}

bool cairn_bare_intercept(pid_t thread, int *failure)
{
    siginfo_t info = {0};

    if (ptrace(PTRACE_GETSIGINFO, thread, NULL, &info) != 0 || info.si_signo != CAIRN_CUT_SIGNAL ||
        info.si_code != CAIRN_CODE_INJECT) {
        return false;
    }
    /* It may have executed another program since the owner's look. */
    *failure = cairn_agent_kind_of(thread) == CAIRN_AGENT_BARE ? (int)-inject(thread, info.si_value.sival_int) : ESRCH;
    return true;
}
