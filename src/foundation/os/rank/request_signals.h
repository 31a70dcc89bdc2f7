/* Signals that a user, mpirun or a batch system sends to a rank. SIGUSR1 requests a snapshot.
 * SIGUSR2 requests a last snapshot and a stop, and so does SIGTERM if CAIRN_TERM is set.
 *
 * Cairn catches a signal only if it has its default action. A handler that the program installs,
 * earlier or later, stays the program's, and so does a signal that it ignores. `cairn run` needs
 * none of these signals (run_request.h). */
#ifndef CAIRN_OS_REQUEST_SIGNALS_H
#define CAIRN_OS_REQUEST_SIGNALS_H

#include <stdbool.h>

/* Catches SIGUSR1 and SIGUSR2, and SIGTERM if `term`, unless they are the program's. */
void cairn_signals_claim(bool term);
/* Whether Cairn's handler is installed for this signal. */
bool cairn_signal_is_ours(int number);
/* Whether this signal has arrived since the last call. */
bool cairn_signal_take(int number);
/* Whether it has ever arrived, unless it was discarded. */
bool cairn_signal_has_arrived(int number);
void cairn_signals_discard(void);
/* Whether the program has a handler for a signal with which jobs are told to end. With
 * `program_thread`, a signal that the calling thread blocks counts too, as for sigwait. */
bool cairn_program_hears_signals(bool program_thread);

#endif
