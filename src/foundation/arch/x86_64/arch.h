/* The constants and inline functions of arch/arch.h for x86-64. */
#include "foundation/arch/arch.h"

#ifndef CAIRN_ARCH_X86_64_ARCH_H
#define CAIRN_ARCH_X86_64_ARCH_H

#include <asm/prctl.h>
#include <fcntl.h>
#include <sched.h>

#define CAIRN_USER_END      UINT64_C(0x7ffffffff000) /* no mapping of a program ends above it */
#define CAIRN_ARCH_RED_ZONE 128                      /* bytes below the stack pointer that a function may use */

#define CAIRN_ARCH_ELF_MACHINE    EM_X86_64         /* of elf.h */
#define CAIRN_ARCH_AUDIT          AUDIT_ARCH_X86_64 /* of linux/audit.h */
#define CAIRN_ARCH_PLATFORM       "x86_64"          /* AT_PLATFORM */
#define CAIRN_ARCH_RSEQ_SIGNATURE 0x53053053        /* glibc's */
/* The version of a symbol that has changed in this release of glibc. */
#define CAIRN_ARCH_GLIBC(release) "GLIBC_" release
#define CAIRN_ARCH_GLIBC_2_34     "GLIBC_2.34"
/* Gives a function a symbol with a version. Those of the agent must be in agent/versions.map. */
#define CAIRN_ARCH_VERSIONED(function, name) __asm__(".symver " #function ", " name)

#define CAIRN_ARCH_FORWARD_BYTES   18
#define CAIRN_ARCH_STUB_BYTES      16
#define CAIRN_ARCH_JUMP_BYTES      5
#define CAIRN_ARCH_VDSO_STUB_BYTES 32

#define CAIRN_ARCH_KEEPS_FIRST_ARGUMENT true
#define CAIRN_ARCH_LIBRARY_FLAGS        ((unsigned)CAIRN_SA_RESTORER)
#define CAIRN_ARCH_CONTEXT_FLAGS        0U
#define CAIRN_ARCH_PROT_LANDING_PADS    0U
#define CAIRN_ARCH_KEY_WORDS            0

/* For what the entry of handlers calls. The user mode of QEMU 7.2 misaligns their stack. */
#define CAIRN_ARCH_IN_HANDLER __attribute__((force_align_arg_pointer))

/* In a handler: whether the kernel has called it. It puts the context behind the return address. */
#define CAIRN_ARCH_IS_OWN_FRAME(context) ((context) == (void **)__builtin_frame_address(0) + 2)

struct cairn_arch_thread {
    uint64_t gs_base;
};

/* Settings that only this processor has. A change is either KEPT, with the text for a failed
 * restore, or REFUSED with the reason. */
enum { X86_DESCRIPTOR_TABLE, X86_CPUID };
#define CAIRN_ARCH_PROCESS_SETTINGS(KEPT, REFUSED)                                                                     \
    REFUSED(X86_DESCRIPTOR_TABLE, "has a local descriptor table (modify_ldt)")
#define CAIRN_ARCH_THREAD_SETTINGS(KEPT, REFUSED) KEPT(X86_CPUID, "cannot forbid cpuid")

/* ---------------------------------------------------------------- system calls */

/* The headers of Linux 4.18 lack these. */
enum { CAIRN_SYS_IO_PGETEVENTS = 333, CAIRN_SYS_RSEQ = 334 };

/* No native call has this bit. Here it marks those of x32. */
#define CAIRN_ARCH_NO_CALL 0x40000000

/* Calls that no common one can stand for everywhere. A port without one says CAIRN_ARCH_NO_CALL. */
#define CAIRN_ARCH_SYS_OPEN           SYS_open
#define CAIRN_ARCH_SYS_VFORK          SYS_vfork
#define CAIRN_ARCH_SYS_POLL           SYS_poll
#define CAIRN_ARCH_SYS_ALARM          SYS_alarm
#define CAIRN_ARCH_SYS_GETPGRP        SYS_getpgrp
#define CAIRN_ARCH_SYS_THREAD_POINTER SYS_arch_prctl

