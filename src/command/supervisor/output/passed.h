/* The output of a run that names its state passes through, and Cairn has no exact copy of it. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_PASSED_H
#define CAIRN_SUPERVISOR_OUTPUT_PASSED_H

#include "command/supervisor/console.h"

/* Call it before the first launch. Warns if the file that the run has printed to has been emptied,
 * and otherwise has the console remember that file. */
void cairn_output_check_passed(const char *dir, bool is_new_run, cairn_console *console);

#endif
