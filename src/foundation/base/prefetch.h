/* A store to a cache line that another core has read waits until that core has given it up. */
#ifndef CAIRN_BASE_PREFETCH_H
#define CAIRN_BASE_PREFETCH_H

/* Begins that early. Any address is harmless. The builtin would only fetch the line for reading on
 * x86-64, unless the compiler is told of PREFETCHW, which older processors ignore. */
static inline void cairn_prefetch_for_store(const void *address)
{
#ifdef __x86_64__
    __asm__("prefetchw (%0)" : : "r"(address));
#else
    __builtin_prefetch(address, 1);
#endif
}

#endif
