/* RUNDIR_SCRIPT_SIGNAL: an empty file that asks for a signal to the first process of a job script,
 * as `sbatch --signal=B:...` sends it. Signals that come directly from outside are filtered. */
#ifndef CAIRN_RUNDIR_REQUESTS_SCRIPT_SIGNAL_H
#define CAIRN_RUNDIR_REQUESTS_SCRIPT_SIGNAL_H

#include <cairn/status.h>

/* A request that is not taken is dropped when the run is next started. */
cairn_status cairn_script_signal_request(const char *dir, int signal, cairn_error *error);
/* Removes a request and returns its signal, or 0 if there is none. */
int cairn_script_signal_take(const char *dir);

#endif
