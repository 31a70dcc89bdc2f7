/* Standard input for rank 0. Every launch reads it from the beginning, and so does a replacement of
 * rank 0.
 *
 * The supervisor's own standard input is never consumed, so a script can start one job for each
 * line that it reads. A file is reopened. A pipe is copied with tee(2), which leaves the data in
 * it, and is therefore usable only if it holds the entire input: its writer must have closed it.
 *
 * With --transparent the run has a copy in DIR, which the companion of rank 0 reads. A pipe that has
 * data and a writer is then read to its end, as mpirun would read it. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_INPUT_H
#define CAIRN_SUPERVISOR_LAUNCHER_INPUT_H

#include "command/supervisor/launcher/program.h"
#include "foundation/rundir/input/reference.h"

#include <sys/types.h>

typedef struct cairn_job_input {
    int file;                                    /* -1: the input is empty */
    off_t offset;                                /* where the input begins in the file */
    char copy[CAIRN_PATH_BYTES];                 /* a copy in DIR, or "" */
    char reference[CAIRN_INPUT_REFERENCE_BYTES]; /* CONFIG_INPUT, or "" */
} cairn_job_input;

/* Takes hold of standard input, once. Warns if there may be input that rank 0 will not get.
 * With --transparent that is CAIRN_E_INVALID if some of it has arrived. */
cairn_status cairn_job_input_capture(cairn_job_input *input, const cairn_program *program, cairn_console *console,
                                     cairn_error *error);
/* Writes a durable copy, which may be torn after a failure. */
cairn_status cairn_job_input_keep(const cairn_job_input *input, const char *path, cairn_error *error);
/* Enters the input in the invocation: its path, or if it has none and `may_copy`, a copy in DIR. */
cairn_status cairn_job_input_remember(const cairn_job_input *input, const char *dir, bool may_copy,
                                      cairn_invocation *invocation, cairn_error *error);
/* Makes the input available to a replacement of rank 0. Call it with the lock on DIR. */
void cairn_job_input_share(cairn_job_input *input, const cairn_program *program, const char *dir,
                           cairn_console *console);
/* The same for cairn-rank, on this host or on any. */
cairn_status cairn_job_input_publish(cairn_job_input *input, const char *dir, bool is_local, cairn_error *error);
/* Returns a new descriptor at the beginning of the input, or -1 if the input is empty. */
int cairn_job_input_open(const cairn_job_input *input);
void cairn_job_input_release(cairn_job_input *input);

#endif
