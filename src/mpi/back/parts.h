/* What only the files of the back share. */
#ifndef CAIRN_MPI_BACK_PARTS_H
#define CAIRN_MPI_BACK_PARTS_H

#include "mpi/back.h"
#include "rank/runtime/runtime.h"

/* ---------------------------------------------------------------- back.c */

typedef struct back_state {
    cairn_process *process;
    const back_events *front;
    double deadline;  /* of a whole wait, in seconds */
    bool may_restore; /* the program has not called cairn_restore yet */
    bool is_serving;  /* in back_serve */
} back_state;

extern back_state back;

/* Returns to where the program resumes after a rollback, or ends the process. */
_Noreturn void leave_failed_call(cairn_status status, const char *what);

static inline void require(cairn_status status, const char *what)
{
    if (__builtin_expect(status != CAIRN_OK, 0)) {
        leave_failed_call(status, what);
    }
}

/* ---------------------------------------------------------------- libraries.c */

/* Loads HDF5 and Cairn's other libraries once, or ends the process. It runs as a constructor, but
 * the constructor of another library may call MPI_Init earlier. */
void libraries_load(void);

/* ---------------------------------------------------------------- setup.c */

/* SETUP_OVER is also the state of a setup phase that is not recorded. */
typedef enum setup_mode { SETUP_OVER, SETUP_RECORDING, SETUP_REPLAYING, SETUP_FINALIZED } setup_mode;
extern setup_mode setup_state;

static inline bool is_in_setup(void)
{
    return __builtin_expect(setup_state != SETUP_OVER, 0);
}

void setup_begin(cairn_process *process); /* in MPI_Init */
/* In cairn_restore. Ends the launch if a replay has differed from the record. */
void setup_end(void);
void setup_remove_record(void); /* in MPI_Finalize */

/* While recording or replaying. */
void setup_count_send(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* While recording. */
void setup_record(const back_message *message, const void *data);
/* While replaying: back_poll or back_await, back_fetch, and the message that comes next, or NULL. */
bool setup_replay(bool waits, void *data, size_t capacity, back_message *message);
void setup_replay_fetch(void *data);
const back_message *setup_replay_next(void);

/* ---------------------------------------------------------------- receive.c */

/* Gives up the attempt at a snapshot that holds back a message of `from`, for which the program has
 * been polling since then. */
void stop_holding(uint32_t from, double since);

/* ---------------------------------------------------------------- serve.c */

/* After a failed call. The progress thread does not return from it, and leaves the failure to the
 * program's next call. */
void serve_abandon(cairn_status status);

/* ---------------------------------------------------------------- return.c */

/* After the failure of a rank: jumps or unwinds to where the program resumes. Returns if it cannot. */
void return_to_program(cairn_process *process, const back_events *front);

#endif
