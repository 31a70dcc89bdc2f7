/* The buffers of collective calls that have a piece for each rank, and their form on the way. */
#ifndef CAIRN_MPI_PIECES_H
#define CAIRN_MPI_PIECES_H

#include "mpi/front/coll/placement.h"

/* Elements of all processes one after the other, or where a call with a "v" says. */
typedef struct pieces {
    void *buffer;
    MPI_Datatype type;
    int64_t count;                         /* of each, if counts is NULL */
    bool varies;                           /* a call with a "v". All ranks set it, even if only the root has the rest */
    bool has_long_counts, has_long_places; /* the array's integers have 64 bits; else they are int */
    const void *counts;                    /* [size] */
    const void *places;                    /* [size]: in elements; NULL with counts NULL */
    const MPI_Datatype *types;             /* [size]: then places are in bytes. Alltoall's */
} pieces;

_Static_assert(sizeof(MPI_Count) == sizeof(int64_t) && sizeof(MPI_Aint) == sizeof(int64_t), "long integers");

static inline int64_t pieces_integer(const void *array, bool is_long, int index)
{
    typedef int64_t __attribute__((may_alias)) any_long; /* MPI_Count may be long long */

    return is_long ? ((const any_long *)array)[index] : ((const int *)array)[index];
}

static inline int64_t pieces_count(const pieces *all, int rank)
{
    return all->counts == NULL ? all->count : pieces_integer(all->counts, all->has_long_counts, rank);
}

static inline MPI_Datatype pieces_type(const pieces *all, int rank)
{
    return all->types == NULL ? all->type : all->types[rank];
}

void *pieces_at(const pieces *all, int rank);
size_t pieces_bytes(const pieces *all, int rank); /* when it is sent */
/* false: the piece has a bad count or datatype, and the schedule has failed. */
bool pieces_check_one(schedule *s, const pieces *all, int rank);
/* The same for the first `size`. If they have one datatype, the caller has checked that. */
bool pieces_check(schedule *s, const pieces *all, int size);
/* Whether the program has given the arrays and the buffer that the first `size` pieces need. If
 * not, the schedule has failed. The codes are for missing counts and places, as in fault_null. */
bool pieces_check_pointers(schedule *s, const pieces *all, int size, int if_no_counts, int if_no_places);
/* The same for pieces of one size. */
static inline bool pieces_check_buffer(schedule *s, const pieces *all)
{
    return all->buffer != NULL || pieces_check_pointers(s, all, 1, 0, 0);
}
/* The schedule fails if this rank's pieces of its data and of its result are the same memory. The
 * program should have passed MPI_IN_PLACE, but only some MPIs insist on that. */
void pieces_check_apart(schedule *s, const pieces *in, int in_index, const pieces *out, int out_index);
void pieces_send(schedule *s, const pieces *all, int rank, int to);
void pieces_receive(schedule *s, const pieces *all, int rank, int from);

/* Pieces packed one after the other by position. Ranks that forward pieces see only this, since they
 * need not know the datatypes. */
typedef struct stream {
    const placement *placement;
    size_t each;             /* the bytes of a piece, if `offsets` is NULL */
    const uint64_t *offsets; /* of the pieces from position `first` on, and of their end */
    int first;
} stream;

static inline size_t stream_at(const stream *z, int position)
{
    return z->offsets == NULL ? z->each * (size_t)position : z->offsets[position - z->first];
}

static inline size_t stream_bytes(const stream *z, int first, int end)
{
    return stream_at(z, end) - stream_at(z, first);
}

/* The memory of the pieces at these positions, if they lie there as in the stream; else NULL. */
char *stream_in_place(const stream *z, const pieces *all, int first, int end);
/* Steps that copy the pieces at these positions to `bytes`, or back. */
void stream_pack(schedule *s, const stream *z, const pieces *all, int first, int end, char *bytes);
void stream_unpack(schedule *s, const stream *z, const pieces *all, int first, int end, const char *bytes);

/* Blocks of one size, along up to three axes. One step copies them all into another order. */
typedef struct blocks {
    const char *from;
    char *to;
    int64_t bytes;
    int axis_count;
    struct axis {
        int64_t count;
        int64_t from, to; /* the strides, in blocks */
    } axes[3];
} blocks;

void blocks_copy(schedule *s, const blocks *b);
/* The function of that step. */
void blocks_copy_now(schedule *s, void *context, int unused);

#endif
