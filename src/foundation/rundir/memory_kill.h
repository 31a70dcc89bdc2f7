/* Telling the user that a rank was killed for lack of memory.
 *
 * The launcher sees only SIGKILL. The cause is in a counter of the control group, which only
 * processes on that host can read: the supervisor, a surviving rank, or one of the next launch.
 * Whichever of them creates the RUNDIR_MEMORY_KILL for the counter's value reports it.
 *
 * A copy of the state may have been the cause. So that process also writes "RUN BYTES", the run's
 * id and its host's limit, to RUNDIR_MEMORY_LIMIT. The run makes no more copies under it. */
#ifndef CAIRN_RUNDIR_MEMORY_KILL_H
#define CAIRN_RUNDIR_MEMORY_KILL_H

#include <stdbool.h>

#define CAIRN_MEMORY_KILL_BYTES 320

/* Returns true, and the message, if there was a kill on this host that no process has claimed yet.
 * Without any kill it does not touch DIR. */
bool cairn_memory_kill_claim(const char *dir, const char *run, char text[static CAIRN_MEMORY_KILL_BYTES]);
/* The same for a kill that only the batch system has seen. This process's limit
 * stands for that host's. */
void cairn_memory_kill_adopt(const char *dir, const char *run, char text[static CAIRN_MEMORY_KILL_BYTES]);
/* Claims the kills that have happened so far, which are not this launch's. */
void cairn_memory_kill_ignore(const char *dir);
/* Whether the run has had a kill under a limit about as high as this process's, or higher. */
bool cairn_memory_kill_stops_copies(const char *dir, const char *run);

#endif
