/* What differs when the program is a job script. */
#ifndef CAIRN_COMPANION_SCRIPT_H
#define CAIRN_COMPANION_SCRIPT_H

#include "foundation/rundir/requests/news.h"
#include "transparent/companion/companion.h"

/* Starts the script with the command and the environment that the supervisor has. */
cairn_status script_start(companion *c, const cairn_tree_options *options, cairn_error *error);

/* Call it a few times a second: passes requested signals on, and lets go of closed descriptors. */
void script_serve(companion *c, cairn_look *look);
/* For cairn_journal_options, with the companion as the context. */
void script_before_exec(void *context, pid_t thread, const char *path);
/* After a restore and once a second, with its processes. */
void script_sample(companion *c, const pid_t *pids, size_t count);
/* Whether the batch system's SIGTERM or SIGUSR2 may have reached a command that has no signal
 * filter, which might then end with any status and leave its work undone. */
bool script_may_have_obeyed(const companion *c);

/* The script has exited, and what it has left may go on. Tells the supervisor so, and returns
 * PROGRAM_RUNS if that is to be saved, or else PROGRAM_LINGERS. */
program_state script_follow_leftovers(companion *c, int exit_status);
/* The script has exited. Ends the processes that it has left, as a batch system does, but lets
 * those that read from a pipe pass their input on. Returns whether any is left to run. */
bool script_end_leftovers(companion *c);

/* Behind a container's runtime, standard input is a pipe that the supervisor only holds open. This
 * has the kernel kill the companion when the pipe is closed. */
void script_die_with_supervisor(void);

#endif
