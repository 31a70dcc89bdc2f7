/* DIR/lock, which admits one supervisor at a time. The holder describes itself in the file:
 *
 *   process PID on HOST
 *   slurm job ID of CLUSTER        (only in a Slurm job)
 *
 * With --take-over the holder is asked to yield. It may be an earlier start of the same Slurm job,
 * on a host that was cut off. Another Slurm job is only waited for, in case it is about to end: if
 * it yielded it would requeue itself, and then ask this one to yield. */
#ifndef CAIRN_SUPERVISOR_LOCK_H
#define CAIRN_SUPERVISOR_LOCK_H

#include "command/supervisor/identity.h"
#include "foundation/os/lock.h"
#include "foundation/rundir/state.h"

typedef struct cairn_dir_lock {
    char path[CAIRN_PATH_BYTES];
    int file; /* has the flock, which the launcher inherits; or -1 */
    cairn_lock *lease;
    int messages;              /* the descriptor on which its loss is reported */
    bool was_held;             /* when this supervisor came */
    char previous_holder[400]; /* "": unknown */
} cairn_dir_lock;

/* CAIRN_E_STATE: another supervisor holds it. If one takes it over later, this process kills its job
 * and exits with CAIRN_EXIT_STOPPED, before the calling thread can write to DIR again. */
cairn_status cairn_dir_lock_take(cairn_dir_lock *lock, const cairn_run_options *options, const cairn_identity *identity,
                                 cairn_console *console, cairn_error *error);
void cairn_dir_lock_release(cairn_dir_lock *lock);
/* Whether the supervisor that took the lock has ended. Its launcher may hold it a moment longer. */
bool cairn_dir_lock_is_orphaned(const cairn_rundir_holder *process);

#endif
