/* What `cairn qsub` needs of PBS beyond job.h. */
#ifndef CAIRN_SCHEDULER_PBS_H
#define CAIRN_SCHEDULER_PBS_H

#include "command/scheduler/job.h"

#define PBS_JOB_HEADING "Job Id: "

extern const cairn_scheduler cairn_pbs;

/* The output of `qstat -f` for these jobs, to be freed. It lacks those that are over. NULL: the
 * server does not respond. */
char *pbs_describe(const char *const *ids);
/* Copies an attribute of the first job in such a text, which may be NULL. Returns false, with the
 * value "", if it has none or the value is too long. */
bool pbs_attribute(const char *text, const char *name, char value[CAIRN_PATH_BYTES]);

#endif
