/* Ctrl-Z: the supervisor suspends its launch and its steps, and then itself. */
#ifndef CAIRN_SUPERVISOR_MONITOR_SUSPENSION_H
#define CAIRN_SUPERVISOR_MONITOR_SUSPENSION_H

#include "command/supervisor/steps/set.h"

#include <sys/types.h>

typedef struct cairn_suspension {
    bool is_impossible; /* the launcher of the job or of its steps cannot suspend ranks */
    pid_t launcher;     /* 0: there is no launch */
    bool is_local;      /* all its ranks are on this host */
    double seconds;     /* of the suspensions that the monitor has yet to discount */
} cairn_suspension;

/* Call it after reading SIGTSTP, which must be blocked. Returns when the job continues, with the
 * seconds for which it was suspended. `steps` may be NULL. */
double cairn_suspend(cairn_suspension *suspension, const char *dir, const cairn_steps *steps, cairn_console *console);

#endif
