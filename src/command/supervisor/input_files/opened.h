/* A program with named state begins anew in each launch, and reads its input files again. So no launch
 * begins if a file that it would read again has changed (foundation/rundir/input_files/opens.h). */
#ifndef CAIRN_SUPERVISOR_INPUT_FILES_OPENED_H
#define CAIRN_SUPERVISOR_INPUT_FILES_OPENED_H

#include "command/supervisor/record.h"
#include "foundation/rundir/input_files/notes.h"

/* Before each launch of a program whose opens are noted. CAIRN_E_MISMATCH names such a file. */
cairn_status cairn_opened_check(const cairn_run *run, bool is_relaunch, cairn_error *error);
/* Lists the files with any bytes that a run has written in the working directory. The caller frees the list. */
void cairn_opened_list_outputs(const char *dir, const char *run, cairn_input_list *list);
/* After a launch that has recovered in place. A spare makes its setup without a new launch, so an input
 * that it has found changed can only be recorded as a finding. */
void cairn_opened_review_spares(const cairn_run *run);

#endif
