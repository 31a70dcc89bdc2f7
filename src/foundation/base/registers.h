/* Vector registers are 32 or 64 bytes wide, and SSE code writes the lower 16 only. While the upper
 * halves hold anything, current processors keep them with every such write, and a job that computes
 * with SSE is up to five times slower. So no call of Cairn returns to the job, and no callback of
 * the job begins, with upper halves in use, whichever library was called before. */
#ifndef CAIRN_BASE_REGISTERS_H
#define CAIRN_BASE_REGISTERS_H

/* Give up the upper halves of this thread's vector registers. A few cycles. */
static inline void cairn_registers_clean(void)
{
#if defined(__AVX__)
    __builtin_ia32_vzeroupper(); /* the compiler itself may hold something there, and has to know */
#elif defined(__x86_64__) && defined(__GNUC__)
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
