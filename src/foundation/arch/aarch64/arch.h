/* The constants and inline functions of arch/arch.h for aarch64. */
#include "foundation/arch/arch.h"

#ifndef CAIRN_ARCH_AARCH64_ARCH_H
#define CAIRN_ARCH_AARCH64_ARCH_H

#include <errno.h>

#define CAIRN_USER_END      (UINT64_C(1) << 52) /* no mapping of a program ends above it */
#define CAIRN_ARCH_RED_ZONE 0

#define CAIRN_ARCH_ELF_MACHINE    EM_AARCH64         /* of elf.h */
#define CAIRN_ARCH_AUDIT          AUDIT_ARCH_AARCH64 /* of linux/audit.h */
#define CAIRN_ARCH_PLATFORM       "aarch64"          /* AT_PLATFORM */
#define CAIRN_ARCH_RSEQ_SIGNATURE 0xd428bc00         /* glibc's */
/* The version of a symbol that has changed in this release of glibc, before the port's first. */
#define CAIRN_ARCH_GLIBC(release) "GLIBC_2.17"
#define CAIRN_ARCH_GLIBC_2_34     "GLIBC_2.34"
/* Gives a function a symbol with a version. Those of the agent must be in agent/versions.map. */
#define CAIRN_ARCH_VERSIONED(function, name) __asm__(".symver " #function ", " name)

#define CAIRN_ARCH_FORWARD_BYTES   24
#define CAIRN_ARCH_STUB_BYTES      16
#define CAIRN_ARCH_JUMP_BYTES      4
#define CAIRN_ARCH_VDSO_STUB_BYTES 32

#define CAIRN_ARCH_KEEPS_FIRST_ARGUMENT false
#define CAIRN_ARCH_LIBRARY_FLAGS        0U
#define CAIRN_ARCH_CONTEXT_FLAGS        ((unsigned)SA_SIGINFO)
#define CAIRN_ARCH_PROT_LANDING_PADS    0x10U /* PROT_BTI */
#define CAIRN_ARCH_KEY_WORDS            12

#define CAIRN_ARCH_IN_HANDLER

/* In a handler: whether the kernel has called it. The stack then begins with the siginfo. */
#define CAIRN_ARCH_IS_OWN_FRAME(context) ((void *)(context) == (siginfo_t *)__builtin_dwarf_cfa() + 1)

struct cairn_arch_thread {
    char none; /* the signal frame has all but the thread pointer */
};

/* Settings that only this processor has. A change is either KEPT, with the text for a failed
 * restore, or REFUSED with the reason. */
enum { ARM_SVE_LENGTH, ARM_SME_LENGTH, ARM_TAGGED_ADDRESSES };
#define CAIRN_ARCH_PROCESS_SETTINGS(KEPT, REFUSED)
#define CAIRN_ARCH_THREAD_SETTINGS(KEPT, REFUSED)                                                                      \
    KEPT(ARM_SVE_LENGTH, "cannot set its SVE vector length")                                                           \
    KEPT(ARM_SME_LENGTH, "cannot set its SME vector length")                                                           \
    KEPT(ARM_TAGGED_ADDRESSES, "cannot allow tagged addresses")

/* ---------------------------------------------------------------- system calls */

/* The headers of Linux 4.18 lack these, and the options of prctl. */
enum { CAIRN_SYS_IO_PGETEVENTS = 292, CAIRN_SYS_RSEQ = 293 };
enum {
    ARM_SET_SVE_LENGTH = 50,
    ARM_GET_SVE_LENGTH = 51,
    ARM_SET_TAGGED_ADDRESSES = 55,
    ARM_GET_TAGGED_ADDRESSES = 56,
    ARM_GET_ENABLED_KEYS = 61,
    ARM_SET_SME_LENGTH = 63,
    ARM_GET_SME_LENGTH = 64,
    ARM_GET_SHADOW_STACK = 74
};
#define ARM_LENGTH_MASK 0xffff /* the rest of a vector length's setting is flags */
#define ARM_ALL_KEYS    15

#define CAIRN_ARCH_NO_CALL 0x40000000 /* no call has this bit */

