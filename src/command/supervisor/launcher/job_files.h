/* The node file of a batch job, and the other `job_files` of its system's row. They are removed
 * with the job, while a resumed script still has their paths. So a script gets paths in DIR
 * instead, which in each job lead to a copy of that job's files. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_JOB_FILES_H
#define CAIRN_SUPERVISOR_LAUNCHER_JOB_FILES_H

#include "foundation/base/string_list.h"

/* All zeros is one without files. */
typedef struct cairn_job_files {
    cairn_strings originals; /* "NAME=PATH", as the batch system has set them */
    cairn_strings job;       /* the command, with the paths in DIR */
} cairn_job_files;

/* Puts the paths in DIR into this process's environment, and into a copy of `job`. Returns false
 * without memory. In either case cairn_job_files_release takes that back. */
bool cairn_job_files_redirect(cairn_job_files *files, const char *dir, const char *const *job);
void cairn_job_files_release(cairn_job_files *files);
/* Makes the copies. The caller holds DIR. */
cairn_status cairn_job_files_copy(const cairn_job_files *files, const char *dir, cairn_error *error);

#endif
