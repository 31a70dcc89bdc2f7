/* The steps of a job script (rundir/steps/step.h), as a part of its status. */
#ifndef CAIRN_CLIENT_RUN_STEPS_H
#define CAIRN_CLIENT_RUN_STEPS_H

#include "command/client/run_status.h"

#define CAIRN_RUN_STEPS_LISTED 10

/* Fills in status->script with the steps that have not ended, the last `ended_max` of the others,
 * and as many that have failed. A warning of an unfinished step becomes the run's, unless that has
 * one. `flags` are those of cairn_run_status_read. A run that is no script has no steps. */
cairn_status cairn_run_steps_read(cairn_run_status *status, unsigned flags, size_t ended_max, cairn_error *error);

/* Those of the run and of its listed steps. */
size_t cairn_run_failure_count(const cairn_run_status *status);

#endif
