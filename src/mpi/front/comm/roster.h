/* An ordered set of processes: a group, or the members of a communicator. Duplicates, windows, files
 * and groups share the roster of their communicator, so its memory is spent once. */
#ifndef CAIRN_MPI_ROSTER_H
#define CAIRN_MPI_ROSTER_H

#include <stdint.h>

#define ROSTER_MAGIC 0x67727570U

typedef struct roster {
    uint32_t magic; /* tells an MPI_Group from garbage */
    int size;
    unsigned users;
    int number; /* abi.h */
    /* The first roster_rank sets one of these two. */
    int64_t stride;              /* from each member to the next, if that is constant */
    int *by_process;             /* [size]: the ranks, sorted by their processes */
    struct placement *placement; /* coll/placement.c makes it on demand, as one block of malloc */
    uint32_t members[];          /* the process of each rank */
} roster;

/* An empty one with one user. The caller appends up to `capacity` members before any other call. */
roster *roster_new(int capacity);
/* One with these members. It is `like`, which may be NULL, if that has the same ones. */
roster *roster_of(roster *like, int size, const uint32_t *members);
roster *roster_hold(roster *r);
void roster_drop(roster *r);

/* The rank of a process, or MPI_UNDEFINED. It takes O(log size) steps. */
int roster_rank(roster *r, uint32_t process);

#endif
