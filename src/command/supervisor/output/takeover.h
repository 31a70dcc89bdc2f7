/* A command without a launcher writes to its regular file or device itself. The supervisor takes
 * the file over whenever a launch has ended (docs/internals/direct-output.md). */
#ifndef CAIRN_SUPERVISOR_OUTPUT_TAKEOVER_H
#define CAIRN_SUPERVISOR_OUTPUT_TAKEOVER_H

#include "command/supervisor/output/destination.h"

/* Empties a stream's directory after an attempt that has left nothing to resume. The name of its
 * file stays, and so does RUNDIR_ABANDONED. */
void cairn_takeover_forget(const char *directory);
/* Opens the record of a script's stream. If the program has yet to run, it decides whether the
 * program gets `fd`. `is_new`: the run has no RUNDIR_STREAMS yet. */
cairn_status cairn_takeover_choose(cairn_direct *record, const char *directory, int fd, bool is_new, bool is_resume,
                                   cairn_error *error);
/* Whether the program has had the file or was offered it, and the takeover is yet to come. */
bool cairn_takeover_is_due(const cairn_destination *d);
/* Records all that the program has written as shown. `is_late`: an earlier supervisor has died
 * before it could do so, and `d` may be another destination. `error` must not be NULL. */
cairn_status cairn_takeover(cairn_destination *d, bool is_late, cairn_error *error);
/* Forgets what a rollback has removed from the file. False: the program has not got the file yet, so
 * nothing may be recorded. The thread must be idle, and a failure lasts in `d`. */
bool cairn_takeover_follow(cairn_destination *d);

#endif