/* clang-format off */
/* The older calls that always change a file, and those that make a descriptor for writing. */
#define CAIRN_ARCH_FILE_CALLS(X)                                                                                       \
    X(SYS_creat) X(SYS_rename) X(SYS_link) X(SYS_symlink) X(SYS_mkdir) X(SYS_mknod) X(SYS_unlink) X(SYS_rmdir)         \
    X(SYS_chmod) X(SYS_utime) X(SYS_utimes) X(SYS_futimesat)
#define CAIRN_ARCH_DESCRIPTOR_CALLS(X) X(SYS_dup2) X(SYS_pipe) X(SYS_eventfd)

/* The functions of the vDSO with their system calls, in the order in which images have them. */
#define CAIRN_ARCH_VDSO_FUNCTIONS(X)                                                                                   \
    X("__vdso_clock_gettime", SYS_clock_gettime) X("__vdso_gettimeofday", SYS_gettimeofday) X("__vdso_time", SYS_time) \
    X("__vdso_getcpu", SYS_getcpu) X("__vdso_clock_getres", SYS_clock_getres) X("__vdso_getrandom", SYS_getrandom)

static inline cairn_arch_call cairn_arch_common_call(long number, const long a[static 6])
{
    switch (number) {
    case SYS_open: return (cairn_arch_call){SYS_openat, {AT_FDCWD, a[0], a[1], a[2]}};
    case SYS_creat: return (cairn_arch_call){SYS_openat, {AT_FDCWD, a[0], O_WRONLY | O_CREAT | O_TRUNC, a[1]}};
    case SYS_rename: return (cairn_arch_call){SYS_renameat2, {AT_FDCWD, a[0], AT_FDCWD, a[1]}};
    case SYS_link: return (cairn_arch_call){SYS_linkat, {AT_FDCWD, a[0], AT_FDCWD, a[1]}};
    case SYS_symlink: return (cairn_arch_call){SYS_symlinkat, {a[0], AT_FDCWD, a[1]}};
    case SYS_mkdir: return (cairn_arch_call){SYS_mkdirat, {AT_FDCWD, a[0], a[1]}};
    case SYS_mknod: return (cairn_arch_call){SYS_mknodat, {AT_FDCWD, a[0], a[1], a[2]}};
    case SYS_unlink: return (cairn_arch_call){SYS_unlinkat, {AT_FDCWD, a[0]}};
    case SYS_rmdir: return (cairn_arch_call){SYS_unlinkat, {AT_FDCWD, a[0], AT_REMOVEDIR}};
    case SYS_chmod: return (cairn_arch_call){SYS_fchmodat, {AT_FDCWD, a[0], a[1]}};
    case SYS_utime: case SYS_utimes: return (cairn_arch_call){SYS_utimensat, {AT_FDCWD, a[0]}};
    case SYS_futimesat: return (cairn_arch_call){SYS_utimensat, {a[0], a[1]}};
    case SYS_dup2: return (cairn_arch_call){SYS_dup3, {a[0], a[1]}};
    case SYS_pipe: return (cairn_arch_call){SYS_pipe2, {a[0]}};
    case SYS_eventfd: return (cairn_arch_call){SYS_eventfd2, {a[0]}};
    case SYS_epoll_create: return (cairn_arch_call){SYS_epoll_create1, {0}};
    case SYS_epoll_wait: return (cairn_arch_call){SYS_epoll_pwait, {a[0], a[1], a[2], a[3]}};
    case SYS_select: return (cairn_arch_call){SYS_pselect6, {a[0], a[1], a[2], a[3]}};
    case SYS_pause: return (cairn_arch_call){SYS_ppoll, {0}};
    case SYS_fork: return (cairn_arch_call){SYS_clone, {SIGCHLD}};
    case SYS_vfork: return (cairn_arch_call){SYS_clone, {CLONE_VM | CLONE_VFORK | SIGCHLD}};
    default: return (cairn_arch_call){number, {a[0], a[1], a[2], a[3], a[4], a[5]}};
    }
}
/* clang-format on */

