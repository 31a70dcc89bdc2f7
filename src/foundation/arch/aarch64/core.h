/* arch/core.h for aarch64, whose kernels differ in their page size. */
#ifndef CAIRN_ARCH_AARCH64_CORE_H
#define CAIRN_ARCH_AARCH64_CORE_H

#include <stddef.h>
#include <stdint.h>

#define CAIRN_ARCH_INSTRUCTION(context) ((uintptr_t)(context)->uc_mcontext.pc)
#define CAIRN_ARCH_TICKS_OR(otherwise)  arm_ticks()

/* The counter runs at 24 MHz to 1 GHz. It is scaled to about the rate of a processor's cycles. */
static inline uint64_t arm_ticks(void)
{
    uint64_t count = 0;
    uint64_t frequency = 0;

    __asm__ volatile("mrs %0, cntvct_el0; mrs %1, cntfrq_el0" : "=r"(count), "=r"(frequency));
    return count * ((UINT32_C(1) << 31U) / ((uint32_t)frequency | 1U));
}

/* Most cores ignore `yield`. This takes about as long as a cache line needs to travel. */
static inline void cairn_arch_pause(void)
{
    __asm__ volatile("isb");
}

static inline void cairn_prefetch_for_store(const void *address)
{
    __builtin_prefetch(address, 1);
}

static inline void cairn_registers_clean(void)
{
}

#endif
