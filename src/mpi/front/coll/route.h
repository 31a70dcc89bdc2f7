/* A sparse exchange: each rank has parcels for any ranks, and none knows what it will get. They travel
 * up to the leader of their host, among the leaders in log2(hosts) rounds, and down again, so they
 * use no other channels than the short collective calls do. */
#ifndef CAIRN_MPI_ROUTE_H
#define CAIRN_MPI_ROUTE_H

#include "mpi/front/front.h"

typedef struct parcel {
    int to;         /* a rank */
    int label;      /* the sender's choice */
    uint64_t bytes; /* of the contents, which follow; a multiple of 8 */
} parcel;

/* Parcels one after the other. {0} is an empty one, and free(data) releases it. */
typedef struct bundle {
    char *data;
    size_t bytes, capacity;
} bundle;

/* Appends a parcel, and returns its contents for the caller to fill. */
void *bundle_add(bundle *b, int to, int label, size_t bytes);
/* The parcel after `previous`, or the first one after NULL; NULL at the end. */
const parcel *bundle_next(const bundle *b, const parcel *previous);

static inline const void *parcel_contents(const parcel *one)
{
    return one + 1;
}

/* Collective and blocking. Afterwards the bundle has the parcels for this rank, in no fixed order. */
void route_parcels(communicator *c, bundle *b, const char *call);

#endif
