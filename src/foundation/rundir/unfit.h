/* RUNDIR_UNFIT_HOSTS lists the hosts that cannot resume the run, although others may, as in a
 * partition with several kinds of processor. Each start of `cairn sbatch` begins it anew, and
 * then asks for other hosts (cli/sbatch/job/unfit.c). Its first line is the job's id, and each
 * further one is "HOST CAUSE". */
#ifndef CAIRN_RUNDIR_UNFIT_H
#define CAIRN_RUNDIR_UNFIT_H

#include "foundation/base/string_list.h"

/* Without the list a refusal ends the job. */
void cairn_unfit_begin(const char *dir, const char *job);
/* Does nothing without a list. A name may be lost if hosts append at the same moment. */
void cairn_unfit_add(const char *dir, const char *host, const char *cause);
/* Appends "HOST=CAUSE" for each host, if the list is this job's. With NULL any job's counts. */
void cairn_unfit_read(const char *dir, const char *job, cairn_strings *hosts);

#endif
