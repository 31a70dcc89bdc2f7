/* A bare process uses no shared C library, so a preloaded agent cannot serve it. It gets the bare
 * agent by ptrace when it is first stopped (docs/internals/static.md).
 *
 *     kind.c     recognises such a process      owner.c  what a stop and a restore need
 *     inject/    runs in the thread's tracer    agent/   runs in the process
 *
 * Images contain the bare agent, so its address and the arguments of its entry cannot change. */
#ifndef CAIRN_IMAGE_BARE_BARE_H
#define CAIRN_IMAGE_BARE_BARE_H

#include "foundation/arch/bare.h"

#define CAIRN_BARE_NAME      "cairn-bare"
#define CAIRN_BARE_IS_PORTED (CAIRN_ARCH_BARE_START != 0)

/* The signal of a cut with this code, and a slot as its value, is meant for the thread's tracer. */
#define CAIRN_CODE_INJECT (-101)
/* The owner asks the keeper to trace a thread and send it that signal. The value has the id of the
 * process in its upper half, and the slot in its lower. */
#define CAIRN_KEEPER_TRACE_SIGNAL SIGRTMIN

/* The arguments of the entry. All are 0 if the bare agent is executed as a program. */
enum {
    CAIRN_BARE_VDSO,
    CAIRN_BARE_SLOT,
    CAIRN_BARE_CALL, /* the number of the interrupted system call, or negative */
    CAIRN_BARE_MASK, /* the thread's blocked signals */
    CAIRN_BARE_RSEQ_AREA,
    CAIRN_BARE_RSEQ_FORM /* the signature in the upper half, and the size in the lower */
};

typedef enum cairn_agent_kind {
    CAIRN_AGENT_UNKNOWN,
    CAIRN_AGENT_NONE, /* or none yet */
    CAIRN_AGENT_PRELOADED,
    CAIRN_AGENT_BARE /* it has that one, or needs it */
} cairn_agent_kind;

cairn_agent_kind cairn_agent_kind_of(pid_t thread);
/* Whether the process has a mapping at the address of the bare agent. */
bool cairn_bare_is_mapped(pid_t thread);
/* A value of the process's auxiliary vector, or 0. Returns false if that cannot be read. */
bool cairn_read_auxiliary(pid_t thread, uint64_t type, uint64_t *value);

/* For the tracer of a thread that is about to get a signal. Returns false if that is not one with
 * CAIRN_CODE_INJECT. Otherwise the thread must continue without it, and then stops in the bare agent
 * unless *failure is set to an errno. It exists only if CAIRN_BARE_IS_PORTED. */
bool cairn_bare_intercept(pid_t thread, int *failure);

#endif
