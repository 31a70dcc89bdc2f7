/* Finds the stand-in of a step among the script's processes, by its mark (rundir/steps/step.h).
 * Its process id would not do, since that changes with each restore. */
#ifndef CAIRN_SUPERVISOR_STEPS_STANDIN_H
#define CAIRN_SUPERVISOR_STEPS_STANDIN_H

#include "foundation/os/pid_handle.h"

#include <sys/types.h>

/* *last is the process that was found before, or all zeros. While the script is being restored or
 * killed, false means nothing. */
bool cairn_standin_exists(uint64_t step, pid_t launcher, cairn_pid_handle *last);
/* Sends it one of the signals of rundir/requests/news.h. */
void cairn_standin_wake(uint64_t step, pid_t launcher, cairn_pid_handle *last, int news);

/* For the main thread of the step's own supervisor, whose standard streams are the step's files. */
void cairn_standin_tell(uint64_t step, int news);
/* Whether it may be from a released version, and so changes files without a ring. */
bool cairn_standin_is_released(uint64_t step);
/* Tells it if those files have grown. That takes no call to their file system. */
void cairn_standin_tell_of_output(uint64_t step);
/* Waits until it has passed those files on, or is gone or stuck. For a step that ends without a result,
 * whose last lines would otherwise be shown only by a resume. */
void cairn_standin_await_output(uint64_t step);
/* How far it has read those two files. Returns false if it is gone. */
bool cairn_standin_find_offsets(uint64_t step, uint64_t offsets[static 2]);

#endif
