/* Checks the copies of standard input in DIR. Nothing is written, and no lock is needed. */
#ifndef CAIRN_RUNDIR_STDIN_CHECK_H
#define CAIRN_RUNDIR_STDIN_CHECK_H

#include "foundation/rundir/run_record.h"

/* The copy of the run in DIR, and that in the directory of a step. CAIRN_E_CORRUPT names the file
 * that is missing or damaged, and the cure. */
cairn_status cairn_input_check_run(const char *dir, const cairn_run_record *record, cairn_error *error);
cairn_status cairn_input_check_step(const char *step, cairn_error *error);

#endif
