/* What a stop would lose, so that `cairn stop` and Ctrl-C can refuse it unless the user insists. */
#ifndef CAIRN_CLIENT_STOP_LOSS_H
#define CAIRN_CLIENT_STOP_LOSS_H

#include "foundation/rundir/events.h"

#include <stdbool.h>
#include <sys/types.h>

#define CAIRN_STOP_LOSS_BYTES 800
/* A step's warning. Its stop cannot be withdrawn, so this doubt is enough to ask first. */
#define CAIRN_WARNING_MAY_NOT_FIT "a snapshot may not fit into the free space"

/* Whether a user has typed this very process: it leads the foreground job of this terminal. The
 * command of a script does not, since the script's shell leads that job. */
bool cairn_stop_is_typed(int terminal, pid_t command);
/* Whether the active run in `dir`, or one of its steps, is known to be unable to take a last
 * snapshot. If so, `text` says what would be lost, and why. It does not touch DIR's lock. */
bool cairn_stop_would_lose(const char *dir, char text[static CAIRN_STOP_LOSS_BYTES]);
/* Whether such a text names only `cairn hold`, whose end a stop can await. */
bool cairn_stop_awaits_hold(const char *text);
/* How many stops the run in `dir` has declined because their snapshot had failed. `text` gets what
 * the last one would have lost. */
size_t cairn_stop_count_declined(const char *dir, char text[static CAIRN_STOP_LOSS_BYTES]);
/* Writes what would be lost for a known cause. The events are those of `step`, or with 0 of the run. */
void cairn_stop_describe_loss(const cairn_run_events *events, uint64_t step, const char *cause,
                              char text[static CAIRN_STOP_LOSS_BYTES]);

#endif
