/* A second `cairn COMMAND >FILE` is refused, but its shell has emptied the run's file by then. So it
 * leaves the mark RUNDIR_EMPTIED, and the run writes that file again when the job is done. A file
 * without the mark has been rotated or emptied on purpose, and stays as it would without Cairn. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_EMPTIED_H
#define CAIRN_SUPERVISOR_OUTPUT_EMPTIED_H

#include "command/supervisor/output/destination.h"

/* For a start that has found the run in `dir` active. If it `is_refused`, its messages leave a file
 * in which they would pass for the job's output. */
void cairn_emptied_mark(const char *dir, bool is_refused);

/* Whether the destination's file lacks text that it has got. */
bool cairn_emptied_has_lost_text(cairn_destination *d);
/* Whether a second start may have damaged that file. */
bool cairn_emptied_needs_repair(cairn_destination *d);
/* Records that as a finding. */
void cairn_emptied_report(cairn_destination *d);
/* Writes the file again, or else reports it and returns false. No program may write to it any more.
 * `label` may be NULL. */
bool cairn_emptied_repair(cairn_destination *d, const char *label);

#endif
