/* A command of a script has no launcher, and has turned out to need its own MPI. It cannot change its
 * MPI while it runs, so the script goes back to before it has loaded Cairn's. The mark of
 * rundir/steps/native.h then tells all later launches to leave such commands their own. */
#ifndef CAIRN_SUPERVISOR_RESTART_OWN_MPI_H
#define CAIRN_SUPERVISOR_RESTART_OWN_MPI_H

#include "command/supervisor/record.h"

/* Answers the rank's request, for which it has given this reason. Returns whether the script is to be
 * launched again. Otherwise it warns why it cannot go back. */
bool cairn_own_mpi_go_back(cairn_run *run, const char *reason);

#endif
