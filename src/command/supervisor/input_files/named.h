/* The supervisor's notes (foundation/rundir/input_files/notes.h): the files that the job's command names,
 * and those to which Cairn writes the job's output. */
#ifndef CAIRN_SUPERVISOR_INPUT_FILES_NAMED_H
#define CAIRN_SUPERVISOR_INPUT_FILES_NAMED_H

#include "command/supervisor/record.h"

/* Before the first launch, when the invocation is complete. The notes begin anew unless a
 * transparent run is continued: any other job reads its files again. */
cairn_status cairn_inputs_note_start(const cairn_run *run, const cairn_program *program, cairn_error *error);
/* After the last launch. The writes of a job that is not transparent are not seen, so a file that
 * has changed by now may be its output. If this is never called, that holds for all files. */
void cairn_inputs_note_end(const cairn_run *run);

#endif
