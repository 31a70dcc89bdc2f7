/* What `cairn qsub` needs of Grid Engine beyond job.h. */
#ifndef CAIRN_SCHEDULER_GRID_ENGINE_H
#define CAIRN_SCHEDULER_GRID_ENGINE_H

#include "command/scheduler/job.h"

#define GRID_ENGINE_REQUEUE_STATUS 99

extern const cairn_scheduler cairn_grid_engine;

/* Writes and returns a value with which sge_execd has started this job, or "". */
const char *grid_engine_setting(const char *name, char value[CAIRN_PATH_BYTES]);
/* The ids of the user's jobs that run or will run, one a line, to be freed; or NULL. */
char *grid_engine_list_jobs(void);

#endif
