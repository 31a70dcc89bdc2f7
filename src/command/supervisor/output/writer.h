/* Writes a destination's `text` together with its records, in an order from which the next
 * supervisor can tell what has arrived. A failure lasts in `failure`.
 *
 * A regular file gets its output in batches (batch.h). A pipe or a terminal cannot tell what has
 * arrived: RUNDIR_SHOWN is updated after each write, and a supervisor that is killed in between
 * repeats that write, which makes the run inexact. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_WRITER_H
#define CAIRN_SUPERVISOR_OUTPUT_WRITER_H

#include "command/supervisor/output/destination.h"

#define CAIRN_BATCH_BYTES ((size_t)4 << 20)

/* Writes the text without any record. */
bool cairn_writer_put(cairn_destination *d);
/* The text is this rank's, from that position on. */
bool cairn_writer_put_in_pipe(cairn_destination *d, uint32_t rank, cairn_output_position from);
/* `state` must be packed. It only records a text that the program has written itself. */
void cairn_writer_put_batch(cairn_destination *d);
/* Waits until the last batch is on the disk. */
void cairn_writer_sync_batch(cairn_destination *d);

#endif
