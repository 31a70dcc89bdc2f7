/* The supervisor's part in a run that loses its DIR (rundir/lost.h). That of the whole run builds the
 * substitute. It opens each file of DIR that a process of the run has open, and links to its own
 * descriptor. So output and input go on through the same files, whether or not they still have names.
 * The supervisor of a step only follows. */
#ifndef CAIRN_SUPERVISOR_SUBSTITUTE_H
#define CAIRN_SUPERVISOR_SUBSTITUTE_H

#include "command/supervisor/record.h"
#include "foundation/os/lock.h"

/* Before each launch. A run that is not `is_local` to this host ends with its DIR. */
void cairn_substitute_prepare(const cairn_run *run, cairn_lock *lease, bool is_local);
/* The value of CONFIG_DETOUR for the processes that this one starts, or "". */
const char *cairn_substitute_order(void);
/* Returns whether DIR is lost, and warns of that once. Only with `looks` does it look at DIR itself. */
bool cairn_substitute_review(cairn_console *console, bool looks);
/* When all processes are gone. Records in a DIR that was only renamed if the run has finished. */
void cairn_substitute_end(cairn_run *run);

#endif
