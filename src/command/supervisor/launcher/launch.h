/* One running instance of the launcher. It leads its own process group, so that Ctrl-C on the
 * terminal reaches only the supervisor. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_LAUNCH_H
#define CAIRN_SUPERVISOR_LAUNCHER_LAUNCH_H

#include "command/supervisor/launcher/launcher.h"

typedef struct cairn_launch {
    pid_t pid;
    double started;
    int end_signal; /* asks the launcher to end the job on all hosts */
    /* Non-blocking pipes from the launcher; -1 once they are closed. Standard output is piped too,
     * because mpirun does not report that it cannot write it. */
    int out, err;
    int lifeline; /* a script's companion in a container dies when this is closed; or -1 */
    cairn_scratch scratch;
    char exports[CAIRN_PATH_BYTES]; /* the file of exports.h, or "" */
} cairn_launch;

/* Starts the launcher and logs its command line. After a failure there is nothing to close. */
cairn_status cairn_launch_start(cairn_launch *launch, const cairn_launch_plan *plan, cairn_console *console,
                                cairn_error *error);
/* Releases what is left after the launcher has ended. */
void cairn_launch_close(cairn_launch *launch);

#endif
