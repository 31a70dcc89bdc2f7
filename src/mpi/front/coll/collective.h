/* Collective calls, each as a schedule that its processes carry out (schedule.h). Ranks, counts and
 * buffers are as the MPI standard says of the function with this name. */
#ifndef CAIRN_MPI_COLLECTIVE_H
#define CAIRN_MPI_COLLECTIVE_H

#include "mpi/front/front.h"

/* Elements of all processes one after the other, or where a call with a "v" says. */
typedef struct pieces {
    void *buffer;
    MPI_Datatype type;
    int count;                 /* of each, if counts is NULL */
    const int *counts;         /* [size] */
    const int *places;         /* [size]: in elements; NULL with counts NULL */
    const MPI_Datatype *types; /* [size]: then places are in bytes. Alltoall's */
    const MPI_Aint *offsets;   /* [size]: instead of these places */
} pieces;

/* The schedule of a call. NULL: the arguments are wrong, and *code is what the program gets. */
schedule *collective_begin(const char *call, MPI_Comm comm, int count, int root, int *code);
/* The same of a call that intercommunicators do not have. */
schedule *collective_begin_within(const char *call, MPI_Comm comm, int count, int *code);

/* These add the steps of a call to a schedule. */
void collective_barrier(schedule *s);
void collective_broadcast(schedule *s, void *buffer, int count, MPI_Datatype type, int root);
void collective_reduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root);
void collective_allreduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op);
/* The whole call, if it is a short one. false: it is not, and nothing was done. */
bool collective_allreduce_now(const char *call, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op,
                              communicator *c, int *code);
void collective_scan(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, bool exclusive);
/* counts NULL: `count` elements for each. */
void collective_reduce_scatter(schedule *s, const void *in, void *out, const int *counts, int count, MPI_Datatype type,
                               MPI_Op op);
void collective_gather(schedule *s, const void *in, int count, MPI_Datatype type, const pieces *out, int root);
void collective_scatter(schedule *s, const pieces *in, void *out, int count, MPI_Datatype type, int root);
void collective_allgather(schedule *s, const void *in, int count, MPI_Datatype type, const pieces *out);
void collective_alltoall(schedule *s, const pieces *in, const pieces *out);
/* Where each process's elements of a whole begin, and how many there are. Too many end the program. */
int collective_places(const communicator *c, const int *counts, int count, int *places);
/* Recursive doubling among a power of two of processes. The others are in pairs: of each the lower
 * one gives its operand to the higher one, has no place, and is told the result. */
typedef struct doubling {
    int power, pairs;
    int place; /* this process's; -1: none */
} doubling;
doubling collective_doubling(const communicator *c);
int collective_doubling_rank(const doubling *d, int place);

/* Pieces are for, and of, neighbours in the order that their topology gives them. false: there is
 * none, and the schedule has no steps. */
bool collective_neighbours(schedule *s, const pieces *in, const pieces *out);
/* The same piece for each. */
bool collective_neighbours_same(schedule *s, const void *in, int count, MPI_Datatype type, const pieces *out);

/* inter.c: the same on intercommunicators, whose own group's results come from the
 * other one's operands. root: MPI_ROOT for who is it, MPI_PROC_NULL for others of its group. The
 * functions above call these. */
void inter_barrier(schedule *s);
void inter_broadcast(schedule *s, void *buffer, int count, MPI_Datatype type, int root);
void inter_reduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op, int root);
void inter_allreduce(schedule *s, const void *in, void *out, int count, MPI_Datatype type, MPI_Op op);
void inter_reduce_scatter(schedule *s, const void *in, void *out, const int *counts, int count, MPI_Datatype type,
                          MPI_Op op);

/* A communicator that is being made gets its number from one process. */
void collective_number(schedule *s, communicator *made);

/* For communicators that are being made: a whole call each. */
void collective_union(communicator *c, uint64_t *words, int count); /* of bits */
void collective_tell(communicator *c, const int *mine, int count, int *all);

#endif
