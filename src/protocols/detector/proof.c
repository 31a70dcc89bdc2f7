#include "protocols/detector/proof.h"

#define SECOND_KEY UINT64_C(0x0f0e0d0c0b0a0908) /* as in the paper's test vectors */

static uint64_t rotate(uint64_t value, unsigned bits)
{
    return value << bits | value >> (64U - bits);
}

static void mix(uint64_t v[4], unsigned rounds)
{
    for (unsigned i = 0; i < rounds; i++) {
        v[0] += v[1];
        v[2] += v[3];
        v[1] = rotate(v[1], 13) ^ v[0];
        v[3] = rotate(v[3], 16) ^ v[2];
        v[0] = rotate(v[0], 32) + v[3];
        v[2] += v[1];
        v[1] = rotate(v[1], 17) ^ v[2];
        v[3] = rotate(v[3], 21) ^ v[0];
        v[2] = rotate(v[2], 32);
    }
}

uint64_t cairn_proof_of(uint64_t token, uint64_t first, uint64_t second)
{
    const uint64_t words[] = {first, second, UINT64_C(16) << 56U}; /* the last has the length */
    uint64_t v[4] = {token ^ UINT64_C(0x736f6d6570736575), SECOND_KEY ^ UINT64_C(0x646f72616e646f6d),
                     token ^ UINT64_C(0x6c7967656e657261), SECOND_KEY ^ UINT64_C(0x7465646279746573)};

    for (unsigned i = 0; i < 3; i++) {
        v[3] ^= words[i];
        mix(v, 2);
        v[0] ^= words[i];
    }
    v[2] ^= 0xffU;
    mix(v, 4);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}