#define CAIRN_ARCH_SYS_OPEN           CAIRN_ARCH_NO_CALL
#define CAIRN_ARCH_SYS_VFORK          CAIRN_ARCH_NO_CALL
#define CAIRN_ARCH_SYS_POLL           CAIRN_ARCH_NO_CALL
#define CAIRN_ARCH_SYS_ALARM          CAIRN_ARCH_NO_CALL
#define CAIRN_ARCH_SYS_GETPGRP        CAIRN_ARCH_NO_CALL
#define CAIRN_ARCH_SYS_THREAD_POINTER CAIRN_ARCH_NO_CALL
#define CAIRN_ARCH_FILE_CALLS(X)
#define CAIRN_ARCH_DESCRIPTOR_CALLS(X)

/* clang-format off */
/* The functions of the vDSO with their system calls. No kernel has the third and fourth yet. */
#define CAIRN_ARCH_VDSO_FUNCTIONS(X)                                                                                   \
    X("__kernel_clock_gettime", SYS_clock_gettime) X("__kernel_gettimeofday", SYS_gettimeofday)                        \
    X("__kernel_time", CAIRN_ARCH_NO_CALL) X("__kernel_getcpu", SYS_getcpu)                                            \
    X("__kernel_clock_getres", SYS_clock_getres) X("__kernel_getrandom", SYS_getrandom)
/* clang-format on */

static inline cairn_arch_call cairn_arch_common_call(long number, const long a[static 6])
{
    return (cairn_arch_call){number, {a[0], a[1], a[2], a[3], a[4], a[5]}};
}

/* The rest of an interrupted call uses x16 and x17 (agent/continue.c). */
static inline long cairn_system_call(long number, long a, long b, long c, long d, long e, long f)
{
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;
    register long x4 __asm__("x4") = e;
    register long x5 __asm__("x5") = f;

    __asm__ volatile("svc #0"
                     : "+r"(x0)
                     : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5)
                     : "x16", "x17", "memory");
    return x0;
}

static inline long arm_control(long option, long first, long second)
{
    return cairn_system_call(SYS_prctl, option, first, second, 0, 0, 0);
}

/* ---------------------------------------------------------------- instructions */

#define ARM_INSTRUCTION_BYTES 4
#define ARM_SVC               0xd4000001U              /* svc #0 */
#define ARM_JUMP_TO_NEXT_WORD 0x58000050U, 0xd61f0200U /* ldr x16, . + 8; br x16 */

/* mov wTARGET, #value, for a value of 16 bits */
static inline uint32_t arm_move(uint32_t target, uint32_t value)
{
    return 0x52800000U | (value & UINT16_MAX) << 5U | target;
}

/* Begins a hidden function in assembly. The hint is `bti c`, which allows indirect calls. */
#define ARM_FUNCTION(name)                                                                                             \
    ".balign 4\n.globl " #name "\n.hidden " #name "\n.type " #name ", %function\n" #name ":\n"                         \
    ".cfi_startproc\nhint 34\n"
#define ARM_LABEL(name) ".globl " #name "\n.hidden " #name "\n" #name ":\n"

/* These save the registers that a function must keep on the stack, and take them from there. */
#define ARM_PUSH_KEPT                                                                                                  \
    "stp x29, x30, [sp, -160]!; stp x19, x20, [sp, 16]; stp x21, x22, [sp, 32]; stp x23, x24, [sp, 48]\n"              \
    "stp x25, x26, [sp, 64]; stp x27, x28, [sp, 80]; stp d8, d9, [sp, 96]; stp d10, d11, [sp, 112]\n"                  \
    "stp d12, d13, [sp, 128]; stp d14, d15, [sp, 144]\n.cfi_undefined x30\n"
#define ARM_POP_KEPT                                                                                                   \
    "ldp x19, x20, [sp, 16]; ldp x21, x22, [sp, 32]; ldp x23, x24, [sp, 48]; ldp x25, x26, [sp, 64]\n"                 \
    "ldp x27, x28, [sp, 80]; ldp d8, d9, [sp, 96]; ldp d10, d11, [sp, 112]; ldp d12, d13, [sp, 128]\n"                 \
    "ldp d14, d15, [sp, 144]; ldp x29, x30, [sp], 160\n"

/* CTR_EL0 has the sizes of the caches' lines, and says which of the two steps is needless. */
static inline void cairn_arch_flush_code(uintptr_t start, size_t bytes)
{
    uint64_t caches = 0;

    __asm__ volatile("mrs %0, ctr_el0" : "=r"(caches));
    const uintptr_t data_line = (uintptr_t)4 << (caches >> 16U & 15U);
    const uintptr_t code_line = (uintptr_t)4 << (caches & 15U);

    for (uintptr_t at = start & -data_line; (caches >> 28U & 1U) == 0 && at < start + bytes; at += data_line) {
        __asm__ volatile("dc cvau, %0" : : "r"(at) : "memory");
    }
    __asm__ volatile("dsb ish" : : : "memory");
    for (uintptr_t at = start & -code_line; (caches >> 29U & 1U) == 0 && at < start + bytes; at += code_line) {
        __asm__ volatile("ic ivau, %0" : : "r"(at) : "memory");
    }
    __asm__ volatile("dsb ish; isb" : : : "memory");
}