static inline long cairn_system_call(long number, long a, long b, long c, long d, long e, long f)
{
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;

    __asm__ volatile("syscall"
                     : "+a"(number)
                     : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return number;
}

/* The processor keeps its instruction cache coherent. */
static inline void cairn_arch_flush_code(uintptr_t start, size_t bytes)
{
    (void)start, (void)bytes;
}

/* ---------------------------------------------------------------- interrupted threads */

#define X86_SYSCALL_BYTES 2 /* of the instruction */

/* The instruction leaves the address behind it in RCX, and the flags in R11. */
static inline bool x86_is_at_call(const greg_t *registers, int ahead)
{
    const greg_t resume_flag = 0x10000;

    return registers[REG_RCX] == registers[REG_RIP] + ahead &&
           ((registers[REG_R11] ^ registers[REG_EFL]) & ~resume_flag) == 0;
}

static inline void cairn_arch_clean_frame(ucontext_t *context)
{
    (void)context;
}

static inline bool cairn_arch_is_before_restart(const ucontext_t *context)
{
    return x86_is_at_call(context->uc_mcontext.gregs, X86_SYSCALL_BYTES);
}

static inline bool cairn_arch_is_after_call(const ucontext_t *context)
{
    return x86_is_at_call(context->uc_mcontext.gregs, 0);
}

static inline cairn_arch_call cairn_arch_call_of(const ucontext_t *context)
{
    const greg_t *r = context->uc_mcontext.gregs;

    return (cairn_arch_call){r[REG_RAX], {r[REG_RDI], r[REG_RSI], r[REG_RDX], r[REG_R10], r[REG_R8], r[REG_R9]}};
}

static inline long cairn_arch_result_of(const ucontext_t *context)
{
    return context->uc_mcontext.gregs[REG_RAX];
}

static inline void cairn_arch_set_result(ucontext_t *context, long result)
{
    context->uc_mcontext.gregs[REG_RAX] = result;
}

static inline void cairn_arch_cancel_restart(ucontext_t *context, long result)
{
    context->uc_mcontext.gregs[REG_RIP] += X86_SYSCALL_BYTES;
    cairn_arch_set_result(context, result);
}

static inline uintptr_t cairn_arch_stack_pointer(const ucontext_t *context)
{
    return (uintptr_t)context->uc_mcontext.gregs[REG_RSP];
}

static inline void cairn_arch_continue_at(ucontext_t *context, uintptr_t address)
{
    context->uc_mcontext.gregs[REG_RIP] = (greg_t)address;
}

/* The kernel's ucontext has a shorter mask than glibc's, and the siginfo follows it. */
static inline siginfo_t *cairn_arch_signal_info(ucontext_t *context)
{
    return (siginfo_t *)(void *)((char *)context + offsetof(ucontext_t, uc_sigmask) + sizeof(uint64_t));
}

/* ---------------------------------------------------------------- the thread pointer */

static inline uint64_t cairn_arch_thread_pointer(void)
{
    uint64_t pointer = 0;

    __asm__ volatile("mov %%fs:0, %0" : "=r"(pointer));
    return pointer;
}

static inline long cairn_arch_set_thread_pointer(uint64_t pointer)
{
    return cairn_system_call(SYS_arch_prctl, ARCH_SET_FS, (long)pointer, 0, 0, 0, 0);
}

static inline void cairn_arch_write_thread_pointer(uint64_t pointer)
{
    __asm__ volatile("wrfsbase %0" : : "r"(pointer) : "memory");
}

#endif
