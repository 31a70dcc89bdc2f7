/* The hosts of a job whose batch system lists them in a file. */
#ifndef CAIRN_SCHEDULER_HOST_FILE_H
#define CAIRN_SCHEDULER_HOST_FILE_H

#include "command/scheduler/job.h"

/* Fills `nodes` and `tasks` from SCHEDULER_HOST_FILE, with each host once. A job without that
 * variable has this host. Only the job's first host has the file, so elsewhere the allocation stays
 * empty. */
cairn_status cairn_host_file_read(cairn_allocation *allocation, cairn_error *error);

#endif
