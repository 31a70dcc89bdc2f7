/* One thread at a time is in libcairnmpi, and a thread that waits for a message lets others in. The
 * lock is taken only with MPI_THREAD_MULTIPLE, or once a window has started the progress thread. */
#ifndef CAIRN_MPI_THREADS_H
#define CAIRN_MPI_THREADS_H

#include <stdbool.h>

/* The first line of each of MPI's functions; it ends with the function. Reports show the name, so a
 * helper gives that of MPI's function to ENTER_AS. */
#define ENTER ENTER_AS(__func__)
#define ENTER_AS(call)                                                                                                 \
    const threads_entry entered __attribute__((cleanup(threads_leave), unused)) =                                      \
        threads_enter(call, __builtin_return_address(0))

typedef enum threads_entry { THREADS_NESTED, THREADS_UNLOCKED, THREADS_LOCKED } threads_entry;

extern bool threads_many; /* this process has MPI_THREAD_MULTIPLE */

/* Of the thread that is in the front: the function that the program has called, its return address,
 * and the innermost wait (waits.h) or NULL. */
extern const char *threads_call;
extern const void *threads_caller;
extern struct wait_frame *threads_wait;

/* The same of a thread that has let others in. */
typedef struct threads_absent {
    const char *call;
    const void *caller;
    struct wait_frame *wait;
    unsigned depth;
    struct threads_absent *next;
} threads_absent;

threads_entry threads_enter(const char *call, const void *caller);
void threads_leave(const threads_entry *entered);
void threads_alone(bool begins); /* the same two, as a call of its own */

/* In MPI_Init: sets threads_many. With --watch mpi, calls must keep to the level from now on. */
void threads_begin(int level);
/* With --watch mpi, at the start of MPI_Finalize: this must be the main thread, and the only one in
 * MPI. */
void threads_check_last(void);
/* At the end of MPI_Finalize. From then on, entering the front ends the process. */
void threads_end(void);

/* The progress thread is about to start: the program's calls take the lock from now on. */
void threads_background_begins(void);
/* For that thread. It never waits for the lock; false: the program is in a call. */
bool threads_background_enter(void);
/* Whether the program has made a call since that thread has last left. */
bool threads_have_called(void);
/* `dozes`: the program's next call has to call back_rouse. */
void threads_background_leave(bool dozes);
bool threads_is_background(void); /* the caller, which has the lock, is that thread */

/* The first line of a function that calls a callback of the program: other threads may call MPI until
 * it ends, since the callback may wait for one of them. */
#define STEP_OUT const threads_absent absent __attribute__((cleanup(threads_step_in), unused)) = threads_step_out()
threads_absent threads_step_out(void);
void threads_step_in(const threads_absent *absent);

/* The threads that are in threads_rest. */
const threads_absent *threads_resting(void);
/* Whether a thread other than these waits for the lock. */
bool threads_are_entering(void);
/* Only one thread has ever called. */
bool threads_are_one(void);
/* This thread leaves the call that it is in by another way. */
void threads_undone(void);
/* Nothing has come: let others in for a moment. The state of the layer may change meanwhile. */
void threads_rest(void);
/* Something has come. */
void threads_found(void);

#endif
