/* A collective call as a list of steps, which each process makes for itself and carries out
 * while it is in any MPI call. So a blocking call and its nonblocking twin are the same thing.
 *
 * Steps begin in their order. After schedule_then, the next ones begin when all before are
 * complete: only then may a buffer that was received into be read, or one that was sent be
 * written.
 *
 * No step waits. A call whose next steps need the end of a send is stalled, and any wait or test of
 * the rank resumes it (p2p/await.c).
 *
 * With threads, an operation of the program may wait for a thread that is about to call MPI. So it
 * must run outside the gate (threads.h), which a message's handler cannot leave. The call is *paused*
 * before such a step. Its own thread continues a blocking call, and any wait or test another. */
#ifndef CAIRN_MPI_SCHEDULE_H
#define CAIRN_MPI_SCHEDULE_H

#include "mpi/front/front.h"

#define SCHEDULE_TAGS 0x100000U /* of a communicator; message.c has 20 bits for one */

/* Counts as the next collective call of this communicator. */
schedule *schedule_new(communicator *on);
/* The same for a call that needs no schedule: the tag of its messages, without a stamp (stamp.h). */
uint32_t schedule_next_tag(communicator *on);
struct collective_call;
/* Which call of the program it is, once all steps are added. */
void schedule_describe(schedule *s, const struct collective_call *call);
struct call_check *schedule_check(const schedule *s); /* NULL without --watch mpi */
/* For MPI_Init: the call's messages get no stamp, which every release accepts. Releases up to 0.3.0
 * stamp theirs, and such a message sets *has_met_old. Later sends to higher ranks, which must be the
 * last steps, are then synchronous: back_has_met_oldest needs an answer. */
void schedule_greet(schedule *s, bool *has_met_old);
/* Whose ranks the next steps say: it begins with the call's own communicator. */
communicator *schedule_on(const schedule *s);
bool schedule_is_inter(const schedule *s); /* the call's own is an intercommunicator */
/* Of an intercommunicator's call: the next steps are within its own group, or with the other one. */
void schedule_within(schedule *s);
void schedule_across(schedule *s);

void schedule_send(schedule *s, const void *buffer, int64_t count, MPI_Datatype type, int to);
void schedule_receive(schedule *s, void *buffer, int64_t count, MPI_Datatype type, int from);
/* For packed pieces of several ranks. A shorter message is an error too: the ranks disagree about
 * the size of a piece, and the pieces would land in wrong places. */
void schedule_receive_bytes(schedule *s, void *buffer, size_t bytes, int from);

static inline void schedule_send_bytes(schedule *s, const void *buffer, size_t bytes, int to)
{
    schedule_send(s, buffer, (int64_t)bytes, MPI_BYTE, to);
}

void schedule_copy(schedule *s, const void *from, int64_t from_count, MPI_Datatype from_type, void *to,
                   int64_t to_count, MPI_Datatype to_type);
/* inout = in op inout */
void schedule_reduce(schedule *s, const void *in, void *inout, int64_t count, MPI_Datatype type, MPI_Op op);
/* A step that calls a function. If it is the last step, the function may add more, with datatypes
 * that the schedule holds already. */
typedef void (*schedule_function)(schedule *s, void *context, int argument);
void schedule_call(schedule *s, schedule_function function, void *context, int argument);
/* For such a function: the steps after its own are removed, which makes it the last. */
void schedule_drop_rest(schedule *s);
void schedule_then(schedule *s);
/* The same for receives alone. Sends may still read their buffers, so a pipeline need not wait for them. */
void schedule_then_received(schedule *s);

/* Memory for `count` elements until the call is complete. */
void *schedule_room(schedule *s, int64_t count, MPI_Datatype type);

static inline void *schedule_bytes(schedule *s, size_t bytes)
{
    return schedule_room(s, (int64_t)bytes, MPI_BYTE);
}

/* The datatype stays valid until the call is complete. */
static inline void schedule_hold(schedule *s, MPI_Datatype type)
{
    schedule_copy(s, NULL, 0, type, NULL, 0, type);
}

/* An argument is bad. schedule_checked reports it. */
void schedule_fail(schedule *s, int code);
/* After schedule_fail the error handler is called, the schedule is freed, and the result is NULL. */
schedule *schedule_checked(schedule *s, const char *call, int *code);
/* Carry out the steps so far. More may be added, and schedule_do ends the call. */
void schedule_run(schedule *s);
/* Carry it out. The error code that the program gets. */
int schedule_do(schedule *s, const char *call);
/* Begin it: the request completes it. */
int schedule_begin(schedule *s, MPI_Request *out);
/* Make a persistent request, which MPI_Start begins as often as the program likes. */
int schedule_keep(schedule *s, MPI_Request *out);

#endif
