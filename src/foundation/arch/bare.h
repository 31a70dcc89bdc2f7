/* What is needed of the processor to save processes without a shared C library
 * (docs/internals/static.md). This part of a port is optional, and is in its directory bare/. */
#ifndef CAIRN_ARCH_BARE_H
#define CAIRN_ARCH_BARE_H

#include "foundation/arch/arch.h"

#include <sys/user.h>

/* The address of the bare agent, as in bare/layout.ld; 0: the port has none. Images depend on it. */
#ifdef __x86_64__
#define CAIRN_ARCH_BARE_START UINT64_C(0x3ca100000000)
#else
#define CAIRN_ARCH_BARE_START UINT64_C(0)
#endif

/* ---------------------------------------------------------------- bare/traced.c */

/* These are for a thread that ptrace has stopped, and return false if it is gone. */
typedef struct cairn_arch_registers {
    struct user_regs_struct all;
    uint64_t instruction; /* where it continues */
    long number;          /* of the system call that it is in, or negative */
} cairn_arch_registers;

bool cairn_arch_get_registers(pid_t thread, cairn_arch_registers *registers);
bool cairn_arch_set_registers(pid_t thread, const cairn_arch_registers *registers);
/* The thread is to continue at `address` with the registers of this system call. */
bool cairn_arch_divert(pid_t thread, uint64_t address, const cairn_arch_call *call);
/* At the end of a system call. */
long cairn_arch_traced_result(const cairn_arch_registers *registers);
/* Returns an instruction in this code that makes a system call, or NULL. */
const char *cairn_arch_find_call(const char *code, size_t bytes);

/* ---------------------------------------------------------------- bare/agent.c */

/* The file has clone, and the entry of the bare agent. The entry calls this function
 * with the six arguments of cairn_arch_divert, on a stack of its own and in one thread at a time.
 * It then passes the result to sched_yield, where the tracer takes the thread back. */
long cairn_bare_main(const long arguments[static 6]);
/* clone ends in this function, which turns the result of a system call into that of a library. */
long cairn_bare_result(long result);

/* Makes thread-local storage of zeroed memory, and returns its thread pointer. */
#define CAIRN_ARCH_STORAGE_BYTES 8192
uint64_t cairn_arch_make_storage(void *memory);
/* After a call with this number: the thread makes it again. */
void cairn_arch_repeat_call(ucontext_t *context, long number);

#endif
