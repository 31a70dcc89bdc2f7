/* A call of a launcher whose ranks Cairn cannot save runs natively: as one rank, whose program is the
 * launcher itself (docs/internals/fallback.md). `home` is as in home.h. */
#ifndef CAIRN_RUNDIR_STEPS_NATIVE_H
#define CAIRN_RUNDIR_STEPS_NATIVE_H

#include <cairn/status.h>
#include <stdbool.h>

#define CAIRN_NATIVE_REASON_BYTES 500
/* It follows a refusal, as a sentence of its own. */
#define CAIRN_NATIVE_ADVICE "To run the program with its own MPI and without snapshots, set CAIRN_NATIVE=1"
/* A request has this variable if its launcher has no dialect. The agent has found that. */
#define CAIRN_NATIVE_LAUNCHER "cairn-unsupported"
/* With this value of CONFIG_NATIVE, only the commands without a launcher keep their own MPI. */
#define CAIRN_NATIVE_COMMANDS "commands"

/* Records durably that the call runs natively from now on. Its files must be as at its start.
 * A script's mark is for its commands. It is only a request until the supervisor empties the reason. */
cairn_status cairn_native_mark(const char *home, const char *reason, cairn_error *error);
bool cairn_native_read(const char *home, char reason[static CAIRN_NATIVE_REASON_BYTES]);

#endif
