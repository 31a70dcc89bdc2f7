/* A program that has failed over a closed connection goes back to the newest snapshot that has
 * none, or to its start (rundir/closed.h). */
#ifndef CAIRN_SUPERVISOR_RESTART_CONNECTIONS_H
#define CAIRN_SUPERVISOR_RESTART_CONNECTIONS_H

#include "command/supervisor/record.h"

/* Whether a rank has recorded such a failure, and the run has not gone back yet. */
bool cairn_connections_have_failed(const cairn_run *run);
/* Goes back if so. Call it before each launch. After a refusal nothing has changed. */
cairn_status cairn_connections_go_back(cairn_run *run, cairn_error *error);
/* Call it when the run is done. Warns if its result may depend on a closed connection. */
void cairn_connections_warn_at_end(const cairn_run *run);

#endif
