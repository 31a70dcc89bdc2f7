/* A snapshot is at risk if the hook may be unable to restore it (foundation/rundir/closed.h). The
 * program is on trial from such a restore until its next cut, and the run goes back if it fails. */
#ifndef CAIRN_COMPANION_RISK_H
#define CAIRN_COMPANION_RISK_H

#include "transparent/companion/companion.h"

/* Fails if the run may not take a snapshot at risk now. */
cairn_status risk_check(const companion *c, cairn_error *error);

/* Precedes each start or restore of the program. */
void risk_begin(const companion *c);
/* The program has been captured for a new snapshot. */
void risk_end_trial(void);
/* Returns whether the run must go back, given program.state. If so, it has warned and recorded
 * that, and the launch must end. */
bool risk_judge(const companion *c);
/* Warns and records the same for a failure of the hook. */
void risk_go_back(const companion *c, const cairn_error *why);
/* Whether either has happened. */
bool risk_has_failed(void);

#endif
