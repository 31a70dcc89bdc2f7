/* Whether a run is active in DIR, and which process holds it.
 *
 * A run holds RUNDIR_LOCK (os/lock.h). Its first line is "process PID on HOST". */
#ifndef CAIRN_RUNDIR_STATE_H
#define CAIRN_RUNDIR_STATE_H

#include "foundation/os/host.h"
#include "foundation/os/lock.h"

#include <stdbool.h>
#include <sys/types.h>

typedef struct cairn_rundir_holder {
    char text[CAIRN_LOCK_TEXT_BYTES]; /* "process PID on HOST", for messages; "": unknown */
    pid_t pid;                        /* 0: unknown */
    char host[CAIRN_HOST_NAME_BYTES];
    bool is_local; /* the pid is known, and the host is this one */
} cairn_rundir_holder;

/* Whether a run holds DIR, on this host or another. It takes no lock. The lease of another host
 * must be watched for up to CAIRN_LOCK_DIR_TIMEOUT seconds. With `wait` this call does that, and
 * says so (claim/leases.h). Without, DIR counts as held until a later call finds the lease expired.
 * `holder` may be NULL. */
bool cairn_rundir_is_held(const char *dir, bool wait, cairn_rundir_holder *holder);

/* Parses the first line of the contents of RUNDIR_LOCK. */
cairn_rundir_holder cairn_rundir_holder_of(const char *text);

#endif
