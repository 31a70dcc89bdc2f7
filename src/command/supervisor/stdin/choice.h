/* Chooses what rank 0 reads: a file, a new copy of what arrives (stream.h), or the copy that the
 * run has already. A terminal continues that copy; any other input must repeat it first. If
 * nothing continues it, the copy is *cut*, and the companion ends a launch that waits for more. */
#ifndef CAIRN_SUPERVISOR_STDIN_CHOICE_H
#define CAIRN_SUPERVISOR_STDIN_CHOICE_H

#include "command/supervisor/record.h"

/* Before DIR is locked: takes hold of standard input, and compares it with that of a run which this
 * command may resume. The result is in input->digest, for the run's identity. */
cairn_status cairn_input_consider(cairn_job_input *input, const cairn_run_options *options, cairn_console *console,
                                  cairn_error *error);
/* Once the run is resumed or begun: makes the copies that it needs, and enters the choice in its
 * record. CAIRN_E_STATE: the run's input had not ended, and nothing continues it. */
cairn_status cairn_input_choose(cairn_job_input *input, cairn_run *run, cairn_error *error);
/* With the lock on DIR, at the end: removes the copies of all runs but the one of run.json. */
void cairn_input_remove_earlier(const char *dir);

#endif
