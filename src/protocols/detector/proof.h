/* Shows that the sender of a message knows a rank's token, without revealing the token. */
#ifndef CAIRN_DETECTOR_PROOF_H
#define CAIRN_DETECTOR_PROOF_H

#include <stdint.h>

/* SipHash-2-4 (Aumasson and Bernstein, 2012) of the two words. The token is the first half of the
 * key, and the second half is fixed. xxHash would not do: its seed can be computed from a hash. */
uint64_t cairn_proof_of(uint64_t token, uint64_t first, uint64_t second);

#endif
