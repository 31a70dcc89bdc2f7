/* Type signatures (MPI 4.1, 3.3.1 and 5.1): the sequence of basic types in a buffer, whatever their
 * displacements. Ranks compare them by a hash, so a signature has a fixed size. Equal sequences have
 * equal hashes, however their datatypes were constructed. */
#ifndef CAIRN_MPI_SIGNATURE_H
#define CAIRN_MPI_SIGNATURE_H

#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>

#define SIGNATURE_UNTYPED UINT64_MAX /* the hash of MPI_PACKED, which matches all types */

/* It has no padding and no address, so it can be sent and replayed. */
typedef struct signature {
    uint64_t hash;
    uint64_t bytes;
    uint64_t count;
    char name[56]; /* of one of the `count` elements: "MPI_INT", or "{MPI_INT, 3 MPI_DOUBLE}" */
} signature;

signature signature_of(MPI_Datatype type, uint64_t count);
/* The rule of collective calls: both have the same sequence. */
bool signature_equal(const signature *a, const signature *b);
/* The rule of receives: `sent` is a prefix of `count` elements of `type`. */
bool signature_fits(const signature *sent, MPI_Datatype type, uint64_t count);

#endif
