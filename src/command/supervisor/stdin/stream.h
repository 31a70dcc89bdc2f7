/* Standard input that is no file, while the job runs: what arrives is appended to the run's copy in
 * DIR (rundir/stdin/copy.h), or compared with it if the copy has those bytes already. Where the
 * launcher passes input on to rank 0, it is fed from that copy. choice.h sets the stream up. */
#ifndef CAIRN_SUPERVISOR_STDIN_STREAM_H
#define CAIRN_SUPERVISOR_STDIN_STREAM_H

#include "command/supervisor/console.h"
#include "command/supervisor/options.h"
#include "command/supervisor/stdin/source.h"
#include "foundation/os/given.h"
#include "foundation/rundir/stdin/feed.h"

#include <poll.h>

#define CAIRN_STREAM_FDS 2

typedef struct cairn_input_stream {
    const cairn_run_options *options;
    cairn_console *console;
    cairn_input_copy copy;
    cairn_input_source *source; /* NULL: nothing more is expected */
    cairn_input_source *origin; /* the same, also after its end */
    uint64_t stored;            /* so many of the source's bytes are known to be in the copy */
    bool is_held_back;          /* the source is far enough ahead of the job */
    double due, moved_at;       /* by cairn_monotonic */
    double ended_at;            /* when the source's end was found; 0: not yet */
    cairn_input_feed feed;
    int pipe; /* to the launcher, or -1 */
} cairn_input_stream;

/* Stores what has arrived before the launch: all of a file, and of a pipe whose writer has
 * ended. */
cairn_status cairn_input_stream_start(cairn_input_stream *stream, cairn_error *error);
/* Marks the copy as complete, and leaves the source alone from now on. */
cairn_status cairn_input_stream_end(cairn_input_stream *stream, cairn_error *error);
/* Returns the reading end of a new pipe, which gets the input from its beginning, or -1. */
int cairn_input_stream_open(cairn_input_stream *stream);

/* The remaining functions accept NULL. */

/* Says what to wait for, and returns until when. */
double cairn_input_stream_watch(const cairn_input_stream *stream, struct pollfd fds[static CAIRN_STREAM_FDS]);
/* Call it after each such wait. `is_interrupted`: a signal has asked for a stop. CAIRN_E_STATE: the
 * input is not the run's. */
cairn_status cairn_input_stream_serve(cairn_input_stream *stream, const struct pollfd fds[static CAIRN_STREAM_FDS],
                                      bool is_interrupted, cairn_error *error);
/* Takes a message of the companion (os/given.h). */
void cairn_input_stream_hear(cairn_input_stream *stream, cairn_given_message message);
/* Takes out of an exact source what the job has read. */
cairn_status cairn_input_stream_consume(cairn_input_stream *stream, cairn_error *error);
/* The job is done. Warns if it has read bytes that this source has not confirmed. */
void cairn_input_stream_finish(const cairn_input_stream *stream);
void cairn_input_stream_free(cairn_input_stream *stream);

#endif
