/* Keeps a regular file exact. Whether the file has lost output or has got lines that a rollback has
 * changed, the cure is one: the readers go back to the last piece that is right, and the stream
 * shows the rest again. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_REWIND_H
#define CAIRN_SUPERVISOR_OUTPUT_REWIND_H

#include "command/supervisor/output/destination.h"

/* Call it after cairn_destination_open. Finds out how much of the earlier output a file has.
 * With `is_optional`, a file that somebody has changed is CAIRN_E_MISMATCH, and is left alone. */
cairn_status cairn_rewind_begin(cairn_destination *d, bool is_optional, cairn_error *error);

/* Shows all output again, for a pipe that has none of it. CAIRN_E_CORRUPT: its copy was dropped. */
cairn_status cairn_rewind_pipe(cairn_destination *d, cairn_error *error);

typedef enum cairn_rewind_result {
    CAIRN_REWIND_REFUSED, /* it is no regular file, or the proof has failed */
    CAIRN_REWIND_NEEDLESS,
    CAIRN_REWIND_DONE
} cairn_rewind_result;

/* Removes the first piece that the rank's file no longer has from the destination, and all later
 * pieces. The run's other text between them stays, and moves up; another job's is a reason to
 * refuse. A failure to write lasts in `d`. */
cairn_rewind_result cairn_rewind_correct(cairn_destination *d, uint32_t rank);

/* Keeps only the pieces that begin before this offset, and shows no more until the ranks roll back. */
cairn_status cairn_rewind_to(cairn_destination *d, uint64_t offset, cairn_error *error);

#endif
