/* A command returns when its script ends, but the run lasts as long as the script's processes. The
 * supervisor is their ancestor, and cannot exit earlier. So the process that the user has started
 * forks before anything else, and stays as the *waiter*. It passes signals on to the supervisor,
 * pauses when that does, and ends in the same way. If it is killed, so is the supervisor.
 *
 * The supervisor keeps the process group, the terminal and the descriptors. Once it has dismissed
 * the waiter, it thus gets the signals that the script's background jobs would get without Cairn. */
#ifndef CAIRN_SUPERVISOR_WAITER_H
#define CAIRN_SUPERVISOR_WAITER_H

#include <cairn/status.h>
#include <stdbool.h>
#include <sys/signalfd.h>
#include <sys/types.h>

/* Forks, and returns in the supervisor. It does nothing where the end of the command is the end of
 * all its processes: in a batch job, a service, a container or a rehearsal. `dir` may be NULL.
 * Call it before there are threads or locks. */
cairn_status cairn_waiter_begin(const char *dir, cairn_error *error);
/* Whether that has forked. */
bool cairn_waiter_has_begun(void);
/* The process that the user has started. */
pid_t cairn_waiter_command(void);

/* Whether the signal has no meaning for Cairn, so that a command without a launcher is to get
 * it. */
bool cairn_waiter_is_for_program(int signal);

/* Whether the waiter has passed on this signal, and has got it for the first time. If it was sent
 * to the group, the supervisor has had it already. */
bool cairn_waiter_is_echo(const struct signalfd_siginfo *info);
/* Call it after a pause, which SIGCONT may have ended for the supervisor alone. */
void cairn_waiter_continue(void);

/* Ends this process by the signal, and so its waiter too. */
_Noreturn void cairn_waiter_die_of(int signal);
/* Makes the waiter exit with this status. */
void cairn_waiter_dismiss(int exit_status);
bool cairn_waiter_is_dismissed(void);

#endif
