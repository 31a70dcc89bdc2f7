/* In a step of a job script, each rank is a task of the script's launcher (rundir/steps/task.h). */
#ifndef CAIRN_COMPANION_TASK_H
#define CAIRN_COMPANION_TASK_H

#include "foundation/rundir/steps/task.h"
#include "transparent/companion/companion.h"

/* Binds the companion to the task's cores, and replaces c->argv and c->environment. It does nothing
 * in a run that has no tasks. */
cairn_status task_adopt(companion *c, cairn_error *error);
/* It is empty in a run that has no tasks. */
const cairn_step_task *task_of_rank(void);
/* The first value of a field of the task, or NULL. */
const char *task_field(cairn_task_field field);
/* Outside a step, adds to c->environment what the launch exports (supervisor/launcher/exports.h). */
cairn_status task_add_exports(companion *c, cairn_error *error);
/* Whether the program has used up the step's time limit; then `ending` is set. */
bool task_is_overdue(const companion *c, cairn_ending *ending);
/* The status that the run has if the program dies of this signal. In a step it is the
 * launcher's. */
int task_status_on_signal(int signal);
/* The same if the kernel has killed it for lack of memory. */
int task_status_without_memory(void);
/* Records the program's exit status for the step's result. Returns true if the other tasks are to
 * continue whatever it is. */
bool task_ends_alone(const companion *c, int exit_status);
/* Whether the launcher gives the program a terminal as its standard output. */
bool task_has_terminal(void);
/* The launcher's name of this host, which has the name `host`. */
const char *task_node(const char *host);

#endif
