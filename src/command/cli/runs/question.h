/* The question about a stopped run of which Cairn cannot tell whether it is the command's. */
#ifndef CAIRN_CLI_RUNS_QUESTION_H
#define CAIRN_CLI_RUNS_QUESTION_H

#include "command/start/decision.h"

/* Asks on the terminal. `difference` completes "differs in". Returns RUNS_ALIKE to resume the run,
 * RUNS_OTHER for a new one if `offers_new`, and RUNS_DOUBTFUL if the user declines or is not there. */
cairn_likeness runs_ask(const char *dir, const char *difference, bool offers_new);

#endif