/* prctl(PR_PAC_SET_ENABLED_KEYS, ARM_ALL_KEYS, 0, 0, 0) */
#define ARM_TURN_KEYS_OFF "mov x0, 60; mov x1, 15; mov x2, 0; mov x3, 0; mov x4, 0; mov x8, 167; svc 0\n"

/* Removes the signature from a return address. The hint is xpaclri. */
static inline uint64_t arm_strip(uint64_t address)
{
    register uint64_t x30 __asm__("x30") = address;

    __asm__("hint 7" : "+r"(x30));
    return x30;
}

/* ---------------------------------------------------------------- interrupted threads */

#define ARM_RESTART_TAG (UINT64_C(1) << 56U) /* outside/traced.c */

static inline void cairn_arch_clean_frame(ucontext_t *context)
{
    context->uc_mcontext.pc &= ~ARM_RESTART_TAG;
}

/* `svc` leaves no mark in any register, so the code itself is read. The signal may be a jump to a
 * bad address; rt_sigprocmask reads its set before it finds the operation invalid. */
static inline bool arm_is_call(const ucontext_t *context, uint64_t address)
{
    const uint32_t numbers = 1024;

    return (uint32_t)context->uc_mcontext.regs[8] < numbers && address % ARM_INSTRUCTION_BYTES == 0 && address >= 8 &&
           cairn_system_call(SYS_rt_sigprocmask, -1, (long)(address & ~UINT64_C(7)), 0, 8, 0, 0) != -EFAULT &&
           *(const uint32_t *)address == ARM_SVC;
}

/* A thread that is about to make a call looks the same. It is treated as if the call had begun. */
static inline bool cairn_arch_is_before_restart(const ucontext_t *context)
{
    return arm_is_call(context, context->uc_mcontext.pc);
}

static inline bool cairn_arch_is_after_call(const ucontext_t *context)
{
    return arm_is_call(context, context->uc_mcontext.pc - ARM_INSTRUCTION_BYTES);
}

static inline cairn_arch_call cairn_arch_call_of(const ucontext_t *context)
{
    const long *x = (const long *)context->uc_mcontext.regs;

    return (cairn_arch_call){(int)x[8], {x[0], x[1], x[2], x[3], x[4], x[5]}};
}

static inline long cairn_arch_result_of(const ucontext_t *context)
{
    return (long)context->uc_mcontext.regs[0];
}

static inline void cairn_arch_set_result(ucontext_t *context, long result)
{
    context->uc_mcontext.regs[0] = (uint64_t)result;
}

static inline uintptr_t cairn_arch_stack_pointer(const ucontext_t *context)
{
    return context->uc_mcontext.sp;
}

/* After an indirect branch, BTYPE would demand a landing pad at the new address. */
static inline void cairn_arch_continue_at(ucontext_t *context, uintptr_t address)
{
    const uint64_t branch_type = 3U << 10U;

    context->uc_mcontext.pc = address;
    context->uc_mcontext.pstate &= ~branch_type;
}

static inline void cairn_arch_cancel_restart(ucontext_t *context, long result)
{
    cairn_arch_continue_at(context, context->uc_mcontext.pc + ARM_INSTRUCTION_BYTES);
    cairn_arch_set_result(context, result);
}

static inline siginfo_t *cairn_arch_signal_info(ucontext_t *context)
{
    return (siginfo_t *)(void *)context - 1;
}

/* ---------------------------------------------------------------- the thread pointer */

static inline uint64_t cairn_arch_thread_pointer(void)
{
    uint64_t pointer = 0;

    __asm__ volatile("mrs %0, tpidr_el0" : "=r"(pointer));
    return pointer;
}

static inline void cairn_arch_write_thread_pointer(uint64_t pointer)
{
    __asm__ volatile("msr tpidr_el0, %0" : : "r"(pointer) : "memory");
}

static inline long cairn_arch_set_thread_pointer(uint64_t pointer)
{
    cairn_arch_write_thread_pointer(pointer);
    return 0;
}

#endif
