/* Telling the user that a rank was killed for lack of memory.
 *
 * The launcher sees only SIGKILL. The cause is in a counter of the control group, which only
 * processes on that host can read: the supervisor, a surviving rank, or one of the next launch.
 * Whichever of them creates the RUNDIR_MEMORY_KILL for the counter's value reports it. */
#ifndef CAIRN_RUNDIR_MEMORY_KILL_H
#define CAIRN_RUNDIR_MEMORY_KILL_H

#include <stdbool.h>

#define CAIRN_MEMORY_KILL_BYTES 320

/* Returns true, and the message, if there was a kill on this host that no process has claimed yet.
 * Without any kill it does not touch DIR. */
bool cairn_memory_kill_claim(const char *dir, char text[static CAIRN_MEMORY_KILL_BYTES]);

#endif
