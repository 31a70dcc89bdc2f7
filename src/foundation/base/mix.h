/* Spreads a number over 64 bits, by the finaliser of SplitMix64. No two numbers have one result. */
#ifndef CAIRN_BASE_MIX_H
#define CAIRN_BASE_MIX_H

#include <stdint.h>

static inline uint64_t cairn_mix(uint64_t x)
{
    x = (x + 1) * UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

#endif
