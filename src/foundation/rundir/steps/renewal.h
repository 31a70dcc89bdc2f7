/* The variables that belong to an allocation although no batch system's row names them: those that
 * select devices, and whatever a site's prolog or plugin sets. The latter are known by having
 * differed between two starts of one submission. A difference between two submissions proves
 * nothing, since the user may resume a run from another shell.
 *
 * `dir` is the script's DIR. */
#ifndef CAIRN_RUNDIR_STEPS_RENEWAL_H
#define CAIRN_RUNDIR_STEPS_RENEWAL_H

#include "foundation/rundir/steps/task.h"

/* Adds this process's variables, and its submission, to the record of an allocation. */
void cairn_renewal_record(cairn_step_task *allocation);
/* Appends pairs of strings: a variable as an earlier allocation had it, and as the newest has it.
 * Each is "NAME=VALUE", or "NAME" if the allocation lacks it. */
cairn_status cairn_renewal_read(const char *dir, cairn_strings *pairs, cairn_error *error);
/* Applies such pairs to an environment. */
void cairn_renewal_apply(const cairn_strings *pairs, cairn_strings *environment);
/* Whether "NAME=VALUE" selects GPUs or similar devices. */
bool cairn_selects_devices(const char *variable);

#endif
