/* The allocations in which a job script has run, oldest first. A restored script remembers the
 * variables and the host names of earlier ones. Each RUNDIR_ALLOCATION is a file of one task
 * (task.h): TASK_NODE for each host in its order, TASK_VARIABLE for each variable that the batch
 * system's row names, and what renewal.h adds. A run on one host outside a batch job has none.
 *
 * `dir` is the script's DIR. */
#ifndef CAIRN_RUNDIR_STEPS_ALLOCATIONS_H
#define CAIRN_RUNDIR_STEPS_ALLOCATIONS_H

#include "foundation/rundir/steps/task.h"

/* Adds the present allocation, unless it is the newest one. The script's supervisor does so before
 * it launches the script. */
cairn_status cairn_allocations_add(const char *dir, const cairn_step_task *allocation, cairn_error *error);
/* They are numbered from 0. */
uint32_t cairn_allocations_count(const char *dir);
cairn_status cairn_allocations_read(const char *dir, uint32_t number, cairn_step_task *allocation, cairn_error *error);

/* The index of a host in a list, or list->count. The domain of a name does not count. */
size_t cairn_host_index(const cairn_strings *hosts, const char *name);
/* The present host that takes the place of an earlier one. A host that is still present keeps its
 * place, and the others go, in order, to the hosts that are new; when those run out, to any.
 * NULL: `name` is in neither list, or no host is present. */
const char *cairn_host_successor(const cairn_strings *earlier, const cairn_strings *present, const char *name);

#endif
