/* RUNDIR_SHOWN, the record of how much of each rank's output a destination has got.
 *
 * Output is not held back if its record cannot be written. The record is then marked as *stale*, by
 * an empty file, for which even a full disk has space. The cause lasts in `record_failure`. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_SHOWN_H
#define CAIRN_SUPERVISOR_OUTPUT_SHOWN_H

#include "command/supervisor/output/destination.h"

/* Sets the readers, and `text` to what an earlier supervisor has left unwritten. */
cairn_status cairn_shown_load(cairn_destination *d, cairn_error *error);

/* Sets `state` from the readers. */
void cairn_shown_pack(cairn_destination *d);
/* Both write `state`, and the second makes it durable. They return false after a failure. */
bool cairn_shown_write(cairn_destination *d);
bool cairn_shown_store(cairn_destination *d);
/* Writes one reader, or else marks the record as stale. */
void cairn_shown_write_reader(cairn_destination *d, uint32_t rank, cairn_output_reader reader);
/* Lets other hosts see what was written. */
void cairn_shown_flush(cairn_destination *d);
void cairn_shown_set_stale(cairn_destination *d, bool is_stale);

#endif
