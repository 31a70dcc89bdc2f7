/* RUNDIR_INVOCATION: how the run in DIR was last started, so that `cairn resume` can repeat it.
 *
 *   {"format":1, "job":["./solver","in"], "options":["interval=10m","trace"], "environment":[...],
 *    "workdir":"/a", "dir":"/a/cairn-solver", "ranks":4, ...}
 *
 * The members are the fields below, stored as requests/command_file.h says. */
#ifndef CAIRN_RUNDIR_INVOCATION_H
#define CAIRN_RUNDIR_INVOCATION_H

#include "foundation/base/string_list.h"

/* It owns its strings. One that is NULL, and a number that is 0, do not apply. */
typedef struct cairn_invocation {
    cairn_strings job;         /* the program and its arguments */
    cairn_strings options;     /* of `cairn run`, as "NAME" or "NAME=VALUE" without dashes */
    cairn_strings environment; /* the few variables that are remembered, as "NAME=VALUE" */
    char *workdir, *dir;       /* real paths; by `dir` a move of DIR is noticed */
    char *program;             /* where the program was found in PATH */
    char *input;               /* the file that was standard input */
    char *carrier;             /* the family of Cairn's own MPI; NULL: Open MPI */
    uint64_t input_offset;
    uint64_t ranks;
    uint64_t in_front; /* 1: the line was `cairn COMMAND`, and not `cairn run` */

    /* The Slurm allocation. */
    char *slurm_job, *slurm_nodes;
    uint64_t slurm_tasks, slurm_cpus_per_task;
} cairn_invocation;

/* CAIRN_E_NOT_FOUND: there is none, as in a DIR of an earlier release. CAIRN_E_ACCESS: another user
 * may have written it. Free the invocation in any case. */
cairn_status cairn_invocation_read(const char *dir, cairn_invocation *invocation, cairn_error *error);
/* Replaces the file atomically. The caller syncs DIR. */
cairn_status cairn_invocation_write(const char *dir, const cairn_invocation *invocation, cairn_error *error);
void cairn_invocation_free(cairn_invocation *invocation);

#endif
