/* The supervisor's side of the descriptors of a command without a launcher
 * (docs/internals/descriptors.md). A further pipe that the command reads is a stream like standard
 * input (stream.h). One that it writes to is fed from a copy that the companion fills. A process has
 * one set of them, which is empty for other runs. */
#ifndef CAIRN_SUPERVISOR_STDIN_FURTHER_H
#define CAIRN_SUPERVISOR_STDIN_FURTHER_H

#include "command/supervisor/record.h"

#define CAIRN_INPUT_FDS (CAIRN_STREAM_FDS + 2)

/* Follows the choice of standard input. `continues`: the run keeps the descriptors that it had. A
 * pipe that the job has read must then repeat its bytes, or the result is CAIRN_E_STATE. */
cairn_status cairn_further_begin(const cairn_job_input *input, const cairn_run *run, bool continues,
                                 cairn_error *error);

/* These two are as in stream.h, and include standard input. Without `input`, nothing is awaited. */
double cairn_further_watch(const cairn_job_input *input, struct pollfd fds[static CAIRN_INPUT_FDS]);
cairn_status cairn_further_serve(const cairn_job_input *input, const struct pollfd fds[static CAIRN_INPUT_FDS],
                                 bool is_interrupted, cairn_error *error);
/* The command has ended. Takes out of the pipes what it has read, and passes on what it has written. */
cairn_status cairn_further_flush(const cairn_job_input *input, cairn_error *error);
/* The command returns while its run goes on. Takes out of the pipes what it has read. */
cairn_status cairn_further_consume(const cairn_job_input *input, cairn_error *error);
/* Stops serving the pipes in the set *closed (os/given_end.h), which no process of the job has. One
 * that is still needed is removed from that set. */
cairn_status cairn_further_let_go(const cairn_job_input *input, uint32_t *closed, cairn_error *error);
/* The command has not ended. Rewinds standard input, so that a repeated command resumes the run. */
void cairn_further_put_back(const cairn_job_input *input);

#endif
