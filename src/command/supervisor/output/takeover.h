/* A command without a launcher writes to its regular file or device itself. The supervisor takes
 * the file over when that first launch has ended (docs/internals/direct-output.md). */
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
/* Whether the program has had the file, and the takeover is yet to come. */
bool cairn_takeover_is_due(const cairn_destination *d);
/* Records all that the program has written as shown. `is_late`: an earlier supervisor has died
 * before it could do so, and `d` may be another destination. `error` must not be NULL. */
cairn_status cairn_takeover(cairn_destination *d, bool is_late, cairn_error *error);
/* Records the text that a late takeover has left unproved as shown, as far as the program has printed
 * it again. False: only the rest of its last line can tell. The thread must be idle, and a failure
 * lasts in `d`. */
bool cairn_takeover_prove(cairn_destination *d, bool has_ended);
/* The program has rolled back. Moves the position to where its output continues. */
void cairn_takeover_continue(cairn_destination *d);
/* At the end of the run: gives the file the position that the program has left in its proxy. */
void cairn_takeover_end(cairn_destination *d);

#endif
