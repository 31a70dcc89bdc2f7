/* Under --watch mpi, a call claims its buffer until the program knows that it is complete. Two
 * claims must not overlap if either call writes, and the program must not change what a call has
 * claimed.
 *
 * The checks may miss a mistake, but report only certain ones: of a datatype with gaps only the
 * first block is compared with other claims, and there is a limit to their number. */
#ifndef CAIRN_MPI_CLAIMS_H
#define CAIRN_MPI_CLAIMS_H

#include "mpi/front/finding.h"

#define CLAIMS_ALL MPI_ANY_SOURCE /* peers */

typedef struct claim {
    const void *owner; /* a request or a window */
    int peer;
    finding_call call;
    const void *buffer;
    size_t count;
    MPI_Datatype type;
    bool writes;
    bool is_final; /* MPI does not change the buffer any more, so a checksum shows whether the program does */
} claim;

void claims_begin(claim wanted);
/* Whether the next claim will be remembered. */
bool claims_have_room(void);
/* Ends the owner's claims for this peer. `compares`: their buffers must be as they were. */
void claims_end(const void *owner, int peer, bool compares);
/* The call of one of the owner's claims, or NULL. */
const finding_call *claims_find(const void *owner);
/* The buffers are replaced by those of a snapshot. */
void claims_forget(void);

#endif
