/* What only the files of the back share. */
#ifndef CAIRN_MPI_BACK_PARTS_H
#define CAIRN_MPI_BACK_PARTS_H

#include "mpi/back.h"
#include "process/runtime/runtime.h"

/* ---------------------------------------------------------------- libraries.c */

/* Loads HDF5 and Cairn's other libraries once, or ends the process. It runs as a constructor, but
 * the constructor of another library may call MPI_Init earlier. */
void libraries_load(void);

/* ---------------------------------------------------------------- preloaded.c */

/* The layer was put before a program that does not know Cairn, and has no state to go back to. */
bool is_preloaded(void);
/* Ends the job if libcairnmpi is preloaded and `caller`, an address of code, is in a libcairn. */
void refuse_preloaded_job(const void *caller);

/* ---------------------------------------------------------------- start.c */

/* Where this process is: in its start, which it notes, or which it repeats without the others; or
 * behind it. START_LEFT: it has left the job, and messages do not go any more. */
typedef enum start_phase { START_OVER, START_NOTED, START_REPEATED, START_LEFT } start_phase;
extern start_phase start_at;

/* In MPI_Init. */
void start_begin(cairn_process *process);
/* cairn_restore is called. Does not return if the start was another one than the first time. */
void start_end(void);
/* Nobody will take this place. */
void start_forget(void);

/* While it is noted: */
void start_sent(uint32_t to, uint32_t word, const void *data, size_t bytes); /* while it is repeated, too */
void start_received(const back_message *message, const void *data);
/* While it is repeated: the next message, as back_receive has it, and as back_fetch. */
bool start_receive(back_wait wait, void *data, size_t capacity, back_message *message);
void start_take(void *data);
const back_message *start_next(void); /* without taking it; NULL: none is left */

/* ---------------------------------------------------------------- return.c */

/* A process died: to where this program goes on, if there is a place. Otherwise it returns. */
void return_to_program(cairn_process *process, const back_events *front);

#endif
