/* The checks of --watch on point-to-point messages and on requests (docs/reference/mpi-checks.md).
 * None of their state is in a snapshot: a message that the front has restored has no label, so its
 * type is not checked.
 *
 * With --watch mpi a standard send is strict: it is synchronous, as MPI allows. A program that relies on
 * buffering then deadlocks, and the deadlock detector reports it. */
#ifndef CAIRN_MPI_AUDIT_H
#define CAIRN_MPI_AUDIT_H

#include "mpi/front/finding.h"
#include "mpi/front/signature.h"

/* What a message of the program says about its send. It travels in the message's head. */
typedef struct audit_label {
    signature signature;
    uint64_t site; /* as in finding_call */
    char function[24];
    /* With --watch deadlock: this long send's number among those to its receiver, and the highest
     * number that the sender had received from that rank. Otherwise 0. */
    uint64_t number, received;
} audit_label;

static inline bool audit_is_on(void)
{
    return __builtin_expect(finding_watch != BACK_WATCH_NOTHING, 0);
}

/* ---------------------------------------------------------------- requests */

/* The program's current call makes this request. */
void audit_made(request *r);
/* The same, with --watch mpi, for a send of these elements, whose mode is set. It gets a label. */
void audit_made_send(request *r, int64_t count, MPI_Datatype type);
/* Whether a blocking send of these elements needs a request, for the next function. */
bool audit_examines(int64_t count, MPI_Datatype type);
/* audit_made_send for a blocking call that receives nothing. */
void audit_made_blocking_send(request *r);
/* MPI_Start is about to start it. */
void audit_start(request *r);

/* ---------------------------------------------------------------- messages */

/* The receive has matched a message with a label. */
void audit_matched(const request *receive, const match_head *head, const audit_label *label);
/* A receive from MPI_ANY_SOURCE has matched a buffered message of `from`. Checks those that it could
 * have matched instead. */
void audit_alternatives(const request *receive, uint32_t from);
/* The message is buffered, since there is no receive for it yet. */
void audit_kept(const message *m);
/* The messages are replaced by those of a snapshot. */
void audit_forget(void);

/* Collective, in MPI_Finalize: reports requests that are still active, and messages without a receive. */
void audit_finalize(void);

#endif
