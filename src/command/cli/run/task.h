/* The default DIR in a task of a job array. Tasks that share a working directory must not take each
 * other's runs for their own, so each default DIR names its task in RUNDIR_ARRAY_TASK. */
#ifndef CAIRN_CLI_RUN_TASK_H
#define CAIRN_CLI_RUN_TASK_H

#include "foundation/os/path.h"

/* `dir` is the usual default. It stays outside an array, for its first task, and in a task's own
 * working directory. Returns whether "-task-N" has been appended. */
bool run_choose_task_dir(char dir[CAIRN_PATH_BYTES]);
/* Writes the DIR that this task has from an earlier start, or `usual` outside an array. Returns
 * false if that is another task's. Nothing is created. */
bool run_find_task_dir(char dir[CAIRN_PATH_BYTES], const char *usual);
/* Whether this process is in a task, and DIR is the default of another one. */
bool run_is_of_other_task(const char *dir);

#endif
