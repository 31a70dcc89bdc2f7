/* Fills a pipe from a copy of standard input (copy.h), and follows the copy as it grows. No byte is
 * passed on before its block has been checked. */
#ifndef CAIRN_RUNDIR_STDIN_FEED_H
#define CAIRN_RUNDIR_STDIN_FEED_H

#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/stdin/copy.h"

typedef struct cairn_input_feed {
    cairn_input_copy copy;
    uint64_t fed;                 /* the offset of the next byte for the pipe */
    int64_t reported;             /* what the writer was last told; -1: nothing */
    double look_at, look_seconds; /* for more input */
    cairn_look silence;           /* once the looks have become rare */
    uint64_t block_end;           /* `block` has the bytes of the copy before this offset */
    char block[CAIRN_INPUT_BLOCK_BYTES];
} cairn_input_feed;

/* Begins, or begins again, at this offset. `copy` must have been initialised. */
void cairn_input_feed_begin(cairn_input_feed *feed, uint64_t from);
/* When the next move is due, by cairn_monotonic. INFINITY: when the pipe can be written. */
double cairn_input_feed_due(const cairn_input_feed *feed);
/* Writes what fits into *pipe, which must not block. Closes it at the end of the input, or if it
 * has no reader, but not after a failure: the reader would take that for the end. */
cairn_status cairn_input_feed_move(cairn_input_feed *feed, int *pipe, cairn_error *error);

/* Does all that in a thread, and returns the pipe's reading end, or -1. If the copy in `dir` turns
 * out to be damaged, the thread says so and ends the process. */
int cairn_input_feed_start(const char *dir);

#endif
