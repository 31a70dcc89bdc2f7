/* Under --watch mpi, the ranks compare every collective call before it moves any data. No rank gets
 * past that before all have entered the call. A program that relies on an earlier return deadlocks. */
#ifndef CAIRN_MPI_CHECK_H
#define CAIRN_MPI_CHECK_H

#include "mpi/front/coll/collective.h"

typedef struct call_check call_check;

/* Adds the comparison to an empty schedule, as whose memory the result lives. Without check_describe
 * it compares only which MPI function the program has called. */
call_check *check_new(schedule *s);
void check_describe(call_check *k, schedule *s, const collective_call *call);
/* Whether an MPI library could complete this rank's call before other ranks have entered theirs. */
bool check_is_only_wait(const call_check *k);

/* Collective. Under --watch mpi it compares arguments that must be the same on all ranks: `count`
 * numbers, and as many logical values. Either may be NULL. */
void check_arguments(communicator *c, int count, const int *numbers, const int *flags);

#endif
