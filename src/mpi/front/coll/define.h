/* Defines the blocking, the nonblocking and the persistent form of a collective call at once:
 *
 *     COLLECTIVE(MPI_Bcast, MPI_Ibcast, MPIX_Bcast_init, (parameters of MPI_Bcast), (their names))
 *     {
 *         ...
 *     }
 *
 * The body has those parameters, `const char *call` (the name that the program has called) and
 * `int *code`. It returns the schedule, or NULL after it has set *code to the error.
 *
 * The persistent form is MPI_Bcast_init in Open MPI 5, and MPIX_Bcast_init in 4.1. Both are defined. */
#ifndef CAIRN_MPI_DEFINE_H
#define CAIRN_MPI_DEFINE_H

#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"

#define COLLECTIVE_LIST(...) __VA_ARGS__
#define COLLECTIVE_BODY(blocking, parameters)                                                                          \
    static schedule *schedule_of_##blocking(const char *call, int *code, COLLECTIVE_LIST parameters)

/* `name` has the parameters of the blocking form and the rest, and ends with `finish`. */
#define COLLECTIVE_FORM(name, blocking, arguments, finish, ...)                                                        \
    int name(__VA_ARGS__)                                                                                              \
    {                                                                                                                  \
        ENTER;                                                                                                         \
        int code;                                                                                                      \
        schedule *s = schedule_of_##blocking(#name, &code, COLLECTIVE_LIST arguments);                                 \
                                                                                                                       \
        return s == NULL ? code : (finish);                                                                            \
    }

/* Without the blocking form, which can call schedule_of_MPI_NAME itself. */
#define COLLECTIVE_NONBLOCKING(blocking, nonblocking, extension, parameters, arguments)                                \
    COLLECTIVE_BODY(blocking, parameters);                                                                             \
    __attribute__((visibility("default"))) int blocking##_init(COLLECTIVE_LIST parameters, MPI_Info, MPI_Request *);   \
    COLLECTIVE_FORM(nonblocking, blocking, arguments, schedule_begin(s, handle), COLLECTIVE_LIST parameters,           \
                    MPI_Request *handle)                                                                               \
    COLLECTIVE_FORM(blocking##_init, blocking, arguments, schedule_keep(s, handle), COLLECTIVE_LIST parameters,        \
                    __attribute__((unused)) MPI_Info info, MPI_Request *handle)                                        \
    extern __typeof__(blocking##_init)(extension) __attribute__((visibility("default"), alias(#blocking "_init")));    \
    COLLECTIVE_BODY(blocking, parameters)

#define COLLECTIVE(blocking, nonblocking, extension, parameters, arguments)                                            \
    COLLECTIVE_BODY(blocking, parameters);                                                                             \
    COLLECTIVE_FORM(blocking, blocking, arguments, schedule_do(s, #blocking), COLLECTIVE_LIST parameters)              \
    COLLECTIVE_NONBLOCKING(blocking, nonblocking, extension, parameters, arguments)

#endif
