/* Checks the copies of standard input in DIR. Nothing is written, and no lock is needed. */
#ifndef CAIRN_RUNDIR_INPUT_CHECK_H
#define CAIRN_RUNDIR_INPUT_CHECK_H

#include "foundation/rundir/run_record.h"

/* Checks all that a resume would read: the run's copy, and those of the steps that have not ended.
 * CAIRN_E_CORRUPT names the first file that is missing or damaged, and the cure. A DIR without a
 * readable run.json has nothing to check. */
cairn_status cairn_input_check_copies(const char *dir, cairn_error *error);
/* The same for the run's copy alone, and for that in a step's directory. */
cairn_status cairn_input_check_run(const char *dir, const cairn_run_record *record, cairn_error *error);
cairn_status cairn_input_check_step(const char *step, cairn_error *error);

#endif
