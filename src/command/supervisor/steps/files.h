/* What is removed of steps, and when. All of it may be interrupted and repeated. */
#ifndef CAIRN_SUPERVISOR_STEPS_FILES_H
#define CAIRN_SUPERVISOR_STEPS_FILES_H

#include "command/supervisor/record.h"

/* Before a step's first launch in this process. Without it, the step makes copies of its own. */
void cairn_step_share_copies(const cairn_run *run);
/* Once a step has its result: all but its streams, and what `cairn status` shows. */
void cairn_step_discard_state(const char *step);
/* Once no snapshot of the script can read them again. */
void cairn_step_discard_streams(const char *step);
/* When the whole run has finished. */
void cairn_steps_discard_shared(const char *dir);
/* Before the first launch of any run: the steps and the floor of an earlier one in its DIR. */
cairn_status cairn_steps_discard_earlier(const cairn_run *run, cairn_error *error);

#endif
