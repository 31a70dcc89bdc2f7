/* What the program's threads wait for (rundir/blocked.h).
 *
 * A function that may wait puts a frame on its stack, which costs a few stores. Nothing reads the
 * frame unless the back records waits and this one lasts. */
#ifndef CAIRN_MPI_WAITS_H
#define CAIRN_MPI_WAITS_H

#include "foundation/rundir/blocked.h"
#include "mpi/front/front.h"

typedef enum wait_kind {
    WAIT_PEER, /* without a request */
    WAIT_REQUEST,
    WAIT_SCHEDULE,
    WAIT_ALL,
    WAIT_ANY,
    WAIT_REPLIES, /* this and the next two are a window's */
    WAIT_POSTS,
    WAIT_COMPLETES
} wait_kind;

typedef struct wait_frame {
    struct wait_frame *outer;
    struct wait_note *note; /* NULL until the back has seen the wait */
    wait_kind kind;
    union {
        struct {
            const communicator *on;
            cairn_blocked_need need;
            int rank, tag; /* as the program gives them */
        } peer;
        const request *request;
        const schedule *schedule;
        struct {
            const MPI_Request *handles;
            int count;
        } several;
        struct {
            const window *of;
            int rank;
            uint64_t replies; /* window_peer.received when the wait ends */
        } window;
    };
} wait_frame;

/* The thread waits for this until the end of the block. */
#define WAIT_FOR(...)                                                                                                  \
    wait_frame frame __attribute__((cleanup(waits_leave))) = {.outer = threads_wait, __VA_ARGS__};                     \
    waits_enter(&frame)
#define WAIT_FOR_PEER(need, on, rank, tag) WAIT_FOR(.kind = WAIT_PEER, .peer = {on, need, rank, tag})

/* Messages that have left their channels and have not had their whole effect. While there is one,
 * the frames and the counts of messages do not agree. */
extern unsigned waits_handlers;

void waits_forget(wait_frame *frame);

#ifdef __clang_analyzer__ /* it ignores cleanup functions, and would see a dangling pointer */
void waits_enter(wait_frame *frame);
#else
static inline void waits_enter(wait_frame *frame)
{
    threads_wait = frame;
}
#endif

static inline void waits_leave(wait_frame *frame)
{
    threads_wait = frame->outer;
    if (__builtin_expect(frame->note != NULL, 0)) {
        waits_forget(frame);
    }
}

/* threads_rest in a wait. */
void waits_rest(void);
/* The record is about to be wrong, although the waits continue. */
void waits_retract(void);
void waits_undone(void);

/* back_events.describe. */
bool waits_describe(cairn_blocked *record, bool waits_in_cairn);
/* Lists a message as unmatched, unless an open receive will get it. */
void waits_add_message(cairn_blocked *record, const match_head *head);

#endif
