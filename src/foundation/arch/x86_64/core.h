/* arch/core.h for x86-64. */
#ifndef CAIRN_ARCH_X86_64_CORE_H
#define CAIRN_ARCH_X86_64_CORE_H

#include <stddef.h>
#include <stdint.h>

#define CAIRN_PAGE_BYTES      UINT64_C(4096)
#define CAIRN_MOST_PAGE_BYTES CAIRN_PAGE_BYTES

#define CAIRN_ARCH_INSTRUCTION(context) ((uintptr_t)(context)->uc_mcontext.gregs[REG_RIP])
#define CAIRN_ARCH_TICKS_OR(otherwise)  __builtin_ia32_rdtsc()

static inline void cairn_arch_pause(void)
{
    __builtin_ia32_pause();
}

/* The builtin would only fetch the line for reading, unless the compiler is told of PREFETCHW,
 * which older processors ignore. */
static inline void cairn_prefetch_for_store(const void *address)
{
    __asm__("prefetchw (%0)" : : "r"(address));
}

/* Vector registers are 32 or 64 bytes wide, and SSE code writes only the lower 16. While the upper
 * halves hold anything, current processors keep them with every such write, and a job that computes
 * with SSE is up to five times slower. Giving them up takes a few cycles. */
static inline void cairn_registers_clean(void)
{
#if defined(__AVX__)
    __builtin_ia32_vzeroupper(); /* the compiler itself may hold something there, and has to know */
#else
    if (__builtin_cpu_supports("avx")) {
        /* To code around it that uses the upper halves all the same (target("avx2")) they are
         * lost. */
        __asm__ volatile("vzeroupper" ::
                             : "xmm0", "xmm1", "xmm2", "xmm3", "xmm4", "xmm5", "xmm6", "xmm7", "xmm8", "xmm9", "xmm10",
                               "xmm11", "xmm12", "xmm13", "xmm14", "xmm15");
    }
#endif
}

#endif
