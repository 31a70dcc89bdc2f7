/* A run is resumed only if the user means that. A repeated `cairn run` does not show it once an
 * input file has changed (foundation/rundir/input_files/changes.h), so it is refused then. */
#ifndef CAIRN_SUPERVISOR_INPUT_FILES_REVIEW_H
#define CAIRN_SUPERVISOR_INPUT_FILES_REVIEW_H

#include "command/supervisor/identity.h"

/* Before saved state is resumed: names the changed files. CAIRN_E_STATE: they forbid the resume.
 * With `is_trial` nothing is printed unless they do. */
cairn_status cairn_inputs_review(const cairn_identity *identity, const cairn_run_record *record,
                                 const cairn_run_options *options, bool is_trial, cairn_console *console,
                                 cairn_error *error);

#endif
