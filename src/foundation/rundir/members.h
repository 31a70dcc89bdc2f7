/* Whether a process of this host belongs to a run. The supervisor starts each rank with the run's
 * id in CAIRN_RUN and its DIR in CAIRN_DIR. A program may have any environment, so a process is a
 * member if it, or one of its ancestors, began with the run's variables. */
#ifndef CAIRN_RUNDIR_MEMBERS_H
#define CAIRN_RUNDIR_MEMBERS_H

#include <stdbool.h>
#include <sys/types.h>

/* What those variables must be. */
typedef struct cairn_members {
    const char *run; /* the id, or NULL for any; each step of a script has its own */
    const char *dir; /* NULL: any, and no file system is asked. The steps of a script count too. */
    bool needs_run;  /* CAIRN_RUN must be set, which it is not under a plain mpirun */
} cairn_members;

typedef enum cairn_membership {
    CAIRN_IN_NO_RUN,      /* no ancestor has the variables, with the id that was asked for */
    CAIRN_IN_OTHER_RUN,   /* those that have them name another DIR */
    CAIRN_IN_UNKNOWN_RUN, /* one of them names a DIR that cannot be examined */
    CAIRN_IN_THIS_RUN,
    CAIRN_OUT_OF_SIGHT /* as CAIRN_IN_NO_RUN, but it or an ancestor has ended, or is hidden */
} cairn_membership;

/* The caller decides what to do in doubt, since the safe side differs. */
cairn_membership cairn_membership_of(pid_t pid, cairn_members members);

#endif
