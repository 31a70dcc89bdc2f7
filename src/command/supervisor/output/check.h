/* What can be said about a run's earlier output before it is resumed. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_CHECK_H
#define CAIRN_SUPERVISOR_OUTPUT_CHECK_H

#include "command/supervisor/console.h"

/* Examines the output of the run in `dir`, which is DIR or the directory of a step, and changes
 * nothing. A failure is one that also ends a resume. `warning` is set if a resume continues with a
 * warning, because the exact output is damaged; otherwise its status is CAIRN_OK. Damage to the
 * other files of the output loses nothing. A run that keeps no output passes. */
cairn_status cairn_output_check(const char *dir, cairn_error *warning, cairn_error *error);

/* For a run whose standard output passes through. Warns if the file that it has printed to has been
 * emptied, since only the program could print that again. */
void cairn_output_check_passed(const char *dir, bool is_new_run, cairn_console *console);

#endif
