/* What only the files of the back share. */
#ifndef CAIRN_MPI_BACK_PARTS_H
#define CAIRN_MPI_BACK_PARTS_H

#include "mpi/back.h"
#include "rank/runtime/runtime.h"

/* ---------------------------------------------------------------- libraries.c */

/* Loads HDF5 and Cairn's other libraries once, or ends the process. It runs as a constructor, but
 * the constructor of another library may call MPI_Init earlier. */
void libraries_load(void);

/* ---------------------------------------------------------------- preloaded.c */

/* Whether libcairnmpi was preloaded into a program that does not know Cairn, and so has no state. */
bool is_preloaded(void);
/* Ends the job if libcairnmpi is preloaded and `caller`, an address of code, is in a libcairn. */
void refuse_preloaded_job(const void *caller);

/* ---------------------------------------------------------------- setup.c */

/* SETUP_OVER is also the state of a setup phase that is not recorded. */
typedef enum setup_mode { SETUP_OVER, SETUP_RECORDING, SETUP_REPLAYING, SETUP_FINALIZED } setup_mode;
extern setup_mode setup_state;

void setup_begin(cairn_process *process); /* in MPI_Init */
/* In cairn_restore. Ends the launch if a replay has differed from the record. */
void setup_end(void);
void setup_remove_record(void); /* in MPI_Finalize */

/* While recording or replaying. */
void setup_count_send(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* While recording. */
void setup_record(const back_message *message, const void *data);
/* While replaying: back_receive, back_fetch, and the message that comes next, or NULL. */
bool setup_replay(back_wait wait, void *data, size_t capacity, back_message *message);
void setup_replay_fetch(void *data);
const back_message *setup_replay_next(void);

/* ---------------------------------------------------------------- return.c */

/* After the failure of a rank: jumps or unwinds to where the program resumes. Returns if it cannot. */
void return_to_program(cairn_process *process, const back_events *front);

#endif
