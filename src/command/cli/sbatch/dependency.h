/* Lists of dependencies, as --dependency takes them and as squeue shows them. */
#ifndef CAIRN_CLI_SBATCH_DEPENDENCY_H
#define CAIRN_CLI_SBATCH_DEPENDENCY_H

#include "command/cli/sbatch/control.h"

typedef struct dependency {
    char type[CAIRN_JOB_ID_BYTES]; /* such as "afterok" or "singleton" */
    char id[CAIRN_JOB_ID_BYTES];   /* "123", "123_4", or "123" for a whole array; "" with singleton */
    bool is_array;                 /* squeue says that `id` is a whole array */
} dependency;

/* Calls `change` for each dependency that waits for the end of a job, and writes the list with its
 * changes as --dependency takes it. An id that it gives to a singleton is added as an `afterany`.
 * Returns whether the list has changed; one that cannot be parsed has not. */
bool dependency_rewrite(const char *list, void (*change)(dependency *term, void *context), void *context,
                        cairn_pack *result);

#endif
