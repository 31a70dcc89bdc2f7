/* Defines all forms of a collective call at once: blocking, nonblocking and persistent, each with
 * int and with large counts (large.h).
 *
 *     COLLECTIVE(MPI_Bcast, MPI_Ibcast, MPIX_Bcast_init, BCAST, broadcast,
 *                (buffer, count, type, root, comm))
 *
 * BCAST lists the parameters of the blocking form. The function gets `const char *call` (the name
 * that the program has called), `int *code` and the arguments. It returns the schedule, or NULL
 * after it has set *code to the error.
 *
 * The persistent form is MPI_Bcast_init in MPI 4, and MPIX_Bcast_init in Open MPI 4.1. Both are
 * defined. */
#ifndef CAIRN_MPI_DEFINE_H
#define CAIRN_MPI_DEFINE_H

#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/large.h"

/* Arguments for a function that takes pieces: of one size, of a call with a "v", and of one with a
 * "w". */
#define SAME(at, each, datatype)           (&(pieces){.buffer = (void *)(uintptr_t)(at), .type = (datatype), .count = (each)})
#define VARIED(at, sizes, where, datatype) (&(pieces){COLLECTIVE_ARRAYS(at, sizes, where), .type = (datatype)})
#define TYPED(at, sizes, where, datatypes) (&(pieces){COLLECTIVE_ARRAYS(at, sizes, where), .types = (datatypes)})
#define COLLECTIVE_ARRAYS(at, sizes, where)                                                                            \
    .buffer = (void *)(uintptr_t)(at), .varies = true, .counts = (sizes), .places = (where),                           \
    .has_long_counts = sizeof *(sizes) > sizeof(int), .has_long_places = sizeof *(where) > sizeof(int)

#define COLLECTIVE_LIST(...) __VA_ARGS__

#define COLLECTIVE_FORM(name, function, arguments, lacks_request, finish, ...)                                         \
    NEWER_FUNCTION(name, __VA_ARGS__)                                                                                  \
    {                                                                                                                  \
        ENTER;                                                                                                         \
                                                                                                                       \
        if (lacks_request) {                                                                                           \
            return fault_null_on(comm, MPI_ERR_REQUEST);                                                               \
        }                                                                                                              \
        int code;                                                                                                      \
        schedule *s = function(__func__, &code, COLLECTIVE_LIST arguments);                                            \
                                                                                                                       \
        return s == NULL ? code : (finish);                                                                            \
    }

#define COLLECTIVE_BLOCKING(name, function, arguments, ...)                                                            \
    COLLECTIVE_FORM(name, function, arguments, false, schedule_do(s, __func__), __VA_ARGS__)

#define COLLECTIVE_REQUESTS(nonblocking, persistent, function, arguments, ...)                                         \
    COLLECTIVE_FORM(nonblocking, function, arguments, handle == NULL, schedule_begin(s, handle), __VA_ARGS__,          \
                    MPI_Request * handle)                                                                              \
    COLLECTIVE_FORM(persistent, function, arguments, handle == NULL, schedule_keep(s, handle), __VA_ARGS__,            \
                    __attribute__((unused)) MPI_Info info, MPI_Request * handle)

#define COLLECTIVE_ALIAS(extension, persistent)                                                                        \
    extern __typeof__(persistent)(extension) __attribute__((visibility("default"), alias(#persistent)))

/* Without the blocking forms. */
#define COLLECTIVE_NONBLOCKING(blocking, nonblocking, extension, PARAMETERS, function, arguments)                      \
    COLLECTIVE_REQUESTS(nonblocking, blocking##_init, function, arguments, PARAMETERS(int, int))                       \
    COLLECTIVE_REQUESTS(nonblocking##_c, blocking##_init_c, function, arguments, PARAMETERS(MPI_Count, MPI_Aint))      \
    COLLECTIVE_ALIAS(extension, blocking##_init)

#define COLLECTIVE(blocking, nonblocking, extension, PARAMETERS, function, arguments)                                  \
    COLLECTIVE_BLOCKING(blocking, function, arguments, PARAMETERS(int, int))                                           \
    COLLECTIVE_BLOCKING(blocking##_c, function, arguments, PARAMETERS(MPI_Count, MPI_Aint))                            \
    COLLECTIVE_NONBLOCKING(blocking, nonblocking, extension, PARAMETERS, function, arguments)

/* Parameters that several calls have. */
#define IN_SAME(COUNT)           const void *in, COUNT in_count, MPI_Datatype in_type
#define OUT_SAME(COUNT)          void *out, COUNT out_count, MPI_Datatype out_type
#define IN_VARIED(COUNT, PLACE)  const void *in, const COUNT *in_counts, const PLACE *in_places, MPI_Datatype in_type
#define OUT_VARIED(COUNT, PLACE) void *out, const COUNT *out_counts, const PLACE *out_places, MPI_Datatype out_type
#define ALLTOALL(COUNT, PLACE)   IN_SAME(COUNT), OUT_SAME(COUNT), MPI_Comm comm
#define ALLGATHERV(COUNT, PLACE) IN_SAME(COUNT), OUT_VARIED(COUNT, PLACE), MPI_Comm comm
#define ALLTOALLV(COUNT, PLACE)  IN_VARIED(COUNT, PLACE), OUT_VARIED(COUNT, PLACE), MPI_Comm comm
#define ALLTOALLW(COUNT, PLACE)                                                                                        \
    const void *in, const COUNT *in_counts, const PLACE *in_places, const MPI_Datatype *in_types, void *out,           \
        const COUNT *out_counts, const PLACE *out_places, const MPI_Datatype *out_types, MPI_Comm comm

/* Their pieces. */
#define SENT_SAME       SAME(in, in_count, TYPE_OF_BUFFER(in_count, in_type))
#define SENT_VARIED     VARIED(in, in_counts, in_places, in_type)
#define SENT_TYPED      TYPED(in, in_counts, in_places, in_types)
#define RECEIVED_SAME   SAME(out, out_count, TYPE_OF_BUFFER(out_count, out_type))
#define RECEIVED_VARIED VARIED(out, out_counts, out_places, out_type)
#define RECEIVED_TYPED  TYPED(out, out_counts, out_places, out_types)

#endif
