/* What is removed of steps, and when. All of it may be interrupted and repeated. */
#ifndef CAIRN_SUPERVISOR_STEPS_FILES_H
#define CAIRN_SUPERVISOR_STEPS_FILES_H

#include "command/supervisor/record.h"

/* Before a step's first launch in this process. Without it, the step makes copies of its own. */
void cairn_step_share_copies(const cairn_run *run);
/* Whether the step has crashed after a snapshot, and in which rank. Its state then stays for
 * `cairn debug`, until another step starts or the run finishes. */
bool cairn_step_has_crashed(const char *step, uint32_t *rank);
/* Whether the step has a snapshot from which it can continue without any other part. */
bool cairn_step_can_be_debugged(const char *step);
/* The newest such step of the script in `dir`, or 0. */
uint64_t cairn_steps_find_debuggable(const char *dir);
/* Once a step has its result: all but its streams, and what `cairn status` shows. */
void cairn_step_discard_state(const char *step);
/* For a step that has its result: the state that stays after a crash. */
void cairn_step_discard_crash(const char *step);
/* Once no snapshot of the script can read them again. */
void cairn_step_discard_streams(const char *step);
/* When the whole run has finished. */
void cairn_steps_discard_shared(const char *dir);
/* Before the first launch of any run: the steps and the floor of an earlier one in its DIR. */
cairn_status cairn_steps_discard_earlier(const cairn_run *run, cairn_error *error);

#endif
