/* The one place in which a rank waits for another (await.c).
 *
 * A call that must wait tests its own condition in a loop, and calls one of these functions in each
 * round. It thereby states what it waits for, and knows nothing of what else is pending. */
#ifndef CAIRN_MPI_AWAIT_H
#define CAIRN_MPI_AWAIT_H

#include "mpi/front/front.h"

/* How many operations depend on the front taking messages or taking steps: posted receives,
 * synchronous sends without an answer, windows, and stalled collective calls. Each raises the count
 * for as long as it does. A queued send does not, since the back continues it in every wait. */
extern unsigned await_pending;

/* Whether nothing is pending but the caller's `own` operations, and no other thread can begin one.
 * Every shortcut that leaves messages of other ranks in their channels must ask this. */
bool await_is_alone(unsigned own);

/* One round of a wait. It returns when something has happened, which may be something else. */
void await_message(uint32_t from); /* of this rank, or of BACK_ANY */
void await_request(const request *r);
void await_schedule(schedule *s);
void await_any_request(int count, const MPI_Request *handles);
/* The same for a message of a rank that may not send one. false: it has called MPI_Finalize, and all
 * its messages have been taken. */
bool await_message_or_end(uint32_t from);

/* One round that does not wait, for a program that tests. false: there was nothing to do. */
bool await_poll(uint32_t from);
bool await_poll_for(const request *r);
/* The same for the back, within whose calls no other thread may enter. */
bool await_take(uint32_t from);

#endif
