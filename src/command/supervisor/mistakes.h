/* Reports the mistakes that the ranks of a launch have found in the program's use of MPI. */
#ifndef CAIRN_SUPERVISOR_MISTAKES_H
#define CAIRN_SUPERVISOR_MISTAKES_H

#include "command/supervisor/console.h"
#include "command/supervisor/monitor/verdict.h"
#include "command/supervisor/options.h"

/* Prints them, and returns the verdict that holds in their light: a launch with a mistake has failed.
 * Findings of the same kind at the same calls are one mistake, however many ranks have it. */
cairn_verdict cairn_mistakes_report(const cairn_run_options *options, cairn_verdict verdict, cairn_console *console);

#endif
