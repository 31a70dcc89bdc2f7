/* `--own-restart`: the program continues from its own files, so Cairn only starts it again.
 *
 * After any interruption the whole command begins anew, with the files as they are. Each such
 * attempt is a new run in the same DIR, so it has no snapshot to restore, no change to undo and no
 * output to compare. That holds for a resume, and also for a relaunch: the supervisor then returns
 * CAIRN_BEGINS_AGAIN, and is called again. A step that fails ends the attempt of its script.
 *
 * Nothing awaits a snapshot, so there is no interval, no obstacle and no last snapshot. */
#ifndef CAIRN_SUPERVISOR_RESTART_OWN_RESTART_H
#define CAIRN_SUPERVISOR_RESTART_OWN_RESTART_H

#include "command/supervisor/options.h"
#include "foundation/rundir/run_record.h"

#define CAIRN_BEGINS_AGAIN (-3) /* instead of an exit status */

/* What the attempts of one process pass on to each other. It starts as all zeros. */
typedef struct cairn_attempts {
    bool has_predecessor;               /* the present one continues an attempt that was interrupted */
    uint32_t failures;                  /* in a row */
    char previous_run[CAIRN_RUN_BYTES]; /* the id of the attempt before this one, or "" */
    cairn_nodelist lost;                /* hosts; the caller frees them */
} cairn_attempts;

/* Whether the run in DIR, which may be NULL, is an interrupted attempt of this command. */
bool cairn_own_restart_follows(const cairn_run_options *options, const cairn_run_record *record);
/* The failures that count against --restarts, before that of an attempt which has lasted so long. */
uint32_t cairn_own_restart_failures(const cairn_attempts *attempts, double seconds);
/* A descriptor above 2 from which the command has taken input that it could not get again, or -1. */
int cairn_own_restart_find_spent_input(const cairn_run_options *options);

#endif
